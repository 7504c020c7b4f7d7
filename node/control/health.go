package control

import (
	"context"
	"slices"

	"meshnode/node/cluster"
	"meshnode/node/monitor/health"
	"meshnode/node/portable/api"
	"meshnode/store/spec"
)

// gatherFacts returns the input of health.Assess.
func (c *overview) gatherFacts(reports map[string]api.LocalStatus) health.Cluster {
	facts := health.Cluster{Config: c.cluster.State(), Up: make(map[string]spec.Server), Members: c.cluster.PermanentNames(),
		Reports: reports}
	for name, m := range c.cluster.Members() {
		if m.Status.Up() {
			facts.Up[name] = spec.Server{Name: name, Zone: m.Zone, Tags: m.Tags, Temporary: m.IsTemporary()}
		}
	}
	return facts
}

// listMissingWorkers returns a row for each server of an app that would otherwise be absent from the list of workers.
func listMissingWorkers(facts health.Cluster, scope api.Scope) (out []api.WorkerStatus) {
	workers := workersByApp(facts.Reports)
	for name, app := range scope.Select(facts.Config) {
		if len(workers[name]) > 0 {
			continue
		}
		nodes := health.Assess(facts, app, nil).Absent
		for node, report := range facts.Reports {
			if report.Progress[name].AwaitsData {
				nodes = append(nodes, node)
			}
		}
		for _, node := range nodes {
			out = append(out, api.WorkerStatus{App: name, ID: app.Created, Namespace: app.Namespace, Worker: "0", Node: node,
				Status: api.WorkerMissing, Release: app.Release})
		}
	}
	return out
}

// handleIdentify asks no other server, so a dead one cannot delay it.
func (c *overview) handleIdentify(context.Context, api.Request, api.None) (api.Identity, error) {
	out := api.Identity{Cluster: c.cluster.State().ID, Node: c.cluster.Node, Quorum: c.cluster.Store.Status().Quorum,
		Servers: make(map[string]string)}
	for _, s := range c.cluster.PermanentServers() {
		out.Servers[cluster.ServerName(s.ID)] = s.Addr
	}
	return out, nil
}

// IsServiceInUse reports whether apps on some permanent server reach the service at its address. A no is sure only with a majority.
func (c *Control) IsServiceInUse(ctx context.Context, app string) (isInUse, isSure bool) {
	reports, view := c.Gather(ctx, api.Only(app)), c.view.cluster
	service := view.State().Apps.Get(app)
	for _, report := range reports {
		hasFailed := slices.ContainsFunc(report.Listeners, func(l api.Listener) bool { return l.State == api.ListenerFailed })
		isOpen := len(report.Listeners) > 0 || (service.Service.Connect != "" && report.Progress[app].Want > 0) // or the program has it
		if isOpen &&
			!hasFailed &&
			!report.Member.Temporary &&
			(!report.Member.NoWorkers || report.Member.Drained) {
			return true, true
		}
	}
	return false, 2*len(reports) > len(view.PermanentServers())
}
