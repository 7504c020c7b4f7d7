package control

import (
	"cmp"
	"context"
	"slices"

	"meshnode/node/api"
	"meshnode/node/cluster"
	"meshnode/node/cluster/deployment"
	"meshnode/node/text/foldername"
	"meshnode/store/fsm"
	"meshnode/store/spec"
)

// projects answers with all projects, and the places of their files.
func (c *apps) projects(ctx context.Context, _ api.Request, _ api.None) (api.Projects, error) {
	all := c.all.gather(ctx, api.DataScope())
	for _, l := range all {
		if l.Member.AppliedIndex > c.cluster.State().Index { // the last deploy may have gone through that server
			_ = c.cluster.CatchUp(ctx) // without a leader no deploy follows
			break
		}
	}
	state := c.cluster.State()
	out := c.listProjects(ctx, state)
	out.Data, out.Recording = api.CurrentData(state.Data, all, c.cluster.PermanentNames()), c.mayRecordProjects(all)
	for _, l := range all {
		out.Folders = append(out.Folders, l.Member.SharedFolders...)
	}
	for project := range out.Data {
		out.Folders = append(out.Folders, foldername.Of(project))
	}
	out.Folders = slices.Compact(slices.Sorted(slices.Values(out.Folders)))
	out.Projects = slices.DeleteFunc(out.Projects, func(p api.Project) bool {
		return len(p.Apps) == 0 && !slices.Contains(out.Folders, foldername.Of(p.Name))
	})
	return out, nil
}

func (c *apps) listProjects(ctx context.Context, state *spec.Cluster) api.Projects {
	ctx, cancel := context.WithTimeout(ctx, cluster.PeerTimeout) // for all bundles that only other servers have
	defer cancel()
	origins := make(map[string]string)
	return api.ListProjects(state, func(b spec.Bundle) string {
		if _, known := origins[b.Name]; !known && !b.IsZero() {
			origins[b.Name] = c.o.Workers.Files.RootOf(ctx, b).From
		}
		return origins[b.Name]
	})
}

// mayRecordProjects reports whether every server reads these records. No user asks for them, so a server that is down counts too: it
// would halt at the first one.
func (c base) mayRecordProjects(all map[string]api.LocalStatus) bool {
	if state := c.cluster.State(); len(state.Sources)+len(state.Data) > 0 {
		return true
	}
	names := c.cluster.PermanentNames()
	for _, m := range c.cluster.Others() {
		names = append(names, m.Name)
	}
	return !slices.ContainsFunc(names, func(name string) bool {
		return all[name].Server == nil || all[name].Server.Frames < fsm.VersionOfSources
	})
}

// ownerOf returns the project of a request.
func (c *apps) ownerOf(ctx context.Context, in api.DeployRequest, state *spec.Cluster, all map[string]api.LocalStatus) deployment.Owner {
	if in.Source != nil {
		return deployment.Owner{Project: in.Project, Origins: in.Source.Origins, Splits: in.Splits}
	}
	o := deployment.Owner{Project: guessProject(in, state, all)}
	if i := slices.IndexFunc(in.Apps, func(app spec.App) bool { return !app.Bundle.IsZero() }); i >= 0 {
		o.Origins = o.Origins.With(c.o.Workers.Files.RootOf(ctx, in.Apps[i].Bundle).From)
	}
	return o
}

// guessProject is for requests that name no source: they come from change, or from an older command.
func guessProject(in api.DeployRequest, state *spec.Cluster, all map[string]api.LocalStatus) (project string) {
	if in.Project == "" {
		return ""
	}
	for _, app := range in.Apps {
		project = cmp.Or(project, state.Apps.Named(app.Name).ProjectName())
	}
	for _, app := range in.Apps { // a deleted project finds its shared files again
		for _, l := range all {
			if slices.Contains(l.SharedFolders, app.Name) && len(state.AppsOf(app.Name)) == 0 {
				project = cmp.Or(project, app.Name)
			}
		}
	}
	return cmp.Or(project, in.Project)
}

// recordSource stores what a project is recognized by, if that has changed.
func (c base) recordSource(ctx context.Context, project string, source *spec.Source, all map[string]api.LocalStatus) error {
	if source == nil || project == "" || !c.mayRecordProjects(all) {
		return nil
	}
	if recorded, known := c.cluster.State().Sources[project]; known && recorded.Equal(*source) {
		return nil
	}
	_, err := c.cluster.Propose(ctx, fsm.Command{Identify: &fsm.Identify{Project: project, Source: *source}})
	return err
}

// keepSourceOf records the project of an app that is about to be deleted, if only its releases say where it comes from. Its shared files
// stay, and must find their project again.
func (c *apps) keepSourceOf(ctx context.Context, app spec.App) {
	if _, recorded := c.cluster.State().Sources[app.ProjectName()]; recorded || len(app.Bundle.SharedPaths) == 0 {
		return
	}
	source := spec.Source{Origins: spec.Origins{}.With(c.o.Workers.Files.RootOf(ctx, app.Bundle).From), Stage: app.Stage()}
	if len(c.cluster.State().AppsOf(app.ProjectName())) == 1 || app.Name == app.ProjectName() {
		_ = c.recordSource(ctx, app.ProjectName(), &source, c.all.gather(ctx, api.Brief())) // without it, the next deploy asks
	}
}
