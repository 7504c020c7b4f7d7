package control

import (
	"context"
	"slices"
	"time"

	"meshnode/node/portable/evidence"
	"meshnode/node/workers/appdata"
	"meshnode/store/fsm"
	"meshnode/store/spec"
)

// dataMapInterval is the minimum time between scans. Live servers are queried directly, so the map only matters once a server is down.
const dataMapInterval = 5 * time.Second

// syncDataMap records in spec.Cluster.Data which paths hold the apps' data here, until ctx ends. It commits
// each change as a Hold command, and only if all servers are new enough to read that command.
func (c *appController) syncDataMap(ctx context.Context) {
	var filterCache spec.Selection
	mayWrite := func(_ *spec.Cluster, app spec.App) bool { return appdata.MayWriteData(app) }
	for pause, anyShared := dataMapInterval, false; ; {
		select {
		case <-time.After(pause):
		case <-ctx.Done():
			return
		}
		state, wasShared := c.cluster.State(), anyShared
		anyShared = len(filterCache.Filter(state, mayWrite)) > 0
		if c.cluster.Members() == nil ||
			(!anyShared && !wasShared && len(state.Data) == 0) {
			continue
		}
		c.recordVanished(ctx)
		state = c.cluster.State()
		start := time.Now()
		written := c.workers.Data.WrittenPaths()
		changes := c.listDataChanges(state.Data, written)
		// Scans take 0.5% of a core, or up to 5% if split data would otherwise go unreported for a minute.
		pause = max(dataMapInterval, min(200*time.Since(start), 30*time.Second), min(20*time.Since(start), 10*time.Minute))
		c.pinToData(ctx, state, written)
		for _, change := range changes {
			if _, err := c.cluster.Propose(ctx, fsm.Command{Hold: &change}); err != nil {
				c.log.Debug("cannot record yet which shared files this server holds", "err", err)
			}
		}
	}
}

// pinToData pins the single workers on this server whose project has written its first data. A failover would start them without it.
func (c *appController) pinToData(ctx context.Context, state *spec.Cluster, written map[string][]string) {
	needsPin := func(app spec.App) bool {
		return app.Placed[c.cluster.Node] > 0 &&
			!app.Placement.Pinned &&
			app.FollowsData() &&
			app.Step.IsZero() &&
			!app.Rollout.Open() &&
			((slices.ContainsFunc(written[app.Bundle.Project], spec.IsFound) && app.OwnsFoundData(state.Apps.All())) ||
				(evidence.MayWriteFiles(app) && c.hasDataElsewhere(app)))
	}
	for name, app := range state.Apps.All() {
		_, isDeploying := state.Deploying(name)
		if isDeploying || !needsPin(app) {
			continue
		}
		_, err := c.updateApp(ctx, name, func(a *spec.App) (bool, error) {
			a.Placement.Pinned = a.Placement.Pinned || needsPin(*a)
			return false, nil
		})
		if err != nil {
			c.log.Debug("cannot pin an app to its data yet", "app", name, "err", err)
		}
	}
}

// listDataChanges returns the updates that make recorded match this server's written paths and that drop what nobody misses.
func (c *appController) listDataChanges(recorded spec.DataMap, written map[string][]string) (changes []fsm.SetDataPaths) {
	self, members := c.cluster.Node, c.cluster.PermanentNames()
	if !slices.Contains(members, self) { // this server has no configuration yet, or has left
		return nil
	}
	for project, paths := range written {
		if !slices.Equal(recorded[project][self], paths) {
			changes = append(changes, fsm.SetDataPaths{Project: project, Node: self, Paths: paths})
		}
	}
	for project, servers := range recorded {
		isMissed := func(path string) bool { return !c.workers.Data.IsCommon(project, path) }
		for node, paths := range servers {
			isUnwanted := !slices.Contains(members, node) && !slices.ContainsFunc(appdata.SelectValuable(paths), isMissed)
			if isUnwanted || (node == self && written[project] == nil) {
				changes = append(changes, fsm.SetDataPaths{Project: project, Node: node})
			}
		}
	}
	return changes
}
