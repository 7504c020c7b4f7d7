package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"meshnode/node/api"
	"meshnode/node/appfile"
	"meshnode/node/secretfile"
	"meshnode/store/spec"
)

// project is what is deployed.
type project struct {
	root   string // root is the folder that travels.
	within string // within is the app's folder in it, where root is the workspace of that; else empty.
	file   string // file is the app file that says what runs; empty = there is none.
	apps   []spec.App
	have   map[string]spec.App // have holds the cluster's version of each app that exists.
	built  bool                // built: what makes the files was carried out.
	// follows: the app runs what package.json starts, also when that is something else one day.
	follows bool
	// secrets are the files in which Node.js found secret values when it evaluated the app file.
	secrets []string
}

// name is what a new project is called: after its first app that is neither a step nor a job.
func (p project) name() string {
	i := slices.IndexFunc(p.apps, func(app spec.App) bool { return usesFiles(app) && !app.LooksLikeStep() && !app.Job() })
	if i < 0 {
		i = max(slices.IndexFunc(p.apps, usesFiles), 0)
	}
	return p.apps[i].Name
}

// usesFiles reports whether an app needs the project's files. An app with connect needs them only if it has a cwd.
func usesFiles(app spec.App) bool { return app.Service.Connect == "" || app.Dir != "/" }

