package control

import (
	"context"
	"fmt"
	"slices"

	"meshnode/node/cluster"
	"meshnode/node/portable/api"
	"meshnode/node/workers/appdata"
	"meshnode/store/fsm"
	"meshnode/store/spec"
)

func setDataPaths(ctx context.Context, view *cluster.View, project, key string, paths []string) error {
	paths = slices.Compact(slices.Sorted(slices.Values(paths)))
	paths = paths[:min(len(paths), spec.MaxShared)]
	_, err := view.Propose(ctx, fsm.Command{Hold: &fsm.SetDataPaths{Project: project, Node: key, Paths: paths}})
	return err
}

// recordVanished moves the files that this server has lost to a record of their own.
func (c *appController) recordVanished(ctx context.Context) {
	for project, servers := range c.cluster.State().Data {
		lost := c.workers.Data.FindVanished(project)
		if len(lost.Paths) == 0 || c.cluster.CatchUp(ctx) != nil ||
			!slices.Equal(servers[lost.Node], c.cluster.State().Data[project][lost.Node]) {
			continue
		}
		err := setDataPaths(ctx, c.cluster, project, lost.Key(), slices.Concat(servers[lost.Key()], lost.Paths))
		if err == nil {
			rest := slices.DeleteFunc(slices.Clone(servers[lost.Node]), func(path string) bool {
				return slices.Contains(lost.Paths, path)
			})
			err = setDataPaths(ctx, c.cluster, project, lost.Node, rest)
		}
		if err != nil {
			c.log.Debug("cannot record yet that this server has lost files", "err", err)
		}
	}
}

// handleForgetData takes paths out of a record of missing data, because they are restored or given up.
func (c *recoveryController) handleForgetData(ctx context.Context, _ api.Request, in spec.MissingData) (api.None, error) {
	api.Note(ctx, "project", in.Project)
	api.Note(ctx, "node", in.Node)
	for _, lost := range c.cluster.State().Data.ListMissing(in.Project, c.cluster.PermanentNames()) {
		if lost.Key() == in.Key() {
			isResolved := func(path string) bool { return slices.Contains(in.Paths, path) }
			rest := slices.DeleteFunc(appdata.SelectValuable(lost.Paths), isResolved)
			return api.None{}, setDataPaths(ctx, c.cluster, in.Project, in.Key(), rest)
		}
	}
	return api.None{}, nil
}

// describeMissingData lists what a snapshot lacks: lost files, and with shared paths also those of servers that gossip has forgotten.
func (c *recoveryController) describeMissingData(withShared bool) (missing []string) {
	members := c.cluster.PermanentNames()
	for _, lost := range c.cluster.State().ListMissingData(members) {
		missing = append(missing, fmt.Sprintf("data of %s: %s; see: meshnode help data", lost.Project, lost))
	}
	for _, node := range members {
		if withShared && c.cluster.Members()[node].ID == "" {
			missing = append(missing, fmt.Sprintf("the shared paths of %s: it is down", node))
		}
	}
	return missing
}
