package restore

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"meshnode/cmd/meshnode/layout"
	"meshnode/node/api"
	"meshnode/store/spec"
)

// successors name the server that takes the place of each server of a snapshot.
type successors struct {
	of      map[string]string
	order   []string                    // those of pinned apps first, which choose first
	members map[string]api.MemberStatus // without those that have left
}

// matchServers keeps each name that the cluster has, and gives the other servers' parts to the remaining ones in turn. It refuses if
// files would get no server, or one on which the leader does not place their pinned app.
func matchServers(have *spec.Cluster, from *Snapshot, members []api.MemberStatus) (successors, error) {
	s := successors{of: make(map[string]string), members: make(map[string]api.MemberStatus)}
	var present []string
	for _, m := range members {
		if m.Status != "left" { // one that is down keeps its part
			s.of[m.Node], s.members[m.Node] = m.Node, m
		}
		if m.Status == "alive" && !m.NoWorkers && !m.Temporary {
			present = append(present, m.Node)
		}
	}
	slices.Sort(present)
	pinned, named := serversOf(from)
	fitting := func(node string, servers []string) []string {
		return slices.DeleteFunc(slices.Clone(servers), func(to string) bool { return barred(pinned[node], s.members[to]) != "" })
	}
	all := append(slices.SortedFunc(maps.Keys(pinned), func(a, b string) int { // who has less choice comes first
		return cmp.Or(len(fitting(a, present))-len(fitting(b, present)), cmp.Compare(a, b))
	}), named...)
	turns := append(slices.DeleteFunc(slices.Clone(present), func(node string) bool { return slices.Contains(all, node) }), present...)
	for _, node := range all {
		if fit := fitting(node, slices.Concat(homesNow(have, pinned[node], present), turns)); s.of[node] == "" && len(fit) > 0 {
			at := slices.Index(turns, fit[0])
			s.of[node], turns = fit[0], append(slices.Delete(turns, at, at+1), fit[0])
		}
		if err := s.check(from, node, pinned[node]); err != nil {
			return s, err
		}
		if s.of[node] != "" && !slices.Contains(s.order, node) {
			s.order = append(s.order, node)
		}
	}
	return s, nil
}

// serversOf returns the apps that a snapshot has pinned to each server, and the servers that its rules and its files name.
func serversOf(from *Snapshot) (pinned map[string][]spec.App, named []string) {
	pinned = make(map[string][]spec.App)
	for _, app := range from.State.Apps.All() {
		named = append(named, app.Placement.Nodes...)
		for node := range app.Placed {
			if app.Placement.Pinned {
				pinned[node] = append(pinned[node], app)
			}
		}
	}
	for _, folder := range from.Shared {
		named = append(named, folder.Node)
	}
	slices.Sort(named)
	return pinned, slices.Compact(named)
}

// barred names one of the apps that a server may not run, if there is one. Names of servers do not count, because rename changes them.
func barred(apps []spec.App, m api.MemberStatus) string {
	for _, app := range apps {
		rule := spec.Placement{Zone: app.Placement.Zone, Tags: app.Placement.Tags}
		if m.NoWorkers && !m.Drained || m.Temporary || !rule.Allows(m.Node, m.Zone, m.Tags) {
			return app.Name
		}
	}
	return ""
}

// homesNow returns those of the present servers to which the apps of a snapshot have moved since.
func homesNow(have *spec.Cluster, apps []spec.App, present []string) []string {
	return slices.DeleteFunc(slices.Clone(present), func(node string) bool {
		return !slices.ContainsFunc(apps, func(app spec.App) bool {
			return have.Apps.Named(app.Name).Placed[node] > 0 && app.Placed[node] == 0
		})
	})
}

// check refuses a server of the snapshot whose pinned apps or files have no place.
func (s successors) check(from *Snapshot, node string, pinned []spec.App) error {
	const remedy = "nothing was changed; start a server that takes workers, with the former zone and tags"
	switch to := s.of[node]; {
	case to == "" && len(pinned) > 0:
		return api.Errorf(api.CodeConflict, remedy, "no server may take the place of %s: none that is up may run %s", node,
			strings.Join(spec.NamesOf(pinned), " and "))
	case to == "" && slices.ContainsFunc(from.Shared, func(f SharedFolder) bool { return f.Node == node }):
		return api.Errorf(api.CodeConflict, remedy, "no server may take the place of %s, which has shared files", node)
	case barred(pinned, s.members[to]) != "":
		return api.Errorf(api.CodeConflict, "nothing was changed; start it with its former zone and tags, and without -no-workers",
			"%s may not run %s, which the snapshot has pinned to it", to, barred(pinned, s.members[to]))
	}
	return nil
}

