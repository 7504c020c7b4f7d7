package planning

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"meshnode/node/portable/api"
	"meshnode/node/portable/evidence"
	"meshnode/store/spec"
)

// checkSplit refuses to give an app's data to workers that cannot share it. An app that has run that way before may go on.
func (p Plan) checkSplit(old, app spec.App) error {
	isAllowed := p.SplitData || p.LeaveFiles
	if isAllowed || !evidence.Applies(app) || app.Placement.IsSingle() {
		return nil
	}
	servers := slices.Sorted(maps.Keys(p.predictServers(app)))
	data, holders := p.findDataAtStake(old, app)
	lacksData := func(node string) bool { return !slices.Contains(holders, node) }
	if len(servers) > 1 && len(holders) > 0 && slices.ContainsFunc(servers, lacksData) {
		return api.Errorf(api.CodeConflict, "keep it on that server: -on-node "+api.ShellQuote(holders[0])+
			"; or, if it no longer needs those files: -split-data",
			"nothing was changed: %s would run on %d servers, and only %s has its data (%s)", app.Name, len(servers),
			strings.Join(holders, ", "), data)
	}
	exclusive := evidence.FindExclusiveData(app, data)
	hasSeveral := app.Workers != 1 || app.Placement.Total > 1 || len(servers) > 1
	if exclusive != "" && old.Placement.IsSingle() && hasSeveral {
		return api.Errorf(api.CodeConflict,
			"see: meshnode describe "+api.ShellQuote(app.Name)+"; if its processes can share that: -split-data",
			"nothing was changed: several workers of %s would overwrite each other's data (%s)", app.Name, exclusive)
	}
	return nil
}

// findDataAtStake names the data of an app that has had one server, and the servers that hold it. Declared paths count only with a further
// sign, because apps also keep logs and caches there.
func (p Plan) findDataAtStake(old, app spec.App) (data string, holders []string) {
	isOnlyApp := p.isOnlyApp(app)
	hadOneServer := old.Placement.IsSingle() || len(old.Placement.Nodes) == 1
	leaderDecides := app.StartsAlone() && app.Scaling.Chosen != "" // it will look at the data
	isPinnedWriter := old.Placement.Pinned && evidence.MayWriteFiles(old)
	var paths []string
	switch {
	case old.Name == "" && (!isOnlyApp || leaderDecides):
		return "", nil
	case old.Name != "" && !hadOneServer:
		return "", nil
	case isOnlyApp || app.Web.IsSite() || isPinnedWriter:
		paths = p.current.Data.ListFound(app.Bundle.Project)
	}
	if old.Placement.Pinned || evidence.MayWriteFiles(old) {
		paths = append(paths, slices.DeleteFunc(slices.Clone(old.Bundle.SharedPaths), spec.IsEnvFile)...)
	}
	findHolders := func(paths ...string) []string {
		return p.current.Data.ServersOf(spec.Bundle{Project: app.Bundle.Project, SharedPaths: paths})
	}
	paths = slices.DeleteFunc(paths, func(path string) bool { return len(findHolders(path)) == 0 })
	holders = findHolders(paths...)
	if len(holders) > 0 {
		return spec.DescribePaths(paths), holders
	}
	open := evidence.FindSeenDatabase(old) // it may lie outside the folders that servers scan
	wasFreeToMove := old.Placement.IsSingle() && !old.Placement.Pinned
	if open == "" || wasFreeToMove {
		return "", nil
	}
	return open, slices.Compact(slices.Concat(slices.Sorted(maps.Keys(old.Placed)), old.Placement.Nodes))
}

// isOnlyApp reports whether no other app of the project keeps running, and so could have written its data.
func (p Plan) isOnlyApp(app spec.App) bool {
	for _, other := range p.listAppsAfter() {
		if other.Name != app.Name && other.Bundle.Project == app.Bundle.Project && evidence.Applies(other) {
			return false
		}
	}
	return !slices.ContainsFunc(p.current.Projects, func(project api.Project) bool {
		return project.Name == cmp.Or(app.Project, p.Project) && slices.ContainsFunc(project.Apps, func(other api.Outline) bool {
			return other.Name != app.Name && other.Kind == ""
		})
	})
}
