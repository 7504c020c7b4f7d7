package restore

import (
	"fmt"
	"maps"
	"slices"

	"meshnode/node/bundle/backup"
	"meshnode/node/text/foldername"
	"meshnode/store/spec"
)

// States of a SnapshotItem.
const (
	ItemSaved    = "saved"
	itemRestored = "restored"
	ItemMissing  = "missing"
)

// SnapshotItem is one thing that a snapshot has saved or lacks.
type SnapshotItem struct {
	Kind  string `json:"kind"` // `app`, `secret`, `shared`, or `other` for a gap that a server has reported
	Name  string `json:"name"`
	Node  string `json:"node,omitempty"` // that has the shared path
	State string `json:"state"`          // `saved` or `missing`
}

// SharedPath is what a snapshot holds of one shared path on one server.
type SharedPath struct {
	backup.Path
	Node  string
	Files int
}

func (p SharedPath) String() string { return "shared/" + p.Project + "/" + p.Name }

// listSharedPaths returns the shared paths of all apps, without those that lie in another one.
func listSharedPaths(c *spec.Cluster) (paths []backup.Path) {
	for app := range c.Apps.Shared() {
		for _, name := range app.Bundle.SharedPaths {
			p := backup.Path{Project: foldername.Of(app.Bundle.Project), Name: name}
			if !slices.ContainsFunc(paths, func(o backup.Path) bool { return o.Project == p.Project && o.Holds(name) }) {
				paths = append(slices.DeleteFunc(paths, func(o backup.Path) bool { return o.Project == p.Project && p.Holds(o.Name) }), p)
			}
		}
	}
	return paths
}

// countFile adds a file to its shared path, if it is in one.
func (s *Content) countFile(declared []backup.Path, node, project, rel string) {
	holds := func(p backup.Path) bool { return p.Project == project && p.Holds(rel) }
	for i, p := range slices.Backward(s.Paths) {
		if p.Node == node && holds(p.Path) {
			s.Paths[i].Files++
			return
		}
	}
	if i := slices.IndexFunc(declared, holds); i >= 0 {
		s.Paths = append(s.Paths, SharedPath{Path: declared[i], Node: node, Files: 1})
	}
}

// ListItems accounts for everything in a snapshot.
func (s Content) ListItems() []SnapshotItem {
	items := []SnapshotItem{}
	for name, app := range s.State.Apps.All() {
		items = append(items, SnapshotItem{Kind: "app", Name: name, State: ItemSaved})
		for _, secret := range slices.Sorted(maps.Keys(app.Process.SecretEnv)) {
			items = append(items, SnapshotItem{Kind: "secret", Name: secret + " of " + name, State: ItemSaved})
		}
	}
	for _, p := range s.Paths {
		items = append(items, SnapshotItem{Kind: "shared", Name: p.String(), Node: p.Node, State: ItemSaved})
	}
	for _, gap := range s.Missing {
		items = append(items, SnapshotItem{Kind: "other", Name: gap, State: ItemMissing})
	}
	return items
}

// listUnsaved returns the shared paths that had written files when a snapshot was saved, and of which neither it nor the cluster has any.
func (s Content) listUnsaved(now spec.DataMap) (gaps []string) {
	if len(s.Missing) > 0 { // it names its gaps itself
		return nil
	}
	for _, project := range slices.Sorted(maps.Keys(s.Data)) {
		for _, node := range slices.Sorted(maps.Keys(s.Data[project])) {
			for _, name := range s.Data[project][node] {
				b := spec.Bundle{Project: project, SharedPaths: []string{name}}
				concerns := func(p backup.Path) bool { return p.Project == foldername.Of(project) && b.Overlaps(p.Name) }
				if slices.ContainsFunc(listSharedPaths(s.State), concerns) && len(now.ServersOf(b)) == 0 &&
					!slices.ContainsFunc(s.Paths, func(p SharedPath) bool { return concerns(p.Path) }) {
					gaps = append(gaps, fmt.Sprintf("the snapshot lacks shared/%s/%s of %s; snapshot save -shared includes it", project,
						name, node))
				}
			}
		}
	}
	return gaps
}
