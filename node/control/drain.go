package control

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"meshnode/node/portable/api/findings"

	"meshnode/node/cluster"
	"meshnode/node/portable/api"
	"meshnode/store/fsm"
	"meshnode/store/spec"
)

// handleDrain takes all workers off a server, or with in.Undo lets it run workers again. The drain is stored as a cluster setting. For a
// temporary (short-lived) server the value is its ID, because another server may reuse the name.
func (c *appController) handleDrain(ctx context.Context, r api.Request, in api.DrainRequest) (api.Change, error) {
	node, value := r.Param("node"), ""
	if _, known := c.cluster.Members()[node]; !known && !c.cluster.State().IsDrained(node) {
		return api.Change{}, api.Errorf(api.CodeNotFound, "see: meshnode members", "there is no server %q", node)
	}
	if api.Note(ctx, "node", node); in.Undo {
		api.Note(ctx, "undo", "true")
	} else if m := c.cluster.Members()[node]; m.IsTemporary() {
		value = m.ID
	} else {
		value = spec.Drained
	}
	index, err := c.cluster.Propose(ctx, fsm.Command{Set: &fsm.Set{Values: map[string]string{spec.DrainPrefix + node: value}}})
	return api.Change{Index: index}, err
}

// drainWarnings reminds the operator that this server is drained, and lists the apps that wait because they are pinned (tied) to it.
func (c *localController) drainWarnings() []api.Warning {
	state, node := c.cluster.State(), c.cluster.Node
	if !state.IsDrained(node) {
		return nil
	}
	pinned := ""
	apps := maps.Collect(state.Apps.All())
	for _, name := range slices.Sorted(maps.Keys(apps)) {
		if app := apps[name]; app.Placement.Pinned && app.Placed[node] > 0 && !app.Stopped {
			pinned += fmt.Sprintf("; %s is pinned there and waits", name)
		}
	}
	return []api.Warning{findings.Drained.New(findings.Subject(node), pinned)}
}

// checkNotDrained rejects a new release if all eligible servers are drained. It would pass untested, with no automatic rollback.
func (c *appController) checkNotDrained(app spec.App) error {
	state, drained := c.cluster.State(), ""
	old, exists := state.Apps.Lookup(app.Name)
	if !exists || app.Stopped || app.SameProcess(old) {
		return nil
	}
	members, pinned := c.cluster.Members(), app.Placement.Pinned && len(old.Placed) > 0
	for _, name := range slices.Sorted(maps.Keys(members)) {
		switch m := members[name]; {
		case !m.Status.Up() ||
			!cluster.CanRun(app, m) ||
			(pinned && old.Placed[name] == 0):
		case !state.IsDrained(name):
			return nil
		default:
			drained = name
		}
	}
	if drained == "" {
		return nil
	}
	return api.Errorf(api.CodeConflict, "first run: meshnode drain -undo "+api.ShellQuote(drained),
		"no server can try a new release of %s, because %s is drained", app.Name, drained)
}
