package rollout

import (
	"maps"
	"slices"
	"strings"

	"meshnode/node/api"
	"meshnode/node/evidence"
	"meshnode/store/spec"
)

// checkSplit refuses to give an app's data to workers that cannot share it. An app that has run that way before may go on.
func (p Plan) checkSplit(old, app spec.App) error {
	if p.SplitData || p.LeaveFiles || !evidence.Applies(app) || app.Placement.IsSingle() {
		return nil
	}
	servers := slices.Sorted(maps.Keys(p.predictServers(app)))
	paths, holders := p.listDataAtStake(old, app)
	name := api.ShellQuote(app.Name)
	if len(servers) > 1 && len(holders) > 0 {
		return api.Errorf(api.CodeConflict, "keep it on that server: -on-node "+api.ShellQuote(holders[0])+
			"; or, if it no longer needs those files: -split-data",
			"nothing was changed: %s would run on %d servers, and only %s has its data (%s)", app.Name, len(servers),
			strings.Join(holders, ", "), spec.DescribePaths(paths))
	}
	exclusive := evidence.FindExclusiveData(old)
	hasSeveral := app.Workers != 1 || app.Placement.Total > 1 || len(servers) > 1
	if exclusive != "" && old.Placement.IsSingle() && hasSeveral && evidence.FindExclusiveData(app) != "" {
		return api.Errorf(api.CodeConflict, "see: meshnode describe "+name+"; if its processes can share that: -split-data",
			"nothing was changed: several workers of %s would overwrite each other's data (%s)", app.Name, exclusive)
	}
	return nil
}

// listDataAtStake returns the data of an app that has had one server, and the servers that hold it. A declared path counts only for a
// pinned app, because others keep logs and caches there.
func (p Plan) listDataAtStake(old, app spec.App) (paths, holders []string) {
	isOnlyApp := true
	for _, other := range p.listAppsAfter() {
		isOnlyApp = isOnlyApp && (other.Name == app.Name || other.Bundle.Project != app.Bundle.Project || !evidence.Applies(other))
	}
	hadOneServer := old.Placement.IsSingle() || len(old.Placement.Nodes) == 1
	switch {
	case old.Name == "" && (!isOnlyApp || app.StartsAlone() && app.Scaling().Chosen != ""): // the leader will look at its data
		return nil, nil
	case old.Name != "" && !hadOneServer:
		return nil, nil
	case old.Placement.Pinned || isOnlyApp || app.Web.IsSite():
		paths = p.current.Data.ListFound(app.Bundle.Project)
	}
	if old.Placement.Pinned {
		paths = append(paths, slices.DeleteFunc(slices.Clone(old.Bundle.SharedPaths), spec.IsEnvFile)...)
	}
	return paths, p.current.Data.ServersOf(spec.Bundle{Project: app.Bundle.Project, SharedPaths: paths})
}
