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

// Cluster is what should exist, and what the servers report.
type Cluster struct {
	Config  *spec.Cluster
	Up      map[string]spec.Server // the servers that are up, whether or not they have reported
	Members []string               // the permanent servers, up or down
	Reports map[string]api.LocalStatus
}

// Result is the health of one app.
type Result struct {
	Wanted, Ready int
	// Absent are the servers on which workers should run, but which are down or removed. It omits workers that will move.
	Absent   []string
	Findings []api.Warning
}

// Assess judges an app by its workers, as the reports list them.
func Assess(c Cluster, app spec.App, workers []api.WorkerStatus) (r Result) {
	isServed := false
	for _, w := range workers {
		isServed = isServed || w.Status == api.WorkerReady
		if w.Status == api.WorkerReady || (w.Status == api.WorkerStandby && w.Problem == "") {
			r.Ready++
		}
	}
	for _, report := range c.Reports {
		r.Wanted += report.Progress[app.Name].Want
	}
	if app.IsDatabase() {
		r.addDatabase(c, app, isServed)
		return r
	}
	r.Findings = checkFiles(c, app)
	if app.Stopped {
		return r
	}
	if !app.Service.IsZero() {
		r.Findings = append(r.Findings, checkService(app, c.Reports, isServed)...)
	}
	if app.Placement.Total > 0 {
		r.addPlaced(c, app)
	} else if app.Step.IsZero() {
		r.addSpread(c, app, isServed)
	}
	return r
}

func (c Cluster) isUp(node string) bool { return c.Up[node].Name != "" }

// describeAbsence is like "web-1 is down, web-2 is not in the cluster".
func (c Cluster) describeAbsence(nodes []string) string {
	var parts []string
	for _, node := range nodes {
		if slices.Contains(c.Members, node) {
			parts = append(parts, node+" is down")
		} else {
			parts = append(parts, node+" is not in the cluster")
		}
	}
	return strings.Join(parts, ", ")
}

// addPlaced adds what an app with a total lacks.
func (r *Result) addPlaced(c Cluster, app spec.App) {
	rule, placed, unreported := app.Placement, 0, app.Placement.Total
	var away []string
	for _, node := range slices.Sorted(maps.Keys(app.Placed)) {
		placed += app.Placed[node]
		if c.Reports[node].Progress[app.Name].Want > 0 {
			unreported -= app.Placed[node]
		}
		if !c.isUp(node) || c.Up[node].Temporary {
			away = append(away, node)
		}
	}
	isMember := func(node string) bool { return slices.Contains(c.Members, node) }
	cannotMove := !rule.Pinned &&
		!app.Restart.Off &&
		slices.ContainsFunc(rule.Nodes, isMember) &&
		!slices.ContainsFunc(rule.Nodes, c.isUp)
	if placed < rule.Total && !cannotMove {
		r.Findings = append(r.Findings, findings.PartlyPlaced.New(findings.App(app.Name), placed, rule.Total, FormatRule(rule)))
	}
	switch {
	case cannotMove:
		r.Findings = append(r.Findings, findings.AppDown.New(findings.App(app.Name), c.describeAbsence(rule.Nodes)))
	case len(away) == 0:
	case rule.Pinned:
		r.Absent = away
		for _, node := range away {
			r.Findings = append(r.Findings, checkPinned(c, app, node)...)
		}
	case r.Wanted == 0 && !app.Restart.Off:
		r.Findings = append(r.Findings, findings.AppMoving.New(findings.App(app.Name), c.describeAbsence(away)))
	}
	if app.Step.IsZero() {
		r.Wanted = max(r.Wanted, min(r.Wanted+unreported, rule.Total))
	}
}

func checkPinned(c Cluster, app spec.App, node string) []api.Warning {
	isLostThere := func(lost spec.MissingData) bool { return lost.Node == node && lost.Concerns(app) }
	switch {
	case slices.Contains(c.Members, node):
		return []api.Warning{findings.PinnedOffline.New(findings.App(app.Name, node))}
	case slices.ContainsFunc(c.Config.Data.ListMissing(app.Bundle.Project, c.Members), isLostThere):
		return []api.Warning{findings.PinnedLost.New(findings.App(app.Name, node))}
	}
	return []api.Warning{findings.PinnedRemoved.New(findings.App(app.Name, node))}
}

// addSpread adds what an app lacks that runs on every server which fits it.
func (r *Result) addSpread(c Cluster, app spec.App, isServed bool) {
	hasServer := false
	for node, server := range c.Up {
		member := c.Reports[node].Member
		hasServer = hasServer ||
			(server.MayRun(app) && (!member.NoWorkers || member.Drained)) // a drain has its own finding
	}
	if !hasServer || !app.Service.IsZero() {
		r.Absent = slices.DeleteFunc(slices.Clone(app.Placement.Nodes), c.isUp)
	}
	r.Wanted = max(r.Wanted+len(r.Absent)*max(app.Workers, 1), 1)
	switch {
	case !hasServer && len(r.Absent) == 0:
		r.Findings = append(r.Findings, findings.Unplaced.New(findings.App(app.Name), FormatRule(app.Placement)))
	case !hasServer:
		r.Findings = append(r.Findings, findings.AppDown.New(findings.App(app.Name), c.describeAbsence(r.Absent)))
	case isServed && len(r.Absent) > 0:
		r.Findings = append(r.Findings, findings.ReplicaAbsent.New(findings.App(app.Name, r.Absent...), c.describeAbsence(r.Absent)))
	}
}

// FormatRule names the servers that a placement allows, like "the zone eu".
func FormatRule(p spec.Placement) string {
	var out []string
	if len(p.Nodes) > 0 {
		out = append(out, "the name "+strings.Join(p.Nodes, " or "))
	}
	if p.Zone != "" {
		out = append(out, "the zone "+p.Zone)
	}
	for _, k := range slices.Sorted(maps.Keys(p.Tags)) {
		out = append(out, "the tag "+k+"="+p.Tags[k])
	}
	return cmp.Or(strings.Join(out, ", "), "(all are started with -no-workers)")
}
