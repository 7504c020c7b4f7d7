package planning

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"meshnode/node/portable/api"
	"meshnode/store/spec"
)

// SelectDataUsers returns the apps that must be on one server with an app's data, and a bundle with all their shared paths.
func SelectDataUsers(app spec.App, project []spec.App, data spec.DataMap) (users []spec.App, b spec.Bundle) {
	b = app.Clone().Bundle
	if len(b.SharedPaths) == 0 {
		// An operator who names an app without paths of its own means the data of its whole project.
		for _, other := range project {
			b.SharedPaths = append(b.SharedPaths, other.Bundle.SharedPaths...)
		}
	}
	// Any app may have written what is undeclared.
	takesAll := len(data.ListFound(b.Project)) > 0 || len(b.SharedPaths) == 0
	// A user brings its other paths along, and those may have further users. So look again until no user is new.
	for {
		known := len(users)
		users = nil
		for _, other := range project {
			if !usesData(other, b, takesAll) {
				continue
			}
			users = append(users, other)
			paths := slices.Concat(b.SharedPaths, other.Bundle.SharedPaths)
			slices.Sort(paths)
			b.SharedPaths = slices.Compact(paths)
		}
		if len(users) <= known {
			return users, b
		}
	}
}

// usesData reports whether an app may write to the shared paths of b or, with takesAll, anywhere in its project.
func usesData(app spec.App, b spec.Bundle, takesAll bool) bool {
	if app.Bundle.Project != b.Project {
		return false
	}
	if takesAll && !app.Process.ManagesCluster {
		return true
	}
	return slices.ContainsFunc(app.Bundle.SharedPaths, b.Overlaps)
}

// PlaceWithData returns the app with one worker on a server, as overrides that outlast deploys. If its operator had already limited it to
// one server, it keeps its number of workers.
func PlaceWithData(app spec.App, node string) spec.App {
	app = app.Clone().WithOverride(spec.ServersOverride, true)
	rule := spec.Placement{Total: app.Placement.Total, Pinned: app.Placement.Pinned, Nodes: []string{node}}
	if len(app.Placement.Nodes) != 1 && !rule.IsSingle() {
		rule.Total = 1
		app = app.WithOverride(spec.TotalOverride, true)
	}
	if rule.IsMovableSingle() {
		rule.Pinned = true
		app = app.WithOverride(spec.PinnedOverride, true)
	}
	app.Placement = rule
	app.Order = app.Order.Lasting()
	return app
}

// RankHolders orders the servers with data by whose versions should be used. On a server that was added later, or to which the app went
// without its files, it began with an empty database. That may well be the largest and newest file, so age comes before size. But a copy
// that the app has done without for a day is outdated.
func RankHolders(app spec.App, sizes map[string]api.DataMoveResult, now time.Time) []string {
	const sameDeploySeconds = 10
	isLeft := func(node string) bool {
		hasNoWorker := app.Placement.Total > 0 && app.Placed[node] == 0
		isExcluded := len(app.Placement.Nodes) > 0 && !slices.Contains(app.Placement.Nodes, node)
		return hasNoWorker || isExcluded
	}
	nodes := slices.DeleteFunc(slices.Sorted(maps.Keys(sizes)), func(node string) bool { return sizes[node].Files == 0 })
	slices.SortStableFunc(nodes, func(a, b string) int { return cmp.Compare(sizes[a].Since, sizes[b].Since) })
	inUse := slices.DeleteFunc(slices.Clone(nodes), isLeft)
	inUseSince := sizes[cmp.Or(inUse...)].Since
	rank := func(node string) int {
		since := sizes[node].Since
		switch {
		case isLeft(node) && since < inUseSince && now.Sub(time.Unix(inUseSince, 0)) < 24*time.Hour:
			return 0
		case !isLeft(node) && since <= inUseSince+sameDeploySeconds:
			return 1
		}
		return 2
	}
	slices.SortStableFunc(nodes, func(a, b string) int {
		return cmp.Or(cmp.Compare(rank(a), rank(b)), cmp.Compare(sizes[b].Bytes, sizes[a].Bytes))
	})
	return nodes
}
