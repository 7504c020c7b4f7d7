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

// find settles what is deployed, and what runs on it. What builds the files is carried out first where an app cannot be told without.
func (f *deployFlags) find(ctx context.Context, c *console, client *api.Client, in input) (p project.Project, err error) {
	if len(in.args) > 1 {
		return p, usagef("%q is one argument too many; give a folder, a script or an app file", in.args[1])
	}
	f.file.deploys = true
	f.app.Elsewhere(true)
	useServersCores(ctx, client, f.app)
	p.Root, p.Say = c.dir, c.say
	word := ""
	if len(in.args) == 1 {
		word = in.args[0]
		if info, err := os.Stat(c.path(word)); err == nil && info.IsDir() {
			p.Root, word = c.path(word), ""
		}
	}
	at := *c // as if typed in the folder
	at.dir = p.Root
	if word == "" && in.after == nil {
		word = at.usualFile()
	}
	if word == "" && in.after == nil && f.app.Root() == "" {
		if at.dir, err = f.findWorkspaceApp(ctx, c, client, p.Root); err != nil {
			return p, err
		}
		if at.dir != p.Root {
			p.Root, word = at.dir, at.usualFile()
		}
	}
	switch {
	case word != "" && isFile(word):
		p.File = word
		f.app.AllowOverrides()
		err = f.ofFile(ctx, &at, client, &p, in)
	case f.file.only != "":
		return p, usagef("-only needs an app file, like ecosystem.config.js")
	default:
		err = f.ofScript(ctx, &at, client, &p, input{args: []string{word}, after: in.after})
	}
	if err != nil {
		return p, err
	}
	p.Data = f.id.cluster.Data
	f.addDefaultVariables(c, &p)
	if err := f.checkCurrent(ctx, c, &p); err != nil {
		return p, err
	}
	p.IncludeWorkspace()
	return p, cmp.Or(checkRoot(c, p.Root), p.Check())
}

func checkRoot(c *console, root string) error {
	if root == "/" || slices.Contains(c.environ, "HOME="+root) {
		return usagef("the folder %s is no project of its own; go to that of the app, or name it", root)
	}
	return nil
}

