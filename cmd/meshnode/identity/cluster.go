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

// ReadSource collects the facts that identify the project in dir. file is its app file's name; stage names a copy, such as staging.
func ReadSource(dir, file, stage string) spec.Source {
	m, _ := project.ReadManifest(dir) // package.json is optional
	if real, err := filepath.EvalSymlinks(dir); err == nil {
		dir = real
	}
	return spec.Source{Origins: spec.Origins{}.With(project.Origin(dir), dir), Package: m.Name, File: file, Stage: stage}
}

// FetchProjects returns the cluster's projects. If the server is too old to list them, supported is false and the list is rebuilt from the
// apps; origins are then fetched only for projects that match one of names.
func FetchProjects(ctx context.Context, client *api.Client, names []string) (all api.Projects, supported bool, err error) {
	if all, err = api.Ask(ctx, client, api.OpProjects, api.None{}); !api.IsUnknownRoute(err) {
		return all, true, err
	}
	status, err := api.Ask(ctx, client, api.OpStatus, api.None{})
	if err != nil {
		return all, false, err
	}
	var matching, appNames []string
	for _, a := range status.Apps {
		if slices.ContainsFunc(names, func(name string) bool { return spec.MatchesName(a.Project, a.App, name) }) {
			matching = append(matching, a.Project)
		}
		appNames = append(appNames, a.App)
	}
	apps, err := client.Apps(ctx, appNames)
	originByBundle := make(map[string]string)
	for _, name := range slices.Sorted(maps.Keys(apps)) {
		app := apps[name]
		if _, known := originByBundle[app.Bundle.Name]; err == nil && !known && !app.Bundle.IsZero() &&
			(slices.Contains(matching, app.ProjectName()) || slices.Contains(names, name)) {
			var d api.Description
			d, err = api.Ask(ctx, client, api.OpDescribe, api.None{}, name)
			originByBundle[app.Bundle.Name] = d.From
		}
	}
	all = api.ListProjects(&spec.Cluster{Apps: spec.NewApps(apps)}, func(b spec.Bundle) string { return originByBundle[b.Name] })
	for _, m := range status.Members {
		all.Folders = append(all.Folders, m.SharedFolders...)
	}
	return all, false, err
}
