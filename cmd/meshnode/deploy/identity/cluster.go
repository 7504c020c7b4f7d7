package identity

import (
	"cmp"
	"context"
	"path/filepath"
	"slices"
	"strings"

	"meshnode/cmd/meshnode/deploy/project"
	"meshnode/node/portable/api"
	"meshnode/node/portable/api/feature"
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

// FetchProjects returns the cluster's projects. It refuses a server that is too old, which would misread a deploy.
func FetchProjects(ctx context.Context, client *api.Client) (api.Projects, error) {
	all, err := api.Ask(ctx, client, api.OpProjects, api.None{})
	isTooOld := err == nil && all.Level < feature.Oldest
	if api.CodeOf(err) != api.CodeNotFound && !isTooOld {
		return all, err
	}

	refusal := client.CheckClusterVersion(ctx)
	if api.CodeOf(refusal) == api.CodeOutdated { // a limited certificate may not ask all that it takes
		return all, refusal
	}
	return all, err
}

func fetchAllApps(ctx context.Context, client *api.Client) (api.Apps, error) {
	status, err := api.Ask(ctx, client, api.OpStatus, api.None{})
	if err != nil {
		return nil, err
	}
	var names []string
	for _, a := range status.Apps {
		names = append(names, a.App)
	}
	return client.Apps(ctx, names)
}

// Query describes a folder that has no app file.
type Query struct {
	Dir     string
	Name    string   // that its app would get; may be empty
	Script  string   // empty for any
	Project string   // of -project; empty for any
	Hosts   []string // of -host
}

// FindDeployedApps returns the names that the folder's app may have. They only name a Claim; Identify decides whether it holds.
func FindDeployedApps(ctx context.Context, client *api.Client, q Query) (names []string, err error) {
	apps, err := fetchAllApps(ctx, client)
	if err != nil || len(apps) == 0 {
		return nil, err
	}
	if apps[q.Name].Name != "" && q.Project == "" {
		return []string{q.Name}, nil
	}
	all, err := FetchProjects(ctx, client)
	origin := project.Origin(q.Dir)
	isScript := func(word string) bool { return q.Script == "" || strings.HasSuffix(word, "/"+filepath.Clean(q.Script)) }
	var byHost, byFolder []string // clones of one repository may be several projects
	folder := ReadSource(q.Dir, "", "").Origins.Folders()
	for _, p := range all.Projects {
		for _, a := range p.Apps {
			app := apps[a.Name]
			isKnown := a.From == origin || (p.Recorded && slices.Contains(p.Source.Origins, origin))
			if !isKnown || cmp.Or(q.Project, p.Name) != p.Name {
				continue
			}
			if app.Bundle.IsZero() || app.IsStaged() || !slices.ContainsFunc(app.Command, isScript) {
				continue
			}
			name := spec.ShortName(p.Name, a.Name)
			names = append(names, name)
			if a.SharesAddress(api.Outline{Sites: q.Hosts}) {
				byHost = append(byHost, name)
			}
			if folder.Overlaps(p.Source.Origins) {
				byFolder = append(byFolder, name)
			}
		}
	}
	for _, closer := range [][]string{byHost, byFolder} {
		if len(closer) > 0 {
			return closer, err
		}
	}
	return names, err
}
