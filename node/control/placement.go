package control

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"

	"meshnode/node/api/findings"

	"meshnode/node/api"
	"meshnode/node/cluster"
	"meshnode/store/spec"
)

// What operators are told of apps that do not run on every server.

// placeWarnings say which of them have workers without a server, and why.
func (c *overview) placeWarnings(state *spec.Cluster) []api.Warning {
	var out []api.Warning
	for name, app := range state.Apps.All() {
		if !app.Stopped && c.lacksFittingServer(app) {
			out = append(out, findings.Unplaced.New(findings.App(name), ruleText(app.Placement)))
		}
		if app.Stopped || app.Placement.Total == 0 {
			continue
		}
		if !placedAll(app) {
			out = append(out, findings.PartlyPlaced.New(findings.App(name), placed(app), app.Placement.Total, ruleText(app.Placement)))
		}
		for _, node := range slices.Sorted(maps.Keys(app.Placed)) {
			if m, known := c.cluster.Members()[node]; app.Placement.Pinned && (!known || !m.Status.Up() || m.IsTemporary()) {
				out = append(out, findings.PinnedAway.New(findings.App(name, node)))
			}
		}
	}
	return out
}

// lacksFittingServer reports whether an app for all servers of a zone or tag has none. No other warning tells of temporary ones that went.
func (c *overview) lacksFittingServer(app spec.App) bool {
	if p := app.Placement; p.IsZero() || p.Total > 0 || len(p.Nodes) > 0 {
		return false
	}
	for _, m := range c.cluster.Members() {
		if m.Status.Up() && cluster.MayRun(app, m) {
			return false
		}
	}
	return true
}

// placeable is an error if no server of the cluster may run the app.
func (c *apps) placeable(ctx context.Context, app spec.App) error {
	if app.Placement.IsZero() {
		return nil
	}
	return c.fits(app, c.all.gather(ctx, api.Brief()))
}

// fits is the same, from reports that the caller has gathered.
func (c *apps) fits(app spec.App, all map[string]api.LocalStatus) error {
	if app.Placement.IsZero() {
		return nil
	}
	temporary := ""
	for name, m := range c.cluster.Members() {
		if m.Status.Up() && (!all[name].Member.NoWorkers || all[name].Member.Drained) && app.Placement.Allows(name, m.Zone, m.Tags) {
			if cluster.MayRun(app, m) {
				return nil
			}
			temporary = max(temporary, name)
		}
	}
	if temporary != "" {
		return api.Errorf(api.CodeInvalid, "give it a permanent server that takes workers",
			"no server that is up may run %s: %s is temporary, and an app with total or serves does not run there", app.Name, temporary)
	}
	return api.Errorf(api.CodeInvalid, "see the servers' names, zones and tags with: meshnode status -json", "no server that is up may run %s: none fits %s", app.Name, ruleText(app.Placement))
}

// ruleText names what a server must be.
func ruleText(p spec.Placement) string {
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

// placedAll reports whether all workers of the app have a server.
func placedAll(app spec.App) bool { return placed(app) >= app.Placement.Total }

// placesSettled reports whether the leader has given the workers their servers since the rule for them changed. Until then the former servers say how far they are
// with workers that they are about to lose.
func (c *overview) placesSettled(app spec.App) bool {
	members := c.cluster.Members()
	for node := range app.Placed {
		if m, known := members[node]; known && !app.Placement.Allows(node, m.Zone, m.Tags) {
			return false
		}
	}
	return placed(app) == app.Placement.Total
}

// placed is how many workers of the app have a server.
func placed(app spec.App) (sum int) {
	for _, k := range app.Placed {
		sum += k
	}
	return sum
}
