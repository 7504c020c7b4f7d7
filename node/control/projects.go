package control

import (
	"cmp"
	"context"
	"slices"

	"meshnode/node/cluster/deployment"
	"meshnode/node/databases"
	"meshnode/node/portable/api"
	"meshnode/node/portable/text/foldername"
	"meshnode/store/fsm"
	"meshnode/store/spec"
)

// handleProjects lists all projects and the locations of their shared files (data that outlasts releases).
func (c *appController) handleProjects(ctx context.Context, _ api.Request, _ api.None) (api.Projects, error) {
	reports := c.view.gather(ctx, api.DataScope())
	for _, report := range reports {
		if report.Member.AppliedIndex > c.cluster.State().Index { // the last deploy may have gone through that server
			_ = c.cluster.CatchUp(ctx) // safe to ignore: without a leader, a deploy fails anyway
			break
		}
	}
	state := c.cluster.State()
	out := c.listProjects(ctx, state)
	out.Data, out.Level = api.CurrentData(state.Data, reports, c.cluster.PermanentNames()), c.cluster.Level()
	out.Missing = state.ListMissingData(c.cluster.PermanentNames())
	for _, report := range reports {
		out.Folders = append(out.Folders, report.Member.SharedFolders...)
	}
	for project := range out.Data {
		out.Folders = append(out.Folders, foldername.Of(project))
	}
	out.Folders = slices.Compact(slices.Sorted(slices.Values(out.Folders)))
	for i, p := range out.Projects {
		out.Projects[i].Databases = state.ListEngines(p.Name)
		out.Projects[i].UnusedDatabases = databases.ListUnused(state, c.keys, p.Name)
		for j, app := range p.Apps {
			p.Apps[j].HasState = app.HasState || len(out.Projects[i].Databases) > 0
		}
	}
	out.Projects = slices.DeleteFunc(out.Projects, func(p api.Project) bool {
		return len(p.Apps)+len(p.Databases) == 0 && !slices.Contains(out.Folders, foldername.Of(p.Name))
	})
	return out, nil
}

// listProjects reads each project's origin (repository or folder) from the root, or metadata, of its packed release files.
func (c *appController) listProjects(ctx context.Context, state *spec.Cluster) api.Projects {
	ctx, cancel := context.WithTimeout(ctx, c.cluster.PeerTimeout()) // total for all lookups on peers
	defer cancel()
	origins := make(map[string]string)
	return api.ListProjects(state, func(b spec.Bundle) string {
		if _, known := origins[b.Name]; !known && !b.IsZero() {
			origins[b.Name] = c.workers.Files.FetchRoot(ctx, b).From
		}
		return origins[b.Name]
	})
}

func (c *appController) resolveProject(ctx context.Context, in api.DeployRequest, state *spec.Cluster,
	reports map[string]api.LocalStatus) deployment.Owner {
	if in.Source != nil {
		return deployment.Owner{Project: in.Project, Origins: in.Source.Origins}
	}
	o := deployment.Owner{Project: guessProject(in, state, reports)}
	if i := slices.IndexFunc(in.Apps, func(app spec.App) bool { return !app.Bundle.IsZero() }); i >= 0 {
		o.Origins = o.Origins.With(c.workers.Files.FetchRoot(ctx, in.Apps[i].Bundle).From)
	}
	return o
}

// confineToPreview changes nothing unless the project is a preview. That has no origins, because a pull request may come from any fork.
func (c *appController) confineToPreview(ctx context.Context, owner deployment.Owner, in *api.DeployRequest) (deployment.Owner, error) {
	id, err := c.previews.ConfineDeploy(ctx, owner.Project, in)
	if err != nil || id == "" {
		return owner, err
	}
	return deployment.Owner{Project: owner.Project, Folder: id}, nil
}

// guessProject handles requests without a source, which come from "meshnode change".
func guessProject(in api.DeployRequest, state *spec.Cluster, reports map[string]api.LocalStatus) (project string) {
	if in.Project == "" {
		return ""
	}
	for _, app := range in.Apps {
		project = cmp.Or(project, state.Apps.Get(app.Name).ProjectName())
	}
	for _, app := range in.Apps { // reconnect a deleted project with its shared files
		for _, report := range reports {
			if slices.Contains(report.SharedFolders, app.Name) && len(state.AppsOf(app.Name)) == 0 {
				project = cmp.Or(project, app.Name)
			}
		}
	}
	return cmp.Or(project, in.Project)
}

// recordSource stores a project's source (the repository or folder that identifies it), if the source has changed.
func (c *appController) recordSource(ctx context.Context, project string, source *spec.Source) error {
	if source == nil || project == "" || c.cluster.State().HasPreview(project) { // a source would outlast the preview
		return nil
	}
	if recorded, known := c.cluster.State().Sources[project]; known && recorded.Equal(*source) {
		return nil
	}
	_, err := c.cluster.Propose(ctx, fsm.Command{Identify: &fsm.SetSource{Project: project, Source: *source}})
	return err
}

// preserveSource records the source of an app before its deletion, so that a later deploy can match the remaining shared files to it.
func (c *appController) preserveSource(ctx context.Context, app spec.App) {
	if _, recorded := c.cluster.State().Sources[app.ProjectName()]; recorded ||
		len(app.WithFoundData(c.cluster.State().Data).Bundle.SharedPaths) == 0 {
		return
	}
	source := spec.Source{Origins: spec.Origins{}.With(c.workers.Files.FetchRoot(ctx, app.Bundle).From), Stage: app.Stage}
	if len(c.cluster.State().AppsOf(app.ProjectName())) == 1 || app.Name == app.ProjectName() {
		_ = c.recordSource(ctx, app.ProjectName(), &source) // on failure, the next deploy prompts
	}
}
