package cli

import (
	"cmp"
	"context"
	"errors"
	"io"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"meshnode/cmd/meshnode/kinds"
	"meshnode/cmd/meshnode/project"
	"meshnode/node/api"
	"meshnode/node/appfile"
	"meshnode/node/host/stat"
	"meshnode/node/secrets/secretfile"
	"meshnode/store/spec"
)

// resolveProject determines the folder to deploy and the apps that run from it. It builds first if the apps depend on the output.
func (f *deployFlags) resolveProject(ctx context.Context, c *console, client *api.Client, in input) (p project.Project, err error) {
	if len(in.args) > 1 {
		return p, usagef("%q is one argument too many; give a folder, a script or an app file", in.args[1])
	}
	f.file.deploys = true
	f.app.SetRemote(true)
	useServerCores(ctx, client, f.app)
	p.Root, p.Logf = c.dir, c.say
	arg := ""
	if len(in.args) == 1 {
		arg = in.args[0]
		if info, err := os.Stat(c.path(arg)); err == nil && info.IsDir() {
			p.Root, arg = c.path(arg), ""
		}
	}
	inRoot := *c // behave as if run in the project's folder; usualFile finds its default app file
	inRoot.dir = p.Root
	if arg == "" && in.after == nil {
		arg = inRoot.usualFile()
	}
	if arg == "" && in.after == nil && f.app.Root() == "" {
		if inRoot.dir, err = f.findWorkspaceApp(ctx, c, client, p.Root); err != nil {
			return p, err
		}
		if inRoot.dir != p.Root {
			p.Root, arg = inRoot.dir, inRoot.usualFile()
		}
	}
	switch {
	case arg != "" && isFile(arg):
		p.File = arg
		f.app.AllowOverrides()
		err = f.loadFromAppFile(ctx, &inRoot, client, &p, in)
	case f.file.only != "":
		return p, usagef("-only needs an app file, like ecosystem.config.js")
	default:
		err = f.loadFromScript(ctx, &inRoot, client, &p, input{args: []string{arg}, after: in.after})
	}
	if err != nil {
		return p, err
	}
	p.Data = f.id.cluster.Data
	f.addDefaultVariables(c, &p)
	if err := f.scheduleBuildIfStale(ctx, c, &p); err != nil {
		return p, err
	}
	p.IncludeWorkspace()
	return p, cmp.Or(checkProjectRoot(c, p.Root), p.Check())
}

func checkProjectRoot(c *console, root string) error {
	if root == "/" || slices.Contains(c.environ, "HOME="+root) {
		return usagef("%s is not a project folder; change to your app's folder, or name it", root)
	}
	return nil
}

// loadFromAppFile fills p from its app file. If the file fails to load, it tries again after the build.
func (f *deployFlags) loadFromAppFile(ctx context.Context, c *console, client *api.Client, p *project.Project, in input) (err error) {
	fileInput := input{args: []string{p.File}, after: in.after}
	var trace appfile.Trace
	ctx = appfile.WithTrace(ctx, &trace)
	var loadErr error
	if p.Apps, loadErr, err = f.loadAsProject(ctx, c, client, fileInput); loadErr != nil {
		build := f.readBuildCommand(ctx, c, client, p.File)
		f.server.unbuilt = true
		f.file.cluster.Unbuilt = true // allow missing scripts, to get the build's variables
		quiet := *c
		quiet.errs = io.Discard
		if p.File != "-" {
			p.Apps, _ = f.load(ctx, &quiet, client, fileInput)
		}
		missing := p.FindMissing()
		f.file.cluster.Unbuilt = build == "" && missing != "" && project.MayBeGenerated(ctx, p.Root, missing, c.environ)
		if err := f.buildUnlessOnServer(ctx, c, client, p, build); err != nil { // the build may produce the scripts
			return err
		} else if build == "" && !f.file.cluster.Unbuilt {
			return f.suggestBuild(p, loadErr)
		}
		p.Apps, loadErr, err = f.loadAsProject(ctx, c, client, fileInput)
	}
	if err = cmp.Or(loadErr, err); err != nil {
		return err
	}
	p.Secrets = secretfile.EvaluatedSecretFiles(c.path(p.File), trace, c.environ, readRegularFile)
	fileDir := filepath.Dir(c.path(p.File))
	folders := []string{fileDir}
	for i, app := range p.Apps {
		p.Apps[i] = p.ResolveAppDir(app, fileDir)
		if project.UsesFiles(app) {
			folders = append(folders, p.Apps[i].Dir)
		}
	}
	if len(in.args) == 0 || p.File == in.args[0] {
		p.Root = project.CommonFolder(folders)
	}
	if err = f.stageApps(ctx, c, client, p.Apps); err != nil {
		return err
	}
	f.useClusterNames(p.Apps)
	if p.Current, err = existing(ctx, client, p.Apps); err != nil {
		return err
	}
	// guessed returns the apps that the file gives no explicit name.
	if f.project == "" && f.file.header.Project == "" {
		err = project.CheckNameClashes(ctx, client, f.file.guessed(), p.Current, p.Root)
	}
	err = errors.Join(err, f.addPredecessors(ctx, client, p), f.refuseLostHosts(ctx, client, p))
	f.server.loadBuildOn(ctx, client, slices.Sorted(slices.Values(spec.NamesOf(slices.Collect(maps.Values(p.Current))))))
	return errors.Join(err, f.applySavedDeployFlags(ctx, c, client, p))
}

