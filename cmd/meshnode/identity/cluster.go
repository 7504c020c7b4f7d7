package identity

import (
	"context"
	"maps"
	"path/filepath"
	"slices"

	"meshnode/cmd/meshnode/project"
	"meshnode/node/api"
	"meshnode/store/spec"
)

// ReadSource returns what a folder is recognized by. file is as in spec.Source.
func ReadSource(dir, file, stage string) spec.Source {
	m, _ := project.ReadManifest(dir) // it need not be a project of Node.js
	if real, err := filepath.EvalSymlinks(dir); err == nil {
		dir = real
	}
	return spec.Source{Origins: spec.Origins{}.With(project.Origin(dir), dir), Package: m.Name, File: file, Stage: stage}
}

// AskProjects returns the cluster's projects. current is false if the server is too old to list them. Then they are put together from its
// apps, with the origins of only those projects that have one of the names.
func AskProjects(ctx context.Context, client *api.Client, names []string) (all api.Projects, current bool, err error) {
	if all, err = api.Ask(ctx, client, api.OpProjects, api.None{}); !api.IsUnknownRoute(err) {
		return all, true, err
	}
	status, err := api.Ask(ctx, client, api.OpStatus, api.None{})
	if err != nil {
		return all, false, err
	}
	var concerned, members []string
	for _, a := range status.Apps {
		if slices.ContainsFunc(names, func(name string) bool { return spec.AnswersTo(a.Project, a.App, name) }) {
			concerned = append(concerned, a.Project)
		}
		members = append(members, a.App)
	}
	apps, err := client.Apps(ctx, members)
	origins := make(map[string]string)
	for _, name := range slices.Sorted(maps.Keys(apps)) {
		app := apps[name]
		if _, known := origins[app.Bundle.Name]; err == nil && !known && !app.Bundle.IsZero() &&
			(slices.Contains(concerned, app.ProjectName()) || slices.Contains(names, name)) {
			var d api.Description
			d, err = api.Ask(ctx, client, api.OpDescribe, api.None{}, name)
			origins[app.Bundle.Name] = d.From
		}
	}
	all = api.ListProjects(&spec.Cluster{Apps: spec.NewApps(apps)}, func(b spec.Bundle) string { return origins[b.Name] })
	for _, m := range status.Members {
		all.Folders = append(all.Folders, m.SharedFolders...)
	}
	return all, false, err
}
