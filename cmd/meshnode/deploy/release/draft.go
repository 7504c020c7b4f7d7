package release

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"

	"meshnode/cmd/meshnode/deploy/kinds"
	"meshnode/cmd/meshnode/deploy/project"
	"meshnode/node/portable/appfile"
	"meshnode/store/spec"
)

// draft is a project's apps with the paths of this machine, before anything is uploaded.
type draft struct {
	*source
	Caller
	flags  *appfile.Flags // the request's options, and those that the kind of project implies
	file   AppFile
	folder project.Project
	id     folderProject
	recipe kinds.Recipe // what was detected; zero if the operator has named what runs

	command   string   // the build command that is not a script of package.json
	variables []string // of that command, if the apps cannot be loaded before it
	history   BuildHistory
	isBuilt   bool

	// loadErr is why the apps cannot be loaded from the files that exist now. The apps are then provisional, or absent.
	loadErr        error
	mayBeGenerated bool // an install or the build script may supply what is missing

	impliedVariables []string // names of those that the recipe has set
	inheritsNumber   bool     // the app takes its settings from one whose number of workers the operator has named

	offers    []offer    // the variables that come from outside the commit
	siblings  []spec.App // all apps of the project, as they run
	isSettled bool

	decisions []Decision
	notes     []string     // held back until this draft is known to be the final one
	printed   bytes.Buffer // by the app file; held back too
}

// loadError is a failure that a build may cure.
type loadError struct{ error }

func (e loadError) Unwrap() error { return e.error }

func (s *source) newDraft(ctx context.Context) *draft {
	d := &draft{source: s, Caller: s.caller, flags: s.Options.Clone(), history: BuildHistory{BuildOn: s.BuildOn}}
	d.Output = &d.printed
	d.Logf = func(format string, args ...any) { d.notes = append(d.notes, fmt.Sprintf(format, args...)) }
	d.folder = project.Project{Root: d.Dir, Logf: d.Logf}
	d.flags.SetRemote(true)
	UseServerCores(ctx, d.Client, d.flags)
	return d
}

// releaseNotes reports or drops what was held back. Later notes are reported at once.
func (d *draft) releaseNotes(report bool) {
	d.Caller, d.folder.Logf = d.caller, d.caller.Logf
	if !report {
		return
	}
	_, _ = d.printed.WriteTo(d.Output) // a closed terminal is no reason to stop
	for _, note := range d.notes {
		d.Logf("%s", note)
	}
}

// loadUnbuilt assumes that a build will make the scripts that are missing. DecideBuild checks that assumption. The draft is never nil.
func (s *source) loadUnbuilt(ctx context.Context) (*draft, error) {
	d := s.newDraft(ctx)
	strictErr := d.load(ctx)
	if !errors.As(strictErr, new(loadError)) {
		return d, strictErr
	}
	d = s.newDraft(ctx)
	d.loadErr, d.flags.Servers.Unbuilt = strictErr, true
	err := d.load(ctx)
	if errors.As(err, new(loadError)) {
		d.folder.Apps, d.loadErr = nil, err
		return d, nil
	}
	missing := d.folder.FindMissing()
	d.mayBeGenerated = d.mayBeGenerated || (missing != "" && project.MayBeGenerated(ctx, d.folder.Root, missing, d.Environ))
	return d, err
}

func (s *source) loadBuilt(ctx context.Context) (*draft, error) {
	d := s.newDraft(ctx)
	d.isBuilt = true
	defer d.releaseNotes(true)
	return d, d.load(ctx)
}

func (d *draft) load(ctx context.Context) error {
	load := d.loadFromScript
	if d.isFile {
		load = d.loadFromAppFile
	}
	if err := load(ctx); err != nil {
		return err
	}
	if err := d.fetchSiblings(ctx); err != nil {
		return err
	}
	if err := d.shapePreview(ctx); err != nil {
		return err
	}
	d.folder.Data = d.id.cluster.Data
	d.checkDatabases()
	given := slices.Clone(d.folder.Apps)
	d.addDefaultVariables()
	d.addFrameworkVariables()
	for i, app := range d.folder.Apps {
		d.folder.Apps[i] = d.Options.RecordDefaults(app, given[i], d.folder.Current[app.Name], d.file.keys[app.Name])
		for _, name := range d.impliedVariables {
			d.folder.Apps[i] = appfile.MarkDefault(d.folder.Apps[i], "env."+name)
		}
	}
	d.decisions = slices.Insert(d.decisions, 0, Decision{"project", d.id.Project, d.id.Reason})
	return d.checkRoot()
}

func (d *draft) checkRoot() error {
	if d.folder.Root == "/" || slices.Contains(d.Environ, "HOME="+d.folder.Root) {
		return usagef("%s is not a project folder; change to your app's folder, or name it", d.folder.Root)
	}
	return nil
}

// addDefaultVariables gives the apps production's defaults, and names an app that keeps running without NODE_ENV.
func (d *draft) addDefaultVariables() {
	d.folder.AddDefaultVariables()
	if !d.isFile {
		d.shareNodeEnv()
	}
	for _, app := range d.folder.Apps {
		if appfile.StartsNode(app.Command) && app.Web.IsHTTP() && project.LacksNodeEnv(app) {
			d.Logf("%s has no NODE_ENV, so Express and others show stack traces to visitors; to set it: -env NODE_ENV=production", app.Name)
			return
		}
	}
}

func (d *draft) isNewProject() bool {
	record, _ := d.id.cluster.Find(d.id.Project)
	exists := func(app spec.App) bool { return d.folder.Current[app.Name].Name != "" }
	return len(record.Apps) == 0 && !slices.ContainsFunc(d.folder.Apps, exists)
}

func (d *draft) suggestBuild(err error) error {
	if d.isFile && project.HasBuildScript(d.folder.Root) && errors.Is(err, appfile.ErrNoScript) {
		d.Logf("if the build makes the script, add -build 'npm run build', or -build-on server")
	}
	return err
}