// addPredecessors lets each renamed app inherit the settings stored under its previous name.
func (f *deployFlags) addPredecessors(ctx context.Context, client *api.Client, p *project.Project) error {
	if len(f.id.Renamed) == 0 || !f.id.tracksSources {
		f.id.Renamed = nil
		return nil
	}
	previous, err := client.Apps(ctx, slices.Collect(maps.Values(f.id.Renamed)))
	for name, oldName := range f.id.Renamed {
		if app, exists := previous[oldName]; exists && p.Current[name].Name != "" { // a reverted rename: both apps exist
			p.Current[oldName] = app
		} else if exists {
			p.Current[name] = app
		}
	}
	return err
}

func readRegularFile(path string) ([]byte, error) {
	if !stat.IsRegular(path) {
		return nil, fs.ErrNotExist
	}
	return os.ReadFile(path)
}

// loadFromScript fills p for a folder without an app file. An existing app keeps every setting that no flag changes.
func (f *deployFlags) loadFromScript(ctx context.Context, c *console, client *api.Client, p *project.Project, in input) error {
	m, err := project.ReadManifest(c.dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	script := in.args[0]
	name := cmp.Or(f.app.Name(), project.ScriptName(script))
	if script == "" {
		name = cmp.Or(name, path.Base(cmp.Or(m.Name, c.dir)))
	}
	if f.app.Name() == "" {
		if name, err = findDeployedName(ctx, c, client, name, script); err != nil {
			return err
		}
	}
	if err := f.identifyScript(ctx, c, client, name); err != nil {
		return err
	}
	old, desc, err := f.fetchPreviousApp(ctx, c, client, p, name)
	if err != nil {
		return err
	}
	name, known := f.id.NameOf(appfile.StagedName(name, f.file.cluster.Stage)), old.Name != ""
	if known {
		f.server.inheritSettings(old, desc)
	}
	recipe, err := f.chooseScript(ctx, c, client, p, scriptInputs{m, input{args: []string{script}, after: in.after}, old, desc})
	if err != nil {
		return err
	}
	// A static site that has become a script drops its file server settings.
	if script, in.after = recipe.Script, recipe.Args; old.IsFileServer() && recipe.Kind != "" && script != "" {
		old.Mode, old.Web.Root, old.Workers = spec.ModeAuto, "", 0
	}
	flags := f.app
	if known {
		if flags, err = f.app.ReplayOn(old); err != nil {
			return &usageError{err: err}
		}
	}
	app, warnings, err := flags.App(c.dir, c.environ, script, in.after)
	c.warn(warnings)
	if err != nil {
		return &usageError{err: err}
	}
	app.Name, app.Process.Typed = name, nil // Typed: saved flags, which apply only to app files
	if old.IsStaged() {                     // a stage's app keeps its saved flags, even if selected by -name without -stage
		app.Process.Typed = old.Process.Typed
	}
	p.Apps = []spec.App{app}
	if err := f.addProcfileApps(ctx, c, client, p, recipe.Others); err != nil {
		return err
	}
	for _, app := range p.Apps {
		err = cmp.Or(err, keepSecrets(ctx, client, app))
	}
	return err
}

// fetchPreviousApp returns the app whose settings this deploy inherits, with local paths. Its name is empty if there is none. The first
// deploy of a stage (a copy of a project) inherits from the original app.
func (f *deployFlags) fetchPreviousApp(ctx context.Context, c *console, client *api.Client, p *project.Project, name string) (
	old spec.App, desc api.Description, err error,
) {
	stage := f.file.cluster.Stage
	staged := f.id.NameOf(appfile.StagedName(name, stage))
	if name = f.id.original.NameOf(name); stage == "" {
		name = staged
	}
	if p.Current, err = existing(ctx, client, slices.CompactFunc([]spec.App{{Name: name}, {Name: staged}}, isSameName)); err != nil {
		return old, desc, err
	}
	old, known := p.Current[staged]
	if !known {
		old = p.Current[name]
	}
	if old.Name == "" {
		return old, desc, nil
	}
	if desc, err = api.Ask(ctx, client, api.OpDescribe, api.None{}, old.Name); err != nil {
		return old, desc, err
	}
	if f.app.Name() == "" && f.project == "" && !desc.IsFrom(project.Origin(c.dir)) &&
		!(old.Bundle.IsZero() && project.AreNested(old.Dir, c.dir)) {
		return old, desc, project.NameTakenError(old.Name, cmp.Or(desc.From, old.Dir), project.Origin(c.dir))
	}
	if !known {
		old, err = newStagedCopy(c, old, stage)
	}
	return p.Localize(old), desc, err
}

func isSameName(a, b spec.App) bool { return a.Name == b.Name }

// chooseDefaultScript picks the script for an app that was not set up by kinds.Detect. It returns package.json's start command, or "" to
// keep the previous command or serve static files. followsStart means that the last deploy took its command from package.json.
func (f *deployFlags) chooseDefaultScript(c *console, p *project.Project, m project.Manifest, old spec.App,
	followsStart bool) (script string, args []string,
	err error) {
	script, args = m.StartCommand(c.dir, p.OnServer || slices.Contains(old.Command, filepath.Join(c.dir, secondWord(m.Scripts["start"]))))
	if script == "npm" && followsStart {
		for _, warning := range kinds.DevServerWarnings(m.Scripts["start"]) {
			c.say("%s", warning)
		}
	}
	if strings.Count(strings.TrimSpace(project.ReadText(c.dir, "Procfile")), "\n") > 0 {
		c.say("%s was first deployed without its Procfile, which is still ignored; to run all its lines: meshnode init -yaml", old.Name)
	}
	if args == nil {
		args = []string{}
	}
	canKeep := old.Name != "" && (project.CanRunIn(old, p.Root) || p.OnServer || project.HasBuildScript(c.dir))
	oldCmd, startCmd := strings.Join(old.Command, " "), strings.Join(append([]string{path.Clean(script)}, args...), " ")
	switch {
	case script == "" && f.app.Root() != "" && (old.Name == "" || old.IsFileServer()):
		return "", nil, f.app.Serve(f.app.Root(), "", nil, nil)
	case canKeep && !followsStart:
		if p.TracksStart = strings.HasSuffix(oldCmd, "/"+startCmd) || oldCmd == startCmd; !p.TracksStart && len(m.Scripts["start"]) > 0 {
			c.say("%s keeps its command: %s; to use the start script of package.json: meshnode deploy -n %s npm -- start", old.Name,
				strings.ReplaceAll(oldCmd, p.Root+"/", ""), api.ShellQuote(old.Name))
		}
		return "", nil, nil
	case script == "" && canKeep:
		return "", nil, nil
	case script == "" && stat.IsRegular(filepath.Join(c.dir, "index.html")) && m.Scripts["build"] == "":
		return "", nil, f.app.Serve(c.dir, "", nil, nil)
	case script == "":
		return "", nil, usagef("what runs in %s? name its script, or write an app file: meshnode init -yaml", c.dir)
	}
	p.TracksStart = true
	return script, args, nil
}

func secondWord(line string) string { return append(strings.Fields(line), "", "-")[1] }

// findDeployedName returns the name of the app deployed earlier from this folder (and with script, if set), or else guess.
func findDeployedName(ctx context.Context, c *console, client *api.Client, guess, script string) (string, error) {
	status, err := api.Ask(ctx, client, api.OpStatus, api.None{})
	names := appNames(status)
	if err != nil || slices.Contains(names, guess) {
		return guess, err
	}
	found, err := project.DeployedFrom(ctx, client, names, project.Origin(c.dir), script)
	for _, suffix := range listProcessSuffixes(c.dir) { // map Procfile processes to their main app
		for i := range found {
			found[i] = strings.TrimSuffix(found[i], suffix)
		}
	}
	if found = slices.Compact(slices.Sorted(slices.Values(found))); slices.Contains(found, guess) {
		return guess, err
	}
	switch {
	case err != nil || len(found) == 0:
		return guess, err
	case len(found) > 1:
		return "", usagef("%s were deployed from here; choose one: -name %s", strings.Join(found, " and "), api.ShellQuote(found[0]))
	}
	c.say("redeploying %s, which was deployed from this folder; to add a separate app, use -name", found[0])
	return found[0], nil
}
