package health

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"meshnode/node/portable/api"
	"meshnode/node/portable/api/findings"
	"meshnode/store/spec"
)

const maxReasonsPerWarning = 3

// checkService reports two primaries, instances of which none serves, and replicas that could not take over.
func checkService(app spec.App, reports map[string]api.LocalStatus, isServed bool) []api.Warning {
	var reasons, excluded []string
	var conflicts, out []api.Warning
	var causes []spec.StandbyCause
	for _, node := range slices.Sorted(maps.Keys(reports)) {
		reason, cause := reports[node].Progress[app.Name].ReadStandby()
		switch {
		case cause == spec.StandbyConflict:
			excluded = []string{node, reason}
			conflicts = append(conflicts,
				findings.TwoPrimaries.New(findings.About{App: app.Name, Nodes: []string{node}, Standby: true}, reason))
		case isServed && cause.IsFailure():
			out = append(out, findings.ReplicaFailing.New(findings.App(app.Name, node), reason))
		case reason != "" && len(reasons) < maxReasonsPerWarning:
			reasons, causes = append(reasons, node+": "+reason), append(causes, cause)
		}
	}
	if !isServed && len(reasons) > 0 {
		kind, detail := chooseStandbyKind(app.Service, causes[0]), credentialEnvVars(app.Service.Serves)
		if len(conflicts) == 1 { // a primary was excluded in favour of another, which has stopped serving too
			conflicts, reasons = nil, append(reasons, strings.Join(excluded, ": "))
			kind, detail = findings.NoSuccessor, excluded[0]
		}
		out = append(out, kind.New(findings.About{App: app.Name, Standby: true}, strings.Join(reasons, "; "), detail))
	}
	return append(out, conflicts...)
}

func chooseStandbyKind(s spec.Service, cause spec.StandbyCause) findings.Kind {
	switch {
	case cause == spec.StandbyCutOff:
		return findings.InstanceCutOff
	case s.Serves == "":
		return findings.ProgramDown
	case cause == spec.StandbyNoCommand:
		return findings.CheckNotFound
	case cause == spec.StandbyNoSentinels:
		return findings.NoSentinels
	case s.IsBuiltIn() && cause == spec.StandbyNoAnswer:
		return findings.CheckCannotQuery
	case !s.IsURLCheck() && !s.IsBuiltIn() && !strings.Contains(s.Serves, "PORT"): // the check command ignores the instance's $PORT
		return findings.CheckWithoutPort
	}
	return findings.NoInstance
}

func credentialEnvVars(check string) string {
	switch {
	case strings.Contains(check, "postgres-"):
		return "PGUSER, PGPASSWORD"
	case strings.Contains(check, "redis-"):
		return "REDIS_USER, REDISCLI_AUTH"
	}
	return "MYSQL_USER, MYSQL_PWD"
}

// addDatabase judges the service of a project's database. One whose server has left is reported from its record.
func (r *Result) addDatabase(c Cluster, app spec.App, isServed bool) {
	if app.Stopped {
		r.Findings = []api.Warning{findings.DatabaseStopped.New(findings.App(app.Name))}
		return
	}
	r.addRunningDatabase(c, app, isServed)
	isPlanned := slices.ContainsFunc(app.Placement.Nodes, func(node string) bool {
		return slices.Contains(c.Reports[node].Restarting, app.Env[spec.DatabaseUnit])
	})
	if isPlanned && len(r.Findings) > 0 {
		r.Findings = []api.Warning{findings.DatabaseRestarting.New(findings.App(app.Name))}
	}
}

// CheckReplications reports each replicated database that could not do without one of its members.
func CheckReplications(all []*api.Replication) (found []api.Warning) {
	for _, state := range all {
		if !state.Survives {
			found = append(found, chooseUnprotectedKind(state).New(findings.About{App: state.App}, state.DescribeProblems("")))
		}
	}
	return found
}

func chooseUnprotectedKind(state *api.Replication) findings.Kind {
	isCutOff := slices.ContainsFunc(state.Members, func(m api.Replica) bool { return m.Misses != "" })
	switch {
	case state.App != "" && isCutOff:
		return findings.RedisCutOff
	case state.App != "":
		return findings.RedisUnprotected
	case isCutOff:
		return findings.ReplicasCutOff
	}
	return findings.DatabaseUnprotected
}

func reportNoPrimary(app spec.App) api.Warning {
	about, id := findings.App(app.Name, app.Placement.Nodes...), app.FindDatabase()
	if id.Engine == spec.Redis {
		return findings.RedisNoPrimary.New(about, api.FormatDatabaseCommand("replicate", id))
	}
	return findings.DatabaseNoPrimary.New(about)
}

func (r *Result) addRunningDatabase(c Cluster, app spec.App, isServed bool) {
	if app.IsReplicated() {
		r.Wanted, r.Absent = len(app.Placement.Nodes), slices.DeleteFunc(slices.Clone(app.Placement.Nodes), c.isUp)
		if !isServed {
			r.Findings = []api.Warning{reportNoPrimary(app)}
		}
		return
	}
	node := cmp.Or(app.Placement.Nodes...)
	reason, _ := c.Reports[node].Progress[app.Name].ReadStandby()
	if !c.isUp(node) {
		r.Absent, reason = []string{node}, "that server does not answer"
	}
	r.Wanted = 1
	isExplained := slices.ContainsFunc(c.Reports[node].Warnings, func(w api.Warning) bool {
		return w.App == app.Name && w.Code == findings.DatabaseFolder.Code
	})
	if !isServed &&
		!isExplained &&
		reason != "" &&
		slices.Contains(c.Members, node) {
		r.Findings = []api.Warning{findings.DatabaseDown.New(findings.App(app.Name, node), reason, app.Env[spec.DatabaseUnit],
			api.FormatDatabaseCommand("restore", app.FindDatabase()))}
	}
}
