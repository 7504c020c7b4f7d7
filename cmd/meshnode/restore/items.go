package restore

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"meshnode/node/portable/bundle/backup"
	"meshnode/node/portable/text/foldername"
	"meshnode/store/spec"
)

// States of a SnapshotItem.
const (
	ItemSaved    = "saved"
	itemRestored = "restored"
	ItemMissing  = "missing"
)

// SnapshotItem is one item that was saved in a snapshot or is missing from it.
type SnapshotItem struct {
	Kind  string `json:"kind"` // `app`, `secret`, `shared`, `database`, or `other` for something that is missing
	Name  string `json:"name"`
	Node  string `json:"node,omitempty"` // the server that holds the shared path
	State string `json:"state"`          // `saved` or `missing`
}

// SharedPath summarizes a snapshot's copy of one shared path (app data that outlasts releases) from one server.
type SharedPath struct {
	backup.Path
	Node  string
	Files int
}

func (p SharedPath) String() string { return "shared/" + p.Project + "/" + p.Name }

// listSharedRoots returns the shared paths of all apps, omitting paths nested in another.
func listSharedRoots(c *spec.Cluster) (paths []backup.Path) {
	for app := range c.Apps.Pointers() {
		for _, name := range app.Bundle.SharedPaths {
			p := backup.Path{Project: foldername.Of(app.Bundle.Project), Name: name}
			if !slices.ContainsFunc(paths, func(o backup.Path) bool { return o.Project == p.Project && o.Contains(name) }) {
				paths = append(slices.DeleteFunc(paths, func(o backup.Path) bool { return o.Project == p.Project && p.Contains(o.Name) }),
					p)
			}
		}
	}
	return paths
}

// addFoundPath lists a path that no app declares, unless a declared or an earlier one covers it.
func (content *Content) addFoundPath(declared []backup.Path, node, project, rel string) {
	holds := func(p backup.Path) bool { return p.Project == project && p.Contains(rel) }
	isListed := slices.ContainsFunc(content.Paths, func(p SharedPath) bool { return p.Node == node && holds(p.Path) })
	if !isListed && !slices.ContainsFunc(declared, holds) {
		content.Paths = append(content.Paths, SharedPath{Path: backup.Path{Project: project, Name: rel, IsFound: true}, Node: node})
	}
}

func (content *Content) countFile(declared []backup.Path, node, project, rel string) {
	holds := func(p backup.Path) bool { return p.Project == project && p.Contains(rel) }
	for i, p := range slices.Backward(content.Paths) {
		if p.Node == node && holds(p.Path) {
			content.Paths[i].Files++
			return
		}
	}
	if i := slices.IndexFunc(declared, holds); i >= 0 {
		content.Paths = append(content.Paths, SharedPath{Path: declared[i], Node: node, Files: 1})
	}
}

// ListItems lists everything that was saved in the snapshot or reported missing.
func (content Content) ListItems() []SnapshotItem {
	items := []SnapshotItem{}
	for name, app := range content.State.Apps.All() {
		items = append(items, SnapshotItem{Kind: "app", Name: name, State: ItemSaved})
		for _, secret := range slices.Sorted(maps.Keys(app.Process.SecretEnv)) {
			items = append(items, SnapshotItem{Kind: "secret", Name: secret + " of " + name, State: ItemSaved})
		}
	}
	for _, p := range content.Paths {
		items = append(items, SnapshotItem{Kind: "shared", Name: p.String(), Node: p.Node, State: ItemSaved})
	}
	for _, dump := range content.Dumps {
		items = append(items, SnapshotItem{Kind: "database", Name: dump.App, State: ItemSaved})
	}
	for _, missing := range content.Missing {
		items = append(items, SnapshotItem{Kind: "other", Name: missing, State: ItemMissing})
	}
	return items
}

// listUnsaved returns a message for each shared path that held data at snapshot time, but is in neither the snapshot nor the cluster.
func (content Content) listUnsaved(current spec.DataMap) (notes []string) {
	if len(content.Missing) > 0 { // the snapshot already lists what it lacks
		return nil
	}
	for _, project := range slices.Sorted(maps.Keys(content.Data)) {
		for _, node := range slices.Sorted(maps.Keys(content.Data[project])) {
			for _, name := range content.Data[project][node] {
				b := spec.Bundle{Project: project, SharedPaths: []string{name}}
				isFound := spec.IsFound(name) && len(content.State.AppsOf(project)) > 0
				name = strings.TrimPrefix(name, spec.FoundInRelease+"/")
				b.SharedPaths = append(b.SharedPaths, name)
				overlaps := func(p backup.Path) bool { return p.Project == foldername.Of(project) && b.Overlaps(p.Name) }
				if (isFound || slices.ContainsFunc(listSharedRoots(content.State), overlaps)) && len(current.ServersOf(b)) == 0 &&
					!slices.ContainsFunc(content.Paths, func(p SharedPath) bool { return overlaps(p.Path) }) {
					notes = append(notes, fmt.Sprintf("the snapshot lacks shared/%s/%s of %s; it was saved without the apps' data", project,
						name, node))
				}
			}
		}
	}
	return notes
}
