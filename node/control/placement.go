package control

import (
	"context"

	"meshnode/node/cluster"
	"meshnode/node/monitor/health"
	"meshnode/node/portable/api"
	"meshnode/store/spec"
)

func (c *appController) checkPlacement(ctx context.Context, app spec.App) error {
	if app.Placement.IsZero() {
		return nil
	}
	return c.checkPlacementWith(app, c.view.gather(ctx, api.Brief()))
}

func (c *appController) checkPlacementWith(app spec.App, byNode map[string]api.LocalStatus) error {
	if app.Placement.IsZero() || app.IsDatabase() {
		return nil
	}
	temporary := ""
	for name, m := range c.cluster.Members() {
		if m.Status.Up() &&
			(!byNode[name].Member.NoWorkers || byNode[name].Member.Drained) &&
			app.Placement.Allows(name, m.Zone, m.Tags) {
			if cluster.CanRun(app, m) {
				return nil
			}
			temporary = max(temporary, name)
		}
	}
	if temporary != "" {
		return api.Errorf(api.CodeInvalid, "give it a permanent server that takes workers",
			"no server that is up may run %s: %s is temporary, and an app with total or serves does not run there", app.Name, temporary)
	}
	return api.Errorf(api.CodeInvalid, "see the servers' names, zones and tags with: meshnode status -json",
		"no server that is up may run %s: none fits %s", app.Name, health.FormatRule(app.Placement))
}

// isPlacementSettled reports whether the workers' servers match the placement rule. Until then, progress comes from the wrong servers.
func (c *overview) isPlacementSettled(app spec.App) bool {
	members := c.cluster.Members()
	for node := range app.Placed {
		if m, known := members[node]; known && !app.Placement.Allows(node, m.Zone, m.Tags) {
			return false
		}
	}
	return numPlaced(app) == app.Placement.Total || (app.StartsAlone() && numPlaced(app) == 1)
}

func numPlaced(app spec.App) (sum int) {
	for _, count := range app.Placed {
		sum += count
	}
	return sum
}
