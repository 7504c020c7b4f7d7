package project

import (
	"maps"
	"slices"

	"meshnode/store/spec"
)

// ShareWithSteps gives each step (a run-once app) without shared paths the paths of the other apps, so that a migration changes their
// database. It returns the steps that need not be pinned to a server, because no app keeps these files on a single server.
func (p *Project) ShareWithSteps() (unpinned map[string]bool) {
	var paths []string
	for _, app := range p.Apps {
		paths = append(paths, app.Bundle.SharedPaths...)
	}
	slices.Sort(paths)
	unpinned = make(map[string]bool)
	for i := range p.Apps {
		step := &p.Apps[i]
		if !step.LooksLikeStep() {
			continue
		}
		inherits := len(step.Bundle.SharedPaths) == 0
		if inherits {
			step.Bundle.SharedPaths = slices.Compact(slices.Clone(paths))
		}
		owner := slices.IndexFunc(p.Apps, func(app spec.App) bool {
			return !app.LooksLikeStep() && app.Placement.IsSingle() && spec.HaveSharedPath(app, *step)
		})
		if unpinned[step.Name] = inherits && owner < 0; owner >= 0 && step.Placement.IsSingle() {
			p.placeWithOwner(step, p.Apps[owner])
		}
	}
	return unpinned
}

// placeWithOwner places a step on the server of the app whose files it changes, unless the step has an explicit placement. Placed holds an
// app's current workers by server. New apps have none; the leader puts them on one server if they share files.
func (p *Project) placeWithOwner(step *spec.App, owner spec.App) {
	rule, old := &step.Placement, p.Current[step.Name]
	if len(rule.Nodes)+len(rule.Tags) > 0 || rule.Zone != "" {
		return
	}
	rule.Nodes, rule.Zone, rule.Tags = owner.Placement.Nodes, owner.Placement.Zone, owner.Placement.Tags
	servers := slices.Collect(maps.Keys(p.Current[owner.Name].Placed))
	if dataNodes := p.Data.ServersOf(p.Current[owner.Name].Bundle); len(servers) == 0 && len(dataNodes) == 1 { // owner will be placed there
		servers = dataNodes
	}
	for _, node := range servers {
		elsewhere := len(old.Placed) > 0 && old.Placed[node] == 0
		if (elsewhere || slices.Equal(old.Placement.Nodes, []string{node})) &&
			(len(rule.Nodes) == 0 || slices.Contains(rule.Nodes, node)) {
			rule.Nodes = []string{node}
		}
	}
}
