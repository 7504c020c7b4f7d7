package spec

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// emptiedSuffix follows the name of a server in a DataMap for the files that it has lost. No server's name has a blank.
const emptiedSuffix = " (emptied)"

// MissingData is a record of a DataMap that no server of the cluster holds any more.
type MissingData struct {
	Project   string   `json:"project"`
	Node      string   `json:"node"`              // the server that had the files
	IsEmptied bool     `json:"emptied,omitempty"` // it has returned without them; otherwise it was removed
	Paths     []string `json:"paths"`
}

// Key returns the name that the record has in place of a server's.
func (d MissingData) Key() string {
	if d.IsEmptied {
		return d.Node + emptiedSuffix
	}
	return d.Node
}

func (d MissingData) String() string {
	fate := "left the cluster"
	if d.IsEmptied {
		fate = "came back without them"
	}
	return fmt.Sprintf("the files that were on %s (%s), which %s", d.Node, DescribePaths(d.Paths), fate)
}

// Concerns reports whether an app may use the files.
func (d MissingData) Concerns(app App) bool {
	return app.Bundle.Project == d.Project && !app.IsFileServer() && slices.ContainsFunc(d.Paths, func(path string) bool {
		return app.Bundle.Overlaps(path) || (IsFound(path) && !app.Process.ManagesCluster)
	})
}

// ListMissing returns the missing data of a project. members are the permanent servers, up or down; without any, nothing is known yet.
func (m DataMap) ListMissing(project string, members []string) (missing []MissingData) {
	for _, key := range slices.Sorted(maps.Keys(m[project])) {
		if len(members) > 0 && !slices.Contains(members, key) {
			node, isEmptied := strings.CutSuffix(key, emptiedSuffix)
			missing = append(missing, MissingData{Project: project, Node: node, IsEmptied: isEmptied, Paths: m[project][key]})
		}
	}
	return missing
}

// ListMissingData is ListMissing for all projects that have apps. A deleted project misses its files again if it is deployed again.
func (c *Cluster) ListMissingData(members []string) (missing []MissingData) {
	for _, project := range slices.Sorted(maps.Keys(c.Data)) {
		missing = append(missing, c.Data.ListMissing(project, members)...)
	}
	return slices.DeleteFunc(missing, func(lost MissingData) bool { return !c.UsesFolder(lost.Project) })
}

// UsesFolder reports whether an app has the shared folder of that name. It may differ from the name of the app's project.
func (c *Cluster) UsesFolder(name string) bool {
	for app := range c.Apps.Pointers() {
		if app.Bundle.Project == name {
			return true
		}
	}
	return false
}

// NeedsServer reports whether an app is tied to the server, or has files there.
func (c *Cluster) NeedsServer(node string) bool {
	for app := range c.Apps.Pointers() {
		if app.Placed[node] > 0 || slices.Contains(app.Placement.Nodes, node) || len(c.Data[app.Bundle.Project][node]) > 0 {
			return true
		}
	}
	return false
}

// HasOneServer reports whether the app is tied to the disk on which it runs.
func (a App) HasOneServer() bool {
	return a.Placement.Pinned || a.FollowsData() || len(a.Placement.Nodes) == 1
}

// FindAwaitedData returns the missing data without which an app must not start on a server, or the zero value.
func (c *Cluster) FindAwaitedData(app App, node string, members []string) MissingData {
	for _, lost := range c.Data.ListMissing(app.Bundle.Project, members) {
		isOwner := slices.ContainsFunc(lost.Paths, app.Bundle.Overlaps) || app.OwnsFoundData(c.Apps.All())
		isTiedHere := slices.Equal(app.Placement.Nodes, []string{node}) || (app.Placement.Pinned && app.Placed[node] > 0)
		hasMovedOn := lost.Node != node && (isTiedHere ||
			slices.ContainsFunc(c.Data[lost.Project][node], Bundle{SharedPaths: lost.Paths}.Overlaps))
		if app.HasOneServer() &&
			lost.Concerns(app) &&
			isOwner &&
			!hasMovedOn {
			return lost
		}
	}
	return MissingData{}
}