// find settles what is deployed, and what runs on it. What builds the files is carried out first where an app cannot be told without.
func (f *deployFlags) find(ctx context.Context, c *console, client *api.Client, in input) (p project, err error) {
	if len(in.args) > 1 {
		return p, usagef("%q is one argument too many; give a folder, a script or an app file", in.args[1])
	}
	f.file.deploys = true
	f.app.Elsewhere(true)
	p.root = c.dir
	word := ""
	if len(in.args) == 1 {
		word = in.args[0]
		if info, err := os.Stat(c.path(word)); err == nil && info.IsDir() {
			p.root, word = c.path(word), ""
		}
	}
	at := *c // as if typed in the folder
	at.dir = p.root
	if word == "" && in.after == nil {
		word = at.usualFile()
	}
	switch {
	case word != "" && isFile(word):
		p.file = word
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
	p.widen(c)
	return p, p.check(c)
}

// ofFile takes the apps of an app file.
func (f *deployFlags) ofFile(ctx context.Context, c *console, client *api.Client, p *project, in input) (err error) {
	read := input{args: []string{p.file}, after: in.after}
	var trace appfile.Trace
	ctx = appfile.WithTrace(ctx, &trace)
	if p.apps, err = f.load(ctx, c, client, read); err != nil {
		build := f.buildOf(ctx, c, p.file)
		if build == "" {
			return err
		}
		if err := f.carryOut(ctx, c, p, build); err != nil { // the scripts may come of it
			return err
		}
		if p.apps, err = f.load(ctx, c, client, read); err != nil {
			return err
		}
	}
	p.secrets = secretfile.EvaluatedSecretFiles(c.path(p.file), trace, c.environ, readRegular)
	home := filepath.Dir(c.path(p.file))
	folders := []string{home}
	for i, app := range p.apps {
		p.apps[i] = c.broughtHome(app, home)
		if usesFiles(app) {
			folders = append(folders, p.apps[i].Dir)
		}
	}
	if len(in.args) == 0 || p.file == in.args[0] {
		p.root = common(folders)
	}
	if err = f.stageApps(ctx, c, client, p.apps); err == nil {
		p.have, err = existing(ctx, client, p.apps)
	}
	if err != nil {
		return err
	}
	return errors.Join(refuseOthers(ctx, client, f.file.guessed(), p.have, p.root), f.rememberOwn(ctx, c, client, p))
}

// readRegular reads a file, and no device or pipe that an app file has read from.
func readRegular(path string) ([]byte, error) {
	if !regular(path) {
		return nil, fs.ErrNotExist
	}
	return os.ReadFile(path)
}

// check refuses what would not run from the folder, or would take far more along than is meant.
func (p project) check(c *console) error {
	if p.root == "/" || slices.Contains(c.environ, "HOME="+p.root) {
		return usagef("the folder %s is no project of its own; go to that of the app, or name it", p.root)
	}
	for _, app := range p.apps {
		inside, err := filepath.Rel(p.root, app.Dir)
		switch {
		case !usesFiles(app) || !filepath.IsAbs(app.Dir) || err != nil:
		case !filepath.IsLocal(inside):
			return fmt.Errorf("%s runs in %s, which is not in the folder that is deployed, %s; deploy one that has both", app.Name, app.Dir, p.root)
		case !exists(app.Dir):
			return fmt.Errorf("there is no folder %s", app.Dir)
		case strayed(scriptOf(app.Command), p.root):
			return fmt.Errorf("%s is not in the folder that is deployed, %s; go to the project's folder, and name it from there", scriptOf(app.Command), p.root)
		}
	}
	return nil
}

// scriptOf is what a program runs, "" where it runs nothing. The program itself may be installed on every server, as node is.
func scriptOf(command []string) string {
	for _, word := range command[min(1, len(command)):] {
		if !strings.HasPrefix(word, "-") {
			return word
		}
	}
	return ""
}

// strayed reports whether a script lies outside the folder.
func strayed(script, root string) bool {
	inside, err := filepath.Rel(root, script)
	return filepath.IsAbs(script) && regular(script) && (err != nil || !filepath.IsLocal(inside))
}

// broughtHome is an app whose file gives it a folder of the servers that is not on this machine, such as /srv/shop/current/api: it runs where the same is in the
// project, in api, else at the project's top.
func (c *console) broughtHome(app spec.App, home string) spec.App {
	if exists(app.Dir) || strings.HasPrefix(app.Dir, home+"/") {
		return app
	}
	dir, rest := home, strings.TrimPrefix(app.Dir, "/")
	for below := true; below && dir == home; {
		if _, rest, below = strings.Cut(rest, "/"); below {
			if info, err := os.Stat(filepath.Join(home, rest)); err == nil && info.IsDir() {
				dir = filepath.Join(home, rest)
			}
		}
	}
	c.say("%s: there is no folder %s here; it runs in %s, which is deployed", app.Name, app.Dir, dir)
	return app.Moved(app.Dir, dir)
}

// common is the nearest folder that has all the others in it.
func common(folders []string) string {
	out := folders[0]
	for _, dir := range folders[1:] {
		for out != "/" && dir != out && !strings.HasPrefix(dir, out+"/") {
			out = filepath.Dir(out)
		}
	}
	return out
}

// ofScript is the app of a folder without an app file. One that is there already runs on as it did where no flag says how.
func (f *deployFlags) ofScript(ctx context.Context, c *console, client *api.Client, p *project, in input) error {
	m, err := readManifest(c.dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	word := in.args[0]
	name := cmp.Or(f.app.Name(), scriptName(word))
	if word == "" {
		name = cmp.Or(name, path.Base(cmp.Or(m.Name, c.dir)))
	}
	if f.app.Name() == "" {
		if name, err = fromHere(ctx, c, client, name, word); err != nil {
			return err
		}
	}
	old, from, err := f.former(ctx, c, client, p, name)
	if err != nil {
		return err
	}
	name, known := appfile.StagedName(name, f.file.cluster.Stage), old.Name != ""
	if err := f.carryOut(ctx, c, p, f.buildOr(old.Bundle.Build)); err != nil {
		return err
	}
	if word == "" && in.after == nil {
		if word, in.after, err = f.started(c, p, m, old, from.Start); err != nil {
			return err
		}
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
	if spec.IsStaged(old) {                 // also where -name finds it
		app.Process.Typed = old.Process.Typed
	}
	p.apps = []spec.App{app}
	return keepSecrets(ctx, client, app)
}

// former is the app whose options a deploy without a file keeps, with its paths on this machine. It has no name if there is none.
func (f *deployFlags) former(ctx context.Context, c *console, client *api.Client, p *project, name string) (
	old spec.App, from api.Description, err error,
) {
	stage := f.file.cluster.Stage
	staged := appfile.StagedName(name, stage)
	if p.have, err = existing(ctx, client, []spec.App{{Name: name}, {Name: staged}}); err != nil {
		return old, from, err
	}
	old, known := p.have[staged]
	if !known {
		old = p.have[name]
	}
	if old.Name == "" {
		return old, from, nil
	}
	if from, err = client.Describe(ctx, old.Name); err != nil {
		return old, from, err
	}
	if f.app.Name() == "" && !from.IsFrom(originOf(c.dir)) && !(old.Bundle.IsZero() && related(old.Dir, c.dir)) {
		return old, from, otherThere(old.Name, cmp.Or(from.From, old.Dir), originOf(c.dir))
	}
	if !known {
		old, err = stagedCopy(c, old, stage)
	}
	return p.broughtHere(old), from, err
}

// started is the default script: what package.json starts, or what ran before, if that was something else. An empty script stands for that.
func (f *deployFlags) started(c *console, p *project, m manifest, old spec.App, follows bool) (script string, args []string, err error) {
	script, args = m.start(c.dir)
	if args == nil {
		args = []string{}
	}
	goesOn := old.Name != "" && runsIn(old, p.root)
	ran, starts := strings.Join(old.Command, " "), strings.Join(append([]string{path.Clean(script)}, args...), " ")
	switch {
	case goesOn && !follows:
		if p.follows = strings.HasSuffix(ran, "/"+starts) || ran == starts; !p.follows && len(m.Scripts["start"]) > 0 {
			c.say("%s runs on as it did: %s; for what package.json starts: meshnode deploy -n %s npm -- start", old.Name, strings.ReplaceAll(ran, p.root+"/", ""), api.Word(old.Name))
		}
		return "", nil, nil
	case script == "" && goesOn:
		return "", nil, nil
	case script == "" && regular(filepath.Join(c.dir, "index.html")):
		return "", nil, f.app.Serve(c.dir, "", nil, nil)
	case script == "":
		return "", nil, usagef("what runs in %s? name its script, or write an app file: meshnode init", c.dir)
	}
	p.follows = true
	return script, args, nil
}

// scriptName is what an app of a script is called that has no other name.
func scriptName(script string) string {
	word, _, line := strings.Cut(strings.TrimSpace(script), " ")
	if word = filepath.Base(word); line || script == "" {
		return strings.TrimPrefix(word, ".")
	}
	return strings.TrimSuffix(word, filepath.Ext(word))
}

// broughtHere is an app of the cluster with its paths on this machine.
func (p *project) broughtHere(app spec.App) spec.App {
	top := p.root
	switch inner := p.inner(); {
	case app.Bundle.IsZero() && appfile.Within(top, app.Dir):
	case app.Bundle.IsZero():
		app = app.Moved(app.Dir, top)
	case inner != "" && appfile.Within(path.Join(spec.InRelease, inner), app.Dir): // its workspace was deployed
		app = app.Moved(spec.InRelease, workspaceOf(top))
		for i, shared := range app.Bundle.SharedPaths {
			app.Bundle.SharedPaths[i] = strings.TrimPrefix(shared, inner+"/")
		}
	default:
		app = app.Moved(spec.InRelease, top)
	}
	if !exists(app.Dir) {
		app.Dir = top
	}
	return app
}

// runsIn reports whether all is there that the command of an app names in a folder.
func runsIn(app spec.App, root string) bool {
	return !slices.ContainsFunc(app.Command, func(word string) bool { return strings.HasPrefix(word, root+"/") && !exists(word) })
}
