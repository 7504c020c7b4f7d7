package cli

import (
	"bytes"
	"cmp"
	"context"
	"io"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"meshnode/cmd/meshnode/identity"
	"meshnode/cmd/meshnode/project"
	"meshnode/node/api"
	"meshnode/node/appfile"
	"meshnode/store/spec"
)

// folderProject records which project in the cluster a local folder belongs to.
type folderProject struct {
	identity.Decision
	original      identity.Decision // for a stage (a copy of a project): the project it copies
	cluster       api.Projects      // all projects in the cluster
	tracksSources bool              // the server is new enough to track project sources and renamed apps
}

// folderApps holds a folder's apps under their local names, which may differ from their names in the cluster.
type folderApps struct {
	source   spec.Source
	apps     []spec.App
	allNames []string // including apps that -only excludes
	name     string   // project name; empty if not specified
	byFlag   bool     // name comes from -project
}

func identifyProject(ctx context.Context, client *api.Client, f folderApps) (id folderProject, err error) {
	plain, staged := f.newClaim(""), f.newClaim(f.source.Stage)
	if id.cluster, id.tracksSources, err = identity.FetchProjects(ctx, client, slices.Concat(plain.AllNames, staged.AllNames)); err != nil {
		return id, err
	}
	if f.source.Stage != "" {
		if id.original, err = identity.Identify(plain, id.cluster); err == nil && !id.original.IsNew {
			staged.Original = id.original.Project
		}
	}
	id.Decision, err = identity.Identify(staged, id.cluster)
	return id, err
}

// newClaim describes the folder, as deployed to stage ("" for none), for matching against the cluster's projects.
func (f folderApps) newClaim(stage string) identity.Claim {
	c := identity.Claim{ByFlag: f.byFlag, Source: f.source}
	if f.name != "" {
		c.Name = appfile.StagedName(f.name, stage)
	}
	c.Source.Stage, c.Source.MainApp = stage, appfile.StagedName(project.MainApp(f.apps), stage)
	for _, app := range f.apps {
		if stage != "" && !slices.Contains(app.Overrides(), spec.HostsOverride) {
			app, _ = appfile.CopyForStage(app, spec.App{}, stage) // the deploy reports this error later
		}
		app.Name = appfile.StagedName(app.Name, stage)
		c.Apps = append(c.Apps, api.OutlineOf(app))
	}
	for _, name := range f.allNames {
		c.AllNames = append(c.AllNames, appfile.StagedName(name, stage))
	}
	return c
}

// describeFile describes the app file that f loaded last, from folder dir. A default file name, or "-" for stdin, is recorded as "".
func (f *fileFlags) describeFile(dir, file string, apps []spec.App) folderApps {
	name := filepath.Base(file)
	if slices.Contains(appfile.Names(), strings.ToLower(name)) || file == "-" {
		name = ""
	}
	return folderApps{source: identity.ReadSource(dir, name, f.cluster.Stage), apps: apps, allNames: f.header.Names, name: f.header.Project}
}

// loadAsProject loads the app file and identifies its project. Loading uses settings that the cluster stores per app, such as -env, so the
// file is loaded again if the apps have other names in the cluster. Only the last load prints warnings.
func (f *deployFlags) loadAsProject(ctx context.Context, c *console, client *api.Client, in input) (apps []spec.App, loadErr, err error) {
	var stdin, warnings bytes.Buffer
	first := *c
	first.errs, first.in = &warnings, io.TeeReader(c.in, &stdin)
	f.file.aliases = nil
	if apps, loadErr = f.load(ctx, &first, client, in); loadErr == nil {
		folder := f.file.describeFile(filepath.Dir(c.path(in.args[0])), in.args[0], slices.Clone(apps))
		f.app.ChooseSite(apps, len(folder.allNames))
		for i, app := range apps {
			if withFlags, err := f.app.ApplyOverrides(app, c.environ, true); err == nil {
				folder.apps[i] = withFlags
			}
		}
		f.id, err = identifyProject(ctx, client, f.withProjectFlag(folder))
	}
	aliases := make(map[string]string)
	for name, inCluster := range f.id.Names {
		aliases[cmp.Or(f.id.Renamed[inCluster], inCluster)] = name
	}
	if loadErr != nil || err != nil || !slices.ContainsFunc(slices.Collect(maps.Keys(aliases)),
		func(n string) bool { return aliases[n] != n }) {
		_, _ = warnings.WriteTo(c.errs) // a failed write to stderr is ignored
		return apps, loadErr, err
	}
	second := *c
	second.in, f.file.aliases = &stdin, aliases
	apps, loadErr = f.load(ctx, &second, client, in)
	return apps, loadErr, nil
}

