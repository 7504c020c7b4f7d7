package control

import (
	"slices"
	"time"

	"meshnode/mesh"
	"meshnode/node/monitor"
	"meshnode/node/monitor/health"
	"meshnode/node/portable/api"
	"meshnode/node/portable/api/findings"
	"meshnode/node/traffic/address"
	"meshnode/store/spec"
)

// clusterFacts is all that judgeCluster looks at.
type clusterFacts struct {
	health.Cluster
	status api.Status // without findings
	now    time.Time

	gossip    map[string]mesh.Member
	isGivenUp func(id string) bool
	isShutOut bool
	noQuorum  *api.Error
	voters    voterHealth
	// These come from the owners of records that no report has.
	unseenServers, databases []api.Warning
}

func (c *overview) collectFacts(status api.Status, reports map[string]api.LocalStatus) clusterFacts {
	f := clusterFacts{Cluster: c.gatherFacts(reports), status: status, now: time.Now(), gossip: c.cluster.Members(),
		isGivenUp: c.cluster.IsGivenUp, isShutOut: c.cluster.IsShutOut.Load(), unseenServers: c.unseenServerWarnings(status.Quorum)}
	f.voters, f.databases = newVoterHealth(c.cluster.PermanentServers(), f.gossip), c.databases.ListFindings(f.now)
	if !status.Quorum {
		f.noQuorum = c.cluster.NoQuorumError()
	}
	return f
}

// judgeCluster makes the cluster's findings. Status, describe, doctor, the dashboard and webhooks only filter them.
func judgeCluster(f clusterFacts) []api.Warning {
	_, addresses := address.Summarize(f.Config.FloatingAddresses(), f.Reports)
	found := slices.Concat(
		judgeApps(f),
		appFindings(f.Reports, f.Config, f.status.Apps),
		findSplitData(f.Config, f.Reports),
		reviewScaling(f.Config, f.Reports),
		f.databases,
		health.CheckReplications(f.status.ListReplications()),
		clockWarnings(f.Reports),
		judgeServers(f),
		addresses,
	)
	found = findings.Explain(found, monitor.FindClues(f.Reports))
	for i, w := range found {
		found[i] = calmPreview(f.Config, w)
	}
	found = rankFindings(found, f.Reports, f.now)
	api.AddTitles(found)
	return found
}

// calmPreview turns a finding about a preview into a note, because a broken pull request is no alarm.
func calmPreview(config *spec.Cluster, w api.Warning) api.Warning {
	app := config.Apps.Get(w.App)
	if !app.IsPreview() {
		return w
	}
	w.Severity = api.SeverityNote
	if app.IsDatabase() { // it has no backup to restore
		w.Remedy = "delete the preview, and deploy it again; see: meshnode preview list"
	}
	return w
}

func judgeApps(f clusterFacts) (found []api.Warning) {
	workers := workersByApp(f.Reports)
	for _, app := range f.status.Apps {
		found = append(found, health.Assess(f.Cluster, f.Config.Apps.Get(app.App), workers[app.App]).Findings...)
	}
	return found
}

func judgeServers(f clusterFacts) (found []api.Warning) {
	switch {
	case f.status.Cluster == "":
		return []api.Warning{findings.NoCluster.New(findings.About{})}
	case f.status.Quorum:
		found = f.voters.quorumWarnings()
	case f.isShutOut:
		return []api.Warning{findings.ServerShutOut.New(findings.Subject(f.status.Node))}
	default:
		found = []api.Warning{findings.NoMajority.New(findings.About{}, f.noQuorum.Message, f.noQuorum.Remedy)}
	}
	for _, m := range f.status.Members {
		_, answers := f.Reports[m.Node]
		member := f.gossip[m.Node]
		isGivenUp := f.isGivenUp(member.ID)
		w, isFound := memberWarning(m, answers, f.status.Quorum, isGivenUp)
		if m.Stopped && !isGivenUp && f.now.Sub(member.Since) < rebootGracePeriod {
			w, isFound = findings.ServerStopped.New(findings.Subject(m.Node), m.Addr, rebootGracePeriod.Minutes()), true
		}
		if isFound {
			found = append(found, w)
		}
	}
	return slices.Concat(found, f.unseenServers, findExpiringOperators(f.Config.Operators, f.now))
}

// selectFindings returns those that concern an app.
func selectFindings(all []api.Warning, app spec.App) []api.Warning {
	return slices.DeleteFunc(all, func(w api.Warning) bool {
		isInPostgres := app.IsReplicated() && app.FindDatabase().Engine == spec.Postgres
		isShared := (w.Sites && app.Web.IsSite()) ||
			(w.Code == findings.DatabaseUnprotected.Code && isInPostgres)
		return w.App != app.Name && (w.App != "" || !isShared)
	})
}
