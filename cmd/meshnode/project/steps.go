package project

import (
	"maps"
	"slices"

	"meshnode/store/spec"
)

// ShareWithSteps gives a step without shared paths those of the other apps: a migration must change the database that they use.
// It returns the steps that need no pin, because no app keeps these files on one server.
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
			return !app.LooksLikeStep() && app.Placement.Single() && spec.HaveSharedPath(app, *step)
		})
		if unpinned[step.Name] = inherits && owner < 0; owner >= 0 && step.Placement.Single() {
			p.followOwner(step, p.Apps[owner])
		}
	}
	return unpinned
}

// followOwner sends a step to the server of the app whose files it changes, unless the file says where it runs. The leader puts new apps
// with common files on one server by itself.
func (p *Project) followOwner(step *spec.App, owner spec.App) {
	rule, old := &step.Placement, p.Have[step.Name]
	if len(rule.Nodes)+len(rule.Tags) > 0 || rule.Zone != "" {
		return
	}
	rule.Nodes, rule.Zone, rule.Tags = owner.Placement.Nodes, owner.Placement.Zone, owner.Placement.Tags
	servers := slices.Collect(maps.Keys(p.Have[owner.Name].Placed))
	if homes := p.Data.ServersOf(p.Have[owner.Name].Bundle); len(servers) == 0 && len(homes) == 1 { // the owner is about to go there
		servers = homes
	}
	for _, node := range servers {
		elsewhere := len(old.Placed) > 0 && old.Placed[node] == 0
		if (elsewhere || slices.Equal(old.Placement.Nodes, []string{node})) && (len(rule.Nodes) == 0 || slices.Contains(rule.Nodes, node)) {
			rule.Nodes = []string{node}
		}
	}
}
