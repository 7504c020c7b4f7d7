package restore

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"meshnode/cmd/meshnode/display/layout"
	"meshnode/node/portable/api"
	"meshnode/store/spec"
)

// serverMapping assigns each server in a snapshot to a server of the current cluster.
type serverMapping struct {
	target  map[string]string           // snapshot server -> current server
	order   []string                    // snapshot servers in assignment order; hosts of pinned apps first
	members map[string]api.MemberStatus // excludes servers that have left
}

// matchServers maps each snapshot server to the server of the same name, or else to one of the remaining servers, round-robin. It fails if
// files would get no server, or a server that may not run their pinned app (an app tied to the disk that holds its data).
func matchServers(current *spec.Cluster, snap *Snapshot, members []api.MemberStatus) (serverMapping, error) {
	s := serverMapping{target: make(map[string]string), members: make(map[string]api.MemberStatus)}
	var usable []string
	for _, m := range members {
		if m.Status != "left" { // a server that is down still maps to itself
			s.target[m.Node], s.members[m.Node] = m.Node, m
		}
		if m.Status == "alive" && !m.NoWorkers && !m.Temporary {
			usable = append(usable, m.Node)
		}
	}
	slices.Sort(usable)
	pinned, named := listServers(snap)
	eligible := func(node string, servers []string) []string {
		return slices.DeleteFunc(slices.Clone(servers), func(to string) bool { return findBarredApp(pinned[node], s.members[to]) != "" })
	}
	all := append(slices.SortedFunc(maps.Keys(pinned), func(a, b string) int { // fewest candidates first
		return cmp.Or(len(eligible(a, usable))-len(eligible(b, usable)), cmp.Compare(a, b))
	}), named...)
	queue := append(slices.DeleteFunc(slices.Clone(usable), func(node string) bool { return slices.Contains(all, node) }), usable...)
	for _, node := range all {
		if fit := eligible(node, slices.Concat(findNewHosts(current, pinned[node], usable), queue)); s.target[node] == "" && len(fit) > 0 {
			i := slices.Index(queue, fit[0])
			s.target[node], queue = fit[0], append(slices.Delete(queue, i, i+1), fit[0])
		}
		if err := s.checkTarget(snap, node, pinned[node]); err != nil {
			return s, err
		}
		if s.target[node] != "" && !slices.Contains(s.order, node) {
			s.order = append(s.order, node)
		}
	}
	return s, nil
}

// listServers returns the snapshot's pinned apps by server, and the servers named by its placement rules and shared folders.
func listServers(snap *Snapshot) (pinned map[string][]spec.App, named []string) {
	pinned = make(map[string][]spec.App)
	for _, app := range snap.State.Apps.All() {
		if !app.IsDatabase() {
			named = append(named, app.Placement.Nodes...)
		}
		for node := range app.Placed {
			if app.Placement.Pinned {
				pinned[node] = append(pinned[node], app)
			}
		}
	}
	for _, folder := range snap.Shared {
		named = append(named, folder.Node)
	}
	slices.Sort(named)
	return pinned, slices.Compact(named)
}

// findBarredApp returns the name of an app that m may not run, or "". It ignores rules on server names, which renameServers rewrites.
func findBarredApp(apps []spec.App, m api.MemberStatus) string {
	for _, app := range apps {
		rule := spec.Placement{Zone: app.Placement.Zone, Tags: app.Placement.Tags}
		neverHasWorkers := m.NoWorkers && !m.Drained
		if neverHasWorkers || m.Temporary || !rule.Allows(m.Node, m.Zone, m.Tags) {
			return app.Name
		}
	}
	return ""
}

// findNewHosts returns the usable servers that any of apps has moved to since the snapshot.
func findNewHosts(current *spec.Cluster, apps []spec.App, usable []string) []string {
	return slices.DeleteFunc(slices.Clone(usable), func(node string) bool {
		return !slices.ContainsFunc(apps, func(app spec.App) bool {
			return current.Apps.Get(app.Name).Placed[node] > 0 && app.Placed[node] == 0
		})
	})
}