// identifyScript identifies the project of a folder without an app file. A name clash is an error unless -project is given.
func (f *deployFlags) identifyScript(ctx context.Context, c *console, client *api.Client, name string) (err error) {
	source := identity.ReadSource(c.dir, spec.NoFile, f.file.cluster.Stage)
	names := []string{name}
	for _, suffix := range listProcessSuffixes(c.dir) { // a failed first deploy may have created only a Procfile's other apps
		names = append(names, name+suffix)
	}
	f.id, err = identifyProject(ctx, client, f.withProjectFlag(folderApps{source: source, apps: []spec.App{{Name: name}}, allNames: names}))
	name = appfile.StagedName(name, source.Stage)
	if err != nil || f.project != "" || !f.id.IsNew || f.id.NameOf(name) == name {
		return err
	}
	for _, p := range f.id.cluster.Projects {
		if slices.ContainsFunc(p.Apps, func(a api.Outline) bool { return a.Name == name }) {
			return api.Errorf(api.CodeConflict, "to have both, give this one another -name, or a -project of its own; to replace the "+
				"other one: "+
				"-project "+api.ShellQuote(p.Name), "there is an app %s already, from %s, and this one comes from %s", name,
				p.Source.Origins.Latest(),
				source.Origins.Latest())
		}
	}
	return nil
}

func (f *deployFlags) withProjectFlag(folder folderApps) folderApps {
	if f.project != "" {
		folder.name, folder.byFlag = f.project, true
	}
	return folder
}

func (f *deployFlags) useClusterNames(apps []spec.App) {
	keys := make(map[string][]string)
	for i, app := range apps {
		apps[i].Name = f.id.NameOf(app.Name)
		keys[apps[i].Name] = f.file.keys[app.Name]
	}
	f.file.keys = keys
}

func (id folderProject) originalAppName(app, stage string) string {
	return id.original.NameOf(strings.TrimSuffix(spec.ShortName(id.Project, app), "-"+stage))
}

func (id folderProject) reportNames(c *console, apps []spec.App, deployed api.Apps) {
	for _, note := range id.Notes {
		c.say("%s", note)
	}
	for _, app := range apps {
		if previous := id.Renamed[app.Name]; previous != "" {
			c.say("%s replaces %s, and gets its secrets and shared paths", app.Name, previous)
		} else if short := spec.ShortName(id.Project, app.Name); short != app.Name && deployed[app.Name].Name == "" {
			c.say("%s of the project %s is called %s, because there is another %[1]s", short, id.Project, app.Name)
		}
	}
	if isNamed := slices.Contains(spec.NamesOf(apps), id.Project); id.IsNew && !isNamed {
		c.say("%s is a new project", id.Project)
	} else if !isNamed {
		c.say("this is the project %s", id.Project)
	}
}

// resolveFile returns selectors for an app file's apps, as "project/app" where ambiguous. InPlace apps were started without a deploy.
func (f *fileFlags) resolveFile(ctx context.Context, c *console, client *api.Client, file string) ([]string, error) {
	namesOnly := *f
	namesOnly.names = true
	apps, err := namesOnly.load(ctx, c, file)
	if err != nil {
		return nil, err
	}
	folder := namesOnly.describeFile(filepath.Dir(c.path(file)), file, apps)
	all, _, err := identity.FetchProjects(ctx, client, folder.allNames)
	if err != nil {
		return nil, err
	}
	all.Folders = nil // only relevant when creating a project
	id, err := identity.Identify(folder.newClaim(""), all)
	if err != nil {
		return nil, api.Errorf(api.CodeConflict, "name the apps instead; see: meshnode status", "it is not certain which project %s is",
			file)
	}
	selectors := spec.NamesOf(apps)
	for i, name := range selectors {
		runsInPlace := id.IsNew && slices.ContainsFunc(all.InPlace, func(a api.Outline) bool { return a.Name == name })
		if !runsInPlace && slices.ContainsFunc(all.Projects, func(p api.Project) bool {
			return slices.ContainsFunc(p.Apps, func(a api.Outline) bool { return spec.MatchesName(p.Name, a.Name, name) })
		}) {
			selectors[i] = id.NameOf(name)
			if p, _ := all.Find(id.Project); selectors[i] == name ||
				slices.ContainsFunc(p.Apps, func(a api.Outline) bool { return a.Name == name }) {
				selectors[i] = spec.QualifiedName(id.Project, spec.ShortName(id.Project, name))
			}
		}
	}
	return selectors, nil
}

// findSuccessor returns the running app in the same project that took over a stopped app's host or port, or "".
func findSuccessor(app spec.App, all api.Apps) string {
	if !app.Stopped || app.ProjectName() == "" {
		return ""
	}
	for _, other := range all {
		isFromOtherDeploy := other.ProjectName() == app.ProjectName() && other.Bundle.Name != app.Bundle.Name
		if isFromOtherDeploy && !other.Stopped && identity.ShareAddress(api.OutlineOf(app), api.OutlineOf(other)) {
			return other.Name
		}
	}
	return ""
}

// warnOfSharedHosts warns if another project serves a deployed host. That is allowed, so that one copy of an app can replace another.
func (id folderProject) warnOfSharedHosts(c *console, apps []spec.App) {
	for _, app := range apps {
		own := api.OutlineOf(app)
		for _, p := range id.cluster.Projects {
			for _, other := range p.Apps {
				if p.Name != id.Project && other.Name != app.Name && !other.Stopped && len(own.Sites) > 0 &&
					identity.ShareAddress(own, other) {
					c.say("warning: %s has the same host and may keep its requests; to hand them to %s: meshnode stop %s",
						other.Name, app.Name,
						quoteFullName(p.Name, other.Name))
				}
			}
		}
	}
}

// quoteFullName returns "project/app" for use in a suggested command, since another project may have an app of the same name.
func quoteFullName(project, app string) string {
	return api.ShellQuote(spec.QualifiedName(project, spec.ShortName(project, app)))
}
