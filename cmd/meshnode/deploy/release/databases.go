package release

import (
	"cmp"
	"context"
	"flag"
	"maps"
	"slices"

	"meshnode/cmd/meshnode/deploy/project"
	"meshnode/node/portable/api"
	"meshnode/node/portable/appfile"
	"meshnode/store/spec"
)

// FolderProject is the project that a deploy of the caller's folder would change or create.
type FolderProject struct {
	Name      string
	NewSource *spec.Source // by which that deploy will recognize it; nil if the cluster knows the project
	Apps      []spec.App   // as they run
	Dir       string       // empty if the project was found by its name
}

// FindProject changes nothing. With a name, any folder will do.
func FindProject(ctx context.Context, c Caller, name, stage string) (p FolderProject, _ error) {
	all, err := api.Ask(ctx, c.Client, api.OpProjects, api.None{})
	if err != nil {
		return p, err
	}
	p.Name = appfile.StagedName(name, stage)
	_, isKnown := all.Find(p.Name)
	if !isKnown || name == "" {
		p, err = identifyFolder(ctx, c, name, stage)
	}
	record, _ := all.Find(p.Name)
	if err != nil || len(record.Apps) == 0 {
		return p, err
	}
	var names []string
	for _, app := range record.Apps {
		names = append(names, app.Name)
	}
	apps, err := c.Client.Apps(ctx, names)
	p.Apps = slices.SortedFunc(maps.Values(apps), func(a, b spec.App) int { return cmp.Compare(a.Name, b.Name) })
	p.Apps = slices.DeleteFunc(p.Apps, func(app spec.App) bool { return app.ProjectName() != p.Name })
	return p, err
}

func identifyFolder(ctx context.Context, c Caller, name, stage string) (FolderProject, error) {
	d := &draft{}
	src, err := locate(ctx, c, Request{Options: appfile.NewFlags(flag.NewFlagSet("", flag.ContinueOnError)), Project: name, Stage: stage})
	if err == nil {
		d, err = src.loadUnbuilt(ctx)
	}
	switch isProject := d.id.Project != "" &&
		(!d.id.IsNew ||
			d.id.Source.Package != "" ||
			(err == nil && len(d.folder.Apps) > 0)); {
	case isProject && d.id.IsNew:
		d.id.Source.MainApp = "" // the first deploy names it
		return FolderProject{Name: d.id.Project, NewSource: &d.id.Source, Dir: d.Dir}, nil
	case isProject:
		return FolderProject{Name: d.id.Project, Dir: d.Dir}, nil
	case name != "":
		return FolderProject{Name: appfile.StagedName(name, stage), NewSource: &spec.Source{Stage: stage}}, spec.ValidateProject(name)
	case api.CodeOf(err) != "" ||
		(src != nil && src.isFile && cmp.Or(err, d.loadErr) != nil):
		return FolderProject{}, cmp.Or(err, d.loadErr)
	}
	return FolderProject{}, usagef("this folder is no project; change to your app's folder, or name the project with -project")
}

func (d *draft) listEngines() []spec.Engine {
	record, _ := d.id.cluster.Find(d.id.Project)
	if d.preview != nil { // it has no record before its first app
		record, _ = d.id.cluster.Find(d.preview.Of)
	}
	return record.Databases
}

// checkDatabases names the command for a database that the project lacks, and says if an app would not use one that it has.
func (d *draft) checkDatabases() {
	for _, e := range spec.Engines() {
		if slices.Contains(d.listEngines(), e) {
			d.useDatabase(e)
		} else if d.preview == nil {
			d.suggestDatabase(e)
		}
	}
}

func (d *draft) useDatabase(e spec.Engine) {
	variable, isUsed := e.Variable(), false
	for _, app := range d.folder.Apps {
		isUnset := cmp.Or(app.Process.SecretEnv[variable], spec.Masked) == spec.Masked
		if isUnset && d.folder.Current[app.Name].Process.SecretEnv[variable] == "" { // the app file only lists its name
			delete(app.Process.SecretEnv, variable)
		}
		if app.SetsVariable(variable) {
			d.Logf("%s has its own %s, so it does not use the project's %s database", app.Name, variable, e)
		} else {
			isUsed = true
		}
	}
	file, isRemote := project.FindDotenvURL(d.Dir, e)
	switch {
	case !isUsed:
	case d.isUnused(e):
		d.Logf("the apps do not get the project's %s database yet; to switch them to it: %s -force", e,
			api.FormatDatabaseCommand("create", spec.DatabaseID{Project: d.id.Project, Engine: e}))
	case isRemote:
		d.Logf("warning: the project's database hides the %s in %s; to use that one, give it with -secret-env", variable, file)
	}
}

// isUnused reports whether the project's database waits beside the one in an env file.
func (d *draft) isUnused(e spec.Engine) bool {
	record, _ := d.id.cluster.Find(d.id.Project)
	return slices.Contains(record.UnusedDatabases, e)
}

func (d *draft) suggestDatabase(e spec.Engine) {
	command := "meshnode db create " + string(e)
	if d.Project != "" {
		command += " -project " + api.ShellQuote(d.Project)
	}
	if d.Stage != "" {
		command += " -stage " + d.Stage
	}
	original, _ := d.id.cluster.Find(d.id.original.Project)
	for _, app := range d.folder.Apps {
		if slices.Contains(original.Databases, e) && !app.SetsVariable(e.Variable()) {
			d.Logf("%s does not get the %s of %s; to give it its own: %s", d.id.Project, e.Variable(), original.Name, command)
			return
		}
		client := project.FindIdleClient(d.folder.Root, app, d.folder.Current[app.Name], e)
		if client != "" {
			d.Logf("%s uses %s, but has no %s; if it needs one: %s", d.id.Project, client, e.Variable(), command)
			return
		}
	}
}

// withDatabases returns a copy of a local app that has the variables which its workers will get.
func (d *draft) withDatabases(app spec.App) spec.App {
	app.Env = maps.Collect(maps.All(app.Env))
	for _, e := range d.listEngines() {
		if !d.isUnused(e) {
			app.Env[e.Variable()] = cmp.Or(app.Env[e.Variable()], string(e)+"://")
		}
	}
	return app
}