func (s serverMapping) checkTarget(snap *Snapshot, node string, pinned []spec.App) error {
	const remedy = "nothing was changed; start a server that takes workers, with the previous zone and tags"
	switch to := s.target[node]; {
	case to == "" && len(pinned) > 0:
		return api.Errorf(api.CodeConflict, remedy, "no server may take the place of %s: none that is up may run %s", node,
			strings.Join(spec.NamesOf(pinned), " and "))
	case to == "" && slices.ContainsFunc(snap.Shared, func(f SharedFolder) bool { return f.Node == node }):
		return api.Errorf(api.CodeConflict, remedy, "no server may take the place of %s, which has shared files", node)
	case findBarredApp(pinned, s.members[to]) != "":
		return api.Errorf(api.CodeConflict, "nothing was changed; start it with its previous zone and tags, and without -no-workers",
			"%s may not run %s, which the snapshot has pinned to it", to, findBarredApp(pinned, s.members[to]))
	}
	return nil
}

// moveAppsToFiles updates want so that existing pinned apps move to the servers that receive their files. It returns a message for each app
// that the operator must move explicitly, because the app would leave its current data behind or find none.
func (s serverMapping) moveAppsToFiles(current, want *spec.Cluster, snap *Snapshot) (stuck []string) {
	for name, saved := range snap.State.Apps.All() {
		old, exists := current.Apps.Lookup(name)
		app := want.Apps.Get(name)
		targets := slices.Sorted(maps.Keys(s.restoredState(saved).Placed))
		placed := slices.Sorted(maps.Keys(old.Placed))
		named := slices.Sorted(slices.Values(app.Placement.Nodes))
		isThere := slices.Equal(placed, targets) || slices.Equal(named, targets)
		if !exists || len(targets) == 0 || isThere {
			continue
		}
		hasFiles := slices.ContainsFunc(snap.Shared, func(f SharedFolder) bool { return holdsPinnedData(f, saved) })
		isMember := func(node string) bool { return s.members[node].Node != "" }
		stays := func(node string) bool { // node has data that the snapshot does not replace
			m := s.members[node]
			return isMember(node) && !slices.Contains(targets, node) && app.Placement.Allows(node, m.Zone, m.Tags)
		}
		move := fmt.Sprintf("meshnode change %s -only %[1]s -on-node %s", api.ShellQuote(name), api.ShellQuote(strings.Join(targets, ",")))
		switch {
		case hasFiles && old.Placement.Pinned && slices.ContainsFunc(placed, stays):
			stuck = append(stuck, fmt.Sprintf("%s stays on %s, without the files of the snapshot; to move it to them: %s", name,
				strings.Join(placed, ", "), move))
		case hasFiles:
			app.Placement.Nodes = targets
			want.Apps = want.Apps.With(name, app)
		case old.Placement.Pinned && len(placed) > 0 && !slices.ContainsFunc(placed, isMember):
			stuck = append(stuck, fmt.Sprintf("%s is pinned to %s, which is gone, and the snapshot has no files of it; "+
				"to start it without them: %s", name, strings.Join(placed, ", "), move))
		}
	}
	return stuck
}

// renameServers returns snap with the mapping applied to placement rules, except for servers that the app's current rule still names.
func (s serverMapping) renameServers(current, snap *spec.Cluster) *spec.Cluster {
	out := *snap
	for name, app := range snap.Apps.All() {
		app = app.Clone()
		for i, node := range app.Placement.Nodes {
			if s.target[node] != "" && !slices.Contains(current.Apps.Get(name).Placement.Nodes, node) {
				app.Placement.Nodes[i] = s.target[node]
			}
		}
		out.Apps = out.Apps.With(name, app)
	}
	return &out
}

// restoredState returns the runtime state to restore. A step (run-once app) that was running at snapshot time counts as failed.
func (s serverMapping) restoredState(saved spec.App) *spec.Restored {
	restored := &spec.Restored{Project: saved.Project, Step: saved.Step.State, Since: saved.Since, Placed: make(map[string]int)}
	if restored.Step == spec.Running {
		restored.Step = spec.Failed
	}
	for node, workers := range saved.Placed {
		if saved.Placement.Pinned && s.target[node] != "" {
			restored.Placed[s.target[node]] += workers
		}
	}
	return restored
}

func (s serverMapping) formatSummary(snap *Snapshot) string {
	var b strings.Builder
	for _, node := range s.order {
		if s.target[node] != node {
			fmt.Fprintf(&b, "%s takes the place of the server %s\n", s.target[node], node)
		}
	}
	for _, f := range snap.Shared {
		fmt.Fprintf(&b, "shared/%s on %s: gets %s, %s, unless it has data of its own there\n", f.Project, s.target[f.Node],
			layout.Plural(f.Files, "file"),
			layout.HumanBytes(uint64(f.Bytes)))
	}
	return b.String()
}