// ofFile takes the apps of an app file.
func (f *deployFlags) ofFile(ctx context.Context, c *console, client *api.Client, p *project.Project, in input) (err error) {
	read := input{args: []string{p.File}, after: in.after}
	var trace appfile.Trace
	ctx = appfile.WithTrace(ctx, &trace)
	var unread error
	if p.Apps, unread, err = f.loadAsProject(ctx, c, client, read); unread != nil {
		build := f.buildOf(ctx, c, client, p.File)
		f.server.unbuilt = true
		f.file.cluster.Unbuilt = true // for the variables of the build
		quiet := *c
		quiet.errs = io.Discard
		if p.File != "-" {
			p.Apps, _ = f.load(ctx, &quiet, client, read)
		}
		missing := p.FindMissing()
		f.file.cluster.Unbuilt = build == "" && missing != "" && project.IsBuilt(ctx, p.Root, missing, c.environ)
		if err := f.buildUnlessOnServer(ctx, c, client, p, build); err != nil { // the scripts may come of it
			return err
		} else if build == "" && !f.file.cluster.Unbuilt {
			return f.suggestBuild(p, unread)
		}
		p.Apps, unread, err = f.loadAsProject(ctx, c, client, read)
	}
	if err = cmp.Or(unread, err); err != nil {
		return err
	}
	p.Secrets = secretfile.EvaluatedSecretFiles(c.path(p.File), trace, c.environ, readRegular)
	home := filepath.Dir(c.path(p.File))
	folders := []string{home}
	for i, app := range p.Apps {
		p.Apps[i] = p.FindFolder(app, home)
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
	if p.Have, err = existing(ctx, client, p.Apps); err != nil {
		return err
	}
	if f.project == "" && f.file.header.Project == "" {
		err = project.RefuseOthers(ctx, client, f.file.guessed(), p.Have, p.Root)
	}
	err = errors.Join(err, f.addPredecessors(ctx, client, p), f.refuseLostHosts(ctx, client, p))
	f.server.recallPlace(ctx, client, slices.Sorted(slices.Values(spec.NamesOf(slices.Collect(maps.Values(p.Have))))))
	return errors.Join(err, f.rememberOwn(ctx, c, client, p))
}

// addPredecessors lets each renamed app go on with what the cluster remembers under its former name.
func (f *deployFlags) addPredecessors(ctx context.Context, client *api.Client, p *project.Project) error {
	if len(f.id.Renamed) == 0 || !f.id.current {
		f.id.Renamed = nil
		return nil
	}
	former, err := client.Apps(ctx, slices.Collect(maps.Values(f.id.Renamed)))
	for name, before := range f.id.Renamed {
		if app, exists := former[before]; exists && p.Have[name].Name != "" { // a rename that was taken back
			p.Have[before] = app
		} else if exists {
			p.Have[name] = app
		}
	}
	return err
}

// readRegular reads a file, and no device or pipe that an app file has read from.
func readRegular(path string) ([]byte, error) {
	if !stat.IsRegular(path) {
		return nil, fs.ErrNotExist
	}
	return os.ReadFile(path)
}

// ofScript is the app of a folder without an app file. One that is there already runs on as it did where no flag says how.
func (f *deployFlags) ofScript(ctx context.Context, c *console, client *api.Client, p *project.Project, in input) error {
	m, err := project.ReadManifest(c.dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	word := in.args[0]
	name := cmp.Or(f.app.Name(), project.ScriptName(word))
	if word == "" {
		name = cmp.Or(name, path.Base(cmp.Or(m.Name, c.dir)))
	}
	if f.app.Name() == "" {
		if name, err = fromHere(ctx, c, client, name, word); err != nil {
			return err
		}
	}
	if err := f.identifyScript(ctx, c, client, name); err != nil {
		return err
	}
	old, from, err := f.former(ctx, c, client, p, name)
	if err != nil {
		return err
	}
	name, known := f.id.NameOf(appfile.StagedName(name, f.file.cluster.Stage)), old.Name != ""
	if known {
		f.server.recall(old, from)
	}
	recipe, err := f.chooseScript(ctx, c, client, p, scriptChoice{m, input{args: []string{word}, after: in.after}, old, from})
	if err != nil {
		return err
	}
	if word, in.after = recipe.Script, recipe.Args; old.Serves() && recipe.Kind != "" && word != "" {
		old.Mode, old.Web.Root, old.Workers = spec.ModeAuto, "", 0
	}
	flags := f.app
	if known {
		if flags, err = f.app.Changing(old); err != nil {
			return &usageError{err: err}
		}
	}
	app, warnings, err := flags.App(c.dir, c.environ, word, in.after)
	c.warn(warnings)
	if err != nil {
		return &usageError{err: err}
	}
	app.Name, app.Process.Typed = name, nil // these flags apply beside a file
	if old.IsStaged() {                     // also where -name finds it
		app.Process.Typed = old.Process.Typed
	}
	p.Apps = []spec.App{app}
	if err := f.addProcesses(ctx, c, client, p, recipe.Others); err != nil {
		return err
	}
	for _, app := range p.Apps {
		err = cmp.Or(err, keepSecrets(ctx, client, app))
	}
	return err
}

// former is the app whose options a deploy without a file keeps, with its paths on this machine. It has no name if there is none.
func (f *deployFlags) former(ctx context.Context, c *console, client *api.Client, p *project.Project, name string) (
	old spec.App, from api.Description, err error,
) {
	stage := f.file.cluster.Stage
	staged := f.id.NameOf(appfile.StagedName(name, stage))
	if name = f.id.original.NameOf(name); stage == "" {
		name = staged
	}
	if p.Have, err = existing(ctx, client, slices.CompactFunc([]spec.App{{Name: name}, {Name: staged}}, isSameName)); err != nil {
		return old, from, err
	}
	old, known := p.Have[staged]
	if !known {
		old = p.Have[name]
	}
	if old.Name == "" {
		return old, from, nil
	}
	if from, err = api.Ask(ctx, client, api.OpDescribe, api.None{}, old.Name); err != nil {
		return old, from, err
	}
	if f.app.Name() == "" && f.project == "" && !from.IsFrom(project.Origin(c.dir)) &&
		!(old.Bundle.IsZero() && project.Related(old.Dir, c.dir)) {
		return old, from, project.NameTaken(old.Name, cmp.Or(from.From, old.Dir), project.Origin(c.dir))
	}
	if !known {
		old, err = stagedCopy(c, old, stage)
	}
	return p.Localize(old), from, err
}

func isSameName(a, b spec.App) bool { return a.Name == b.Name }

// started is the default script of an app that the table of kinds has not made: what package.json starts, or what ran before, if that was
// something else. An empty script stands for that.
func (f *deployFlags) started(c *console, p *project.Project, m project.Manifest, old spec.App, follows bool) (script string, args []string,
	err error) {
	script, args = m.Start(c.dir, p.OnServer || slices.Contains(old.Command, filepath.Join(c.dir, secondWord(m.Scripts["start"]))))
	if script == "npm" && follows {
		for _, warning := range kinds.WarnOfDevServer(m.Scripts["start"]) {
			c.say("%s", warning)
		}
	}
	if strings.Count(strings.TrimSpace(project.ReadText(c.dir, "Procfile")), "\n") > 0 {
		c.say("%s was first deployed without its Procfile, and stays so; to run all its lines: meshnode init", old.Name)
	}
	if args == nil {
		args = []string{}
	}
	goesOn := old.Name != "" && (project.RunsIn(old, p.Root) || p.OnServer || project.HasBuildScript(c.dir))
	ran, starts := strings.Join(old.Command, " "), strings.Join(append([]string{path.Clean(script)}, args...), " ")
	switch {
	case script == "" && f.app.Root() != "" && (old.Name == "" || old.Serves()):
		return "", nil, f.app.Serve(f.app.Root(), "", nil, nil)
	case goesOn && !follows:
		if p.Follows = strings.HasSuffix(ran, "/"+starts) || ran == starts; !p.Follows && len(m.Scripts["start"]) > 0 {
			c.say("%s runs on as it did: %s; for what package.json starts: meshnode deploy -n %s npm -- start", old.Name,
				strings.ReplaceAll(ran, p.Root+"/", ""), api.Word(old.Name))
		}
		return "", nil, nil
	case script == "" && goesOn:
		return "", nil, nil
	case script == "" && stat.IsRegular(filepath.Join(c.dir, "index.html")) && m.Scripts["build"] == "":
		return "", nil, f.app.Serve(c.dir, "", nil, nil)
	case script == "":
		return "", nil, usagef("what runs in %s? name its script, or write an app file: meshnode init", c.dir)
	}
	p.Follows = true
	return script, args, nil
}

func secondWord(line string) string { return append(strings.Fields(line), "", "-")[1] }

// fromHere is the name of the app that was deployed from a folder, with the script if one is named, whatever it is called; without one it is the name that follows from the
// folder.
func fromHere(ctx context.Context, c *console, client *api.Client, guess, script string) (string, error) {
	status, err := api.Ask(ctx, client, api.OpStatus, api.None{})
	names := appNames(status)
	if err != nil || slices.Contains(names, guess) {
		return guess, err
	}
	found, err := project.DeployedFrom(ctx, client, names, project.Origin(c.dir), script)
	for _, suffix := range listProcessSuffixes(c.dir) { // the lines of a Procfile stand for their main app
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
		return "", usagef("%s were deployed from here; say which is meant: -name %s", strings.Join(found, " and "), api.Word(found[0]))
	}
	c.say("%s was deployed from here, and is deployed again; for another app beside it: -name", found[0])
	return found[0], nil
}
