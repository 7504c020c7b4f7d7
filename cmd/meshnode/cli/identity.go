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

// folderProject is the project that a command is about.
type folderProject struct {
	identity.Decision
	original identity.Decision // for a stage: the project of which it is the copy
	cluster  api.Projects
	current  bool // the server knows sources and renamed apps
}

// folderApps are the apps of a folder, by their names there.
type folderApps struct {
	source   spec.Source
	apps     []spec.App
	allNames []string // also of those that -only leaves out
	name     string   // of the project, if it is given
	byFlag   bool
}

// identify asks which project a folder is.
func identify(ctx context.Context, client *api.Client, f folderApps) (id folderProject, err error) {
	plain, staged := f.claim(""), f.claim(f.source.Stage)
	if id.cluster, id.current, err = identity.AskProjects(ctx, client, slices.Concat(plain.AllNames, staged.AllNames)); err != nil {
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

// claim is what the folder says of itself in a stage.
func (f folderApps) claim(stage string) identity.Claim {
	c := identity.Claim{ByFlag: f.byFlag, Source: f.source}
	if f.name != "" {
		c.Name = appfile.StagedName(f.name, stage)
	}
	c.Source.Stage, c.Source.MainApp = stage, appfile.StagedName(project.MainApp(f.apps), stage)
	for _, app := range f.apps {
		if stage != "" && !slices.Contains(app.Overrides(), spec.HostsOverride) {
			app, _ = appfile.Staged(app, spec.App{}, stage) // the deploy reports that error
		}
		app.Name = appfile.StagedName(app.Name, stage)
		c.Apps = append(c.Apps, api.OutlineOf(app))
	}
	for _, name := range f.allNames {
		c.AllNames = append(c.AllNames, appfile.StagedName(name, stage))
	}
	return c
}

// describeFile returns the apps of the file that f has read last. dir is the folder of that file.
func (f *fileFlags) describeFile(dir, file string, apps []spec.App) folderApps {
	name := filepath.Base(file)
	if slices.Contains(appfile.Names(), strings.ToLower(name)) || file == "-" {
		name = ""
	}
	return folderApps{source: identity.ReadSource(dir, name, f.cluster.Stage), apps: apps, allNames: f.header.Names, name: f.header.Project}
}

// loadAsProject reads the app file, and decides which project it is. A file is read with what the cluster remembers of its apps, such as
// their -env. So it is read a second time if those have other names there, and only the last reading prints its warnings.
func (f *deployFlags) loadAsProject(ctx context.Context, c *console, client *api.Client, in input) (apps []spec.App, unread, err error) {
	var stdin, said bytes.Buffer
	first := *c
	first.errs, first.in = &said, io.TeeReader(c.in, &stdin)
	f.file.aliases = nil
	if apps, unread = f.load(ctx, &first, client, in); unread == nil {
		folder := f.file.describeFile(filepath.Dir(c.path(in.args[0])), in.args[0], slices.Clone(apps))
		f.app.ChooseSite(apps, len(folder.allNames))
		for i, app := range apps {
			if withFlags, err := f.app.Override(app, c.environ, true); err == nil {
				folder.apps[i] = withFlags
			}
		}
		f.id, err = identify(ctx, client, f.withProjectFlag(folder))
	}
	aliases := make(map[string]string)
	for name, inCluster := range f.id.Names {
		aliases[cmp.Or(f.id.Renamed[inCluster], inCluster)] = name
	}
	if unread != nil || err != nil || !slices.ContainsFunc(slices.Collect(maps.Keys(aliases)),
		func(n string) bool { return aliases[n] != n }) {
		_, _ = said.WriteTo(c.errs) // as with say
		return apps, unread, err
	}
	again := *c
	again.in, f.file.aliases = &stdin, aliases
	apps, unread = f.load(ctx, &again, client, in)
	return apps, unread, nil
}

// identifyScript decides which project a folder without an app file is. Its one app gets no other name unless -project asks for that.
func (f *deployFlags) identifyScript(ctx context.Context, c *console, client *api.Client, name string) (err error) {
	source := identity.ReadSource(c.dir, spec.NoFile, f.file.cluster.Stage)
	names := []string{name}
	for _, suffix := range listProcessSuffixes(c.dir) { // a step may be all that a failed first deploy has left
		names = append(names, name+suffix)
	}
	f.id, err = identify(ctx, client, f.withProjectFlag(folderApps{source: source, apps: []spec.App{{Name: name}}, allNames: names}))
	name = appfile.StagedName(name, source.Stage)
	if err != nil || f.project != "" || !f.id.IsNew || f.id.NameOf(name) == name {
		return err
	}
	for _, p := range f.id.cluster.Projects {
		if slices.ContainsFunc(p.Apps, func(a api.Outline) bool { return a.Name == name }) {
			return api.Errorf(api.CodeConflict, "to have both, give this one another -name, or a -project of its own; to replace the "+
				"other one: "+
				"-project "+api.Word(p.Name), "there is an app %s already, from %s, and this one comes from %s", name,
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

// useClusterNames gives the apps of a file their names in the cluster.
func (f *deployFlags) useClusterNames(apps []spec.App) {
	keys := make(map[string][]string)
	for i, app := range apps {
		apps[i].Name = f.id.NameOf(app.Name)
		keys[apps[i].Name] = f.file.keys[app.Name]
	}
	f.file.keys = keys
}

// originalOf returns the app of which one in a stage is the copy.
func (id folderProject) originalOf(app, stage string) string {
	return id.original.NameOf(strings.TrimSuffix(spec.ShortName(id.Project, app), "-"+stage))
}

// announce says what the operator may not expect of a project's names.
func (id folderProject) announce(c *console, apps []spec.App, have api.Apps) {
	for _, note := range id.Notes {
		c.say("%s", note)
	}
	for _, app := range apps {
		if former := id.Renamed[app.Name]; former != "" {
			c.say("%s replaces %s, and gets its secrets and shared paths", app.Name, former)
		} else if short := spec.ShortName(id.Project, app.Name); short != app.Name && have[app.Name].Name == "" {
			c.say("%s of the project %s is called %s, because there is another %[1]s", short, id.Project, app.Name)
		}
	}
	if isNamed := slices.Contains(spec.NamesOf(apps), id.Project); id.IsNew && !isNamed {
		c.say("%s is a new project", id.Project)
	} else if !isNamed {
		c.say("this is the project %s", id.Project)
	}
}

// resolveFile returns words that mean exactly the apps of a file: those of its project if it was deployed, and never another project's.
func (f *fileFlags) resolveFile(ctx context.Context, c *console, client *api.Client, file string) ([]string, error) {
	bare := *f
	bare.names = true
	apps, err := bare.load(ctx, c, file)
	if err != nil {
		return nil, err
	}
	folder := bare.describeFile(filepath.Dir(c.path(file)), file, apps)
	all, _, err := identity.AskProjects(ctx, client, folder.allNames)
	if err != nil {
		return nil, err
	}
	all.Folders = nil // no project begins here
	id, err := identity.Identify(folder.claim(""), all)
	if err != nil {
		return nil, api.Errorf(api.CodeConflict, "name the apps instead; see: meshnode status", "it is not certain which project %s is",
			file)
	}
	words := spec.NamesOf(apps)
	for i, name := range words {
		isInPlace := id.IsNew && slices.ContainsFunc(all.InPlace, func(a api.Outline) bool { return a.Name == name })
		if !isInPlace && slices.ContainsFunc(all.Projects, func(p api.Project) bool {
			return slices.ContainsFunc(p.Apps, func(a api.Outline) bool { return spec.AnswersTo(p.Name, a.Name, name) })
		}) {
			words[i] = id.NameOf(name)
			if p, _ := all.Find(id.Project); words[i] == name ||
				slices.ContainsFunc(p.Apps, func(a api.Outline) bool { return a.Name == name }) {
				words[i] = spec.QualifiedName(id.Project, spec.ShortName(id.Project, name))
			}
		}
	}
	return words, nil
}

// findSuccessor returns the running app of the same project that has taken over a stopped app's host or port, or "".
func findSuccessor(app spec.App, all api.Apps) string {
	if !app.Stopped || app.ProjectName() == "" {
		return ""
	}
	for _, other := range all {
		if !other.Stopped && other.ProjectName() == app.ProjectName() && identity.ShareAddress(api.OutlineOf(app), api.OutlineOf(other)) {
			return other.Name
		}
	}
	return ""
}

// warnOfSharedHosts names the running apps of other projects that have one of the deployed hosts. The cluster allows that for two
// copies of the same code, so that one can take over from the other.
func (id folderProject) warnOfSharedHosts(c *console, apps []spec.App) {
	for _, app := range apps {
		own := api.OutlineOf(app)
		for _, p := range id.cluster.Projects {
			for _, other := range p.Apps {
				if p.Name != id.Project && other.Name != app.Name && !other.Stopped && len(own.Sites) > 0 && identity.ShareAddress(own, other) {
					c.say("warning: %s has the same host and may keep its requests; to hand them to %s: meshnode stop %s", other.Name, app.Name,
						quoteFullName(p.Name, other.Name))
				}
			}
		}
	}
}

// quoteFullName returns a name for a suggested command, which works even if another project has an app of the same short name.
func quoteFullName(project, app string) string {
	return api.Word(spec.QualifiedName(project, spec.ShortName(project, app)))
}
