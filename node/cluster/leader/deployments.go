package leader

import (
	"context"
	"errors"
	"time"

	"meshnode/mesh"
	"meshnode/node/cluster/deployment"
	"meshnode/node/portable/api"
	"meshnode/store"
	"meshnode/store/fsm"
	"meshnode/store/spec"
)

// deployer advances the open (unfinished) deployments from one app to the next while this node is the leader. One goroutine owns it.
type deployer struct {
	leader    *Leader
	store     *store.Store
	trackers  map[uint64]*deployment.Tracker // timers, by deployment ID
	startedAt time.Time
}

// runDeployments reacts to configuration changes, and polls at the interval rolloutEvery while a deployment is open.
func (l *Leader) runDeployments(ctx context.Context, s *store.Store) {
	d := deployer{leader: l, store: s, trackers: make(map[uint64]*deployment.Tracker), startedAt: time.Now()}
	for changes := s.Watch(ctx); ctx.Err() == nil; {
		var poll <-chan time.Time
		if d.advanceAll(ctx) {
			poll = time.After(rolloutEvery)
		}
		select {
		case <-changes:
		case <-poll:
		}
	}
}

func (d deployer) advanceAll(ctx context.Context) (open bool) {
	c := d.store.State()
	for id := range d.trackers {
		if record, _ := c.Deployment(id); !record.IsOpen() {
			delete(d.trackers, id)
		}
	}
	for _, record := range c.Deployments {
		open = open || record.IsOpen()
		if !record.IsOpen() || d.leader.cluster.Members() == nil || d.leader.cluster.Draining.Load() {
			continue
		}
		if d.trackers[record.ID] == nil {
			d.trackers[record.ID] = new(deployment.Tracker)
		}
		view := deployment.View{Config: c, Servers: d.queryServers(ctx, c, record), Now: time.Since(d.startedAt)}
		for _, cmd := range deployment.Plan(record, view, d.trackers[record.ID]) {
			if !d.tryCommit(ctx, cmd) {
				break
			}
		}
	}
	return open
}

func (d deployer) tryCommit(ctx context.Context, cmd fsm.Proceed) bool {
	_, err := d.store.Apply(ctx, fsm.Command{Proceed: &cmd})
	switch {
	case err == nil && cmd.Action == fsm.Fail:
		d.leader.log.Error("an app of a deployment has failed", "app", cmd.App, "node", cmd.Failure.Node, "reason", cmd.Failure.Why)
	case err != nil && ctx.Err() == nil && !errors.Is(err, fsm.ErrConflict):
		d.leader.log.Warn("cannot advance the deployment, trying again", "app", cmd.App, "err", err)
	}
	return err == nil
}

// queryServers fetches each server's status of the apps that the deployment is waiting for. Down is at least 1 ns, as 0 means up.
func (d deployer) queryServers(ctx context.Context, c *spec.Cluster, record spec.Deployment) (servers []deployment.Server) {
	var reports map[string]api.LocalStatus
	if scope := deployment.StatusScope(record, c); len(scope.Apps) > 0 {
		reports = d.leader.opts.GatherStatus(ctx, scope)
	}
	for name, m := range d.leader.cluster.Members() {
		if !d.store.IsServer(m.ID) || m.Status == mesh.Left {
			continue
		}
		s := deployment.Server{Name: name, Zone: m.Zone, Tags: m.Tags}
		if !m.Status.Up() {
			s.Down = max(time.Since(m.Since), 1)
		}
		if report, ok := reports[name]; ok {
			s.Report = &report
		}
		servers = append(servers, s)
	}
	return servers
}