// followFiles has the pinned apps of a snapshot that exist on other servers move to their files. It returns a message for each that
// must not move unasked, because it would leave its present data, or find none.
func (s successors) followFiles(have, want *spec.Cluster, from *Snapshot) (stuck []string) {
	for name, saved := range from.State.Apps.All() {
		old, exists := have.Apps.Lookup(name)
		app, homes := want.Apps.Named(name), slices.Sorted(maps.Keys(s.restored(saved).Placed))
		now := slices.Sorted(maps.Keys(old.Placed))
		named := slices.Sorted(slices.Values(app.Placement.Nodes))
		if !exists || len(homes) == 0 || slices.Equal(now, homes) || slices.Equal(named, homes) {
			continue
		}
		hasFiles := slices.ContainsFunc(from.Shared, func(f SharedFolder) bool { return holdsDataOf(f, saved) })
		isMember := func(node string) bool { return s.members[node].Node != "" }
		stays := func(node string) bool { // with data of its own, which the snapshot does not replace
			m := s.members[node]
			return isMember(node) && !slices.Contains(homes, node) && app.Placement.Allows(node, m.Zone, m.Tags)
		}
		move := fmt.Sprintf("meshnode change %s -only %[1]s -on-node %s", api.Word(name), api.Word(strings.Join(homes, ",")))
		switch {
		case hasFiles && old.Placement.Pinned && slices.ContainsFunc(now, stays):
			stuck = append(stuck, fmt.Sprintf("%s stays on %s, without the files of the snapshot; to move it to them: %s", name,
				strings.Join(now, ", "), move))
		case hasFiles:
			app.Placement.Nodes = homes
			want.Apps = want.Apps.With(name, app)
		case old.Placement.Pinned && len(now) > 0 && !slices.ContainsFunc(now, isMember):
			stuck = append(stuck, fmt.Sprintf("%s is pinned to %s, which is gone, and the snapshot has no files of it; "+
				"to start it without them: %s", name, strings.Join(now, ", "), move))
		}
	}
	return stuck
}

// rename returns a snapshot's configuration with the present servers in the apps' rules. An app that still waits for a server goes on so.
func (s successors) rename(have, from *spec.Cluster) *spec.Cluster {
	out := *from
	for name, app := range from.Apps.All() {
		app = app.Clone()
		for i, node := range app.Placement.Nodes {
			if s.of[node] != "" && !slices.Contains(have.Apps.Named(name).Placement.Nodes, node) {
				app.Placement.Nodes[i] = s.of[node]
			}
		}
		out.Apps = out.Apps.With(name, app)
	}
	return &out
}

// restored returns what an app brings from the snapshot.
func (s successors) restored(saved spec.App) *spec.Restored {
	restored := &spec.Restored{Project: saved.Project, Step: saved.Step.State, Since: saved.Since, Placed: make(map[string]int)}
	if restored.Step == spec.Running {
		restored.Step = spec.Failed
	}
	for node, workers := range saved.Placed {
		if saved.Placement.Pinned && s.of[node] != "" {
			restored.Placed[s.of[node]] += workers
		}
	}
	return restored
}

// text says where the files of a snapshot go.
func (s successors) text(from *Snapshot) string {
	var b strings.Builder
	for _, node := range s.order {
		if s.of[node] != node {
			fmt.Fprintf(&b, "%s takes the place of the server %s\n", s.of[node], node)
		}
	}
	for _, f := range from.Shared {
		fmt.Fprintf(&b, "shared/%s on %s: gets %s, %s, unless it has data of its own there\n", f.Project, s.of[f.Node],
			layout.Plural(f.Files, "file"),
			layout.HumanBytes(uint64(f.Bytes)))
	}
	return b.String()
}
