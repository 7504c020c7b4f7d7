package cli

import (
	"cmp"
	"context"
	"flag"
	"os"
	"slices"
	"strings"

	"meshnode/cmd/meshnode/deploy/identity"
	"meshnode/cmd/meshnode/deploy/planning"
	"meshnode/cmd/meshnode/deploy/project"
	"meshnode/cmd/meshnode/deploy/release"
	"meshnode/cmd/meshnode/deploy/rollout"
	"meshnode/cmd/meshnode/display/layout"
	"meshnode/node/portable/api"
	"meshnode/node/portable/appfile"
	"meshnode/store/spec"
)

func startVerb() verb {
	return verb{
		name: "start", args: "<script|program|app|file>... [-- args]",
		brief: "run a program that is already on the servers, or start a stopped app",
		more: []string{
			"The file extension selects the interpreter: node for .js .cjs .mjs .ts, python3 for .py, bash",
			"for .sh, ruby for .rb, php for .php, perl for .pl. Arguments after -- go to the script. The",
			"files must be at the same path on every server; to upload them, use meshnode deploy.",
			"Given an app file (- for standard input), it starts the file's apps as meshnode apply does.",
			"Running apps that have not changed are left alone; for new code: meshnode reload <file>.",
			"Without an argument it takes the app file in this folder.",
			"Times have a unit, like 30s; a bare number is in milliseconds, as in PM2. Flags of pm2 start",
			"that have no meaning here get a warning.",
		},
		examples: []string{
			"meshnode start server.js",
			"meshnode start -n api -i 4 -env NODE_ENV=production server.js -- --verbose",
			"meshnode start -mode port -port 8080 ./server",
			"meshnode start ecosystem.config.js -env production -only api,mailer",
			"meshnode start api",
		},
		groups: startFlagGroups,
		declare: func(fs *flag.FlagSet) action {
			f := &startFlags{app: appfile.NewFlags(fs), changeFlags: declareStarting(fs),
				file: declareFile(fs, "").declareSwitchEnv(fs)}
			fs.BoolVar(&f.replace, "replace", false, "replace the app with this name, worker by worker; omitted options keep their values")
			return withPM2Flags(fs, f.start)
		},
	}
}

type startFlags struct {
	*changeFlags
	app     *appfile.Flags
	file    *fileFlags
	replace bool
}

// start tells an app from a script: what has no slash and is the name of an app is that app.
func (f *startFlags) start(ctx context.Context, c *console, in input) error {
	if len(in.args) == 0 && f.app.HasConnect() {
		in.args = []string{""}
		return f.with(c, func(client *api.Client) error { return f.startNew(ctx, c, client, in) })
	}
	if len(in.args) == 0 {
		if usual := c.newCaller(nil).FindAppFile(); usual != "" {
			in.args = []string{usual}
		}
	}
	switch {
	case len(in.args) == 0:
		return usagef("nothing to start; name a script, a program, an app or an app file")
	case isFile(in.args[0]):
		return f.startFile(ctx, c, in)
	case f.file.Only != "":
		return usagef("-only needs an app file, like ecosystem.config.js")
	}
	return f.with(c, func(client *api.Client) error {
		apps, err := f.known(ctx, client, in.args)
		switch {
		case err != nil:
			return err
		case apps != nil:
			return f.startKnown(ctx, c, client, apps, in)
		}
		in, err := f.more(c, in)
		if err != nil {
			return err
		}
		return f.startNew(ctx, c, client, in)
	})
}

// more sorts out what stands behind the first script: further ones, as pm2 start takes them, or folders for -watch.
func (f *startFlags) more(c *console, in input) (input, error) {
	scripts := in.args[:1]
	for _, word := range in.args[1:] {
		info, err := os.Stat(c.path(word))
		switch {
		case err == nil && info.IsDir() && f.app.SetWatchFolder(c.path(word)):
		case err == nil && info.Mode().IsRegular() && f.app.Name() == "":
			scripts = append(scripts, word)
		default:
			return in, usagef("%q is one argument too many; put the app's arguments after --", word)
		}
	}
	in.args = scripts
	return in, nil
}

// startFile starts the apps of a file.
func (f *startFlags) startFile(ctx context.Context, c *console, in input) error {
	return f.with(c, func(client *api.Client) error {
		apps, err := f.load(ctx, c, client, in)
		if err != nil {
			return err
		}
		plan, err := planInPlace(ctx, c, client, fileApps{apps: apps, file: f.file, flags: f.app},
			planning.Options{Start: true})
		if err != nil {
			return err
		}
		return f.showAndApply(ctx, c, client, plan, "for new code: meshnode reload "+api.ShellQuote(in.args[0]))
	})
}

// load reads the app file that the arguments name. Without a client no cluster is asked what its apps were started with.
func (f *startFlags) load(ctx context.Context, c *console, client *api.Client, in input) ([]spec.App, error) {
	if len(in.args) > 1 || in.after != nil {
		return nil, usagef("too many arguments; give only one app file")
	}
	if f.replace {
		return nil, usagef("-replace cannot be used with an app file; make the change in %s", in.args[0])
	}
	return f.file.LoadWithFlags(ctx, c.newCaller(client), in.args[0], f.app)
}

// made is the app that the flags say of a script or program.
func (f *startFlags) made(c *console, script string, args []string) (spec.App, error) {
	app, warnings, err := f.app.App(c.dir, c.environ, script, args)
	c.newCaller(nil).LogWarnings(warnings)
	if err != nil {
		return app, &usageError{err: err}
	}
	return app, nil
}

// changesService reports whether flags give serves or connect to an existing app. Such flags need not be valid on their own:
// the app may have its port and mode already.
func changesService(ctx context.Context, client *api.Client, app spec.App) bool {
	if app.Name == "" || app.Service.IsZero() {
		return false
	}
	have, err := release.FetchCurrent(ctx, client, []spec.App{app})
	_, known := have[app.Name]
	return err == nil && known
}

// over is an app that takes the place of the one of its name: what no flag mentions stays as it is there.
func (f *startFlags) over(ctx context.Context, c *console, client *api.Client, app spec.App, in input) (spec.App, error) {
	have, err := release.FetchCurrent(ctx, client, []spec.App{app})
	old, known := have[app.Name]
	if err != nil || !known {
		return app, err
	}
	if err := refuseDeployed([]spec.App{app}, have); err != nil {
		return app, err
	}
	script := appfile.Script{Dir: c.dir, Name: in.args[0], Args: in.after}
	resolved, err := appfile.Resolve(old, appfile.Given{Flags: f.app, Environ: c.environ, Script: &script})
	c.newCaller(nil).LogResolved(resolved)
	if err != nil {
		return app, &usageError{err: err}
	}
	return resolved.App, release.MaskUnchangedSecrets(ctx, client, resolved.App)
}

// known returns the apps that the words name, or nil when the first is none. The node is asked before files are looked
// at, so that a missing node is the first thing told.
func (f *startFlags) known(ctx context.Context, client *api.Client, words []string) ([]string, error) {
	status, err := api.Ask(ctx, client, api.OpStatus, api.None{})
	if err != nil {
		return nil, err
	}
	all := appNames(status)
	if words[0] == allApps {
		return all, nil
	}
	if words, err = spelled(status.Apps, words); err != nil && !f.replace {
		return nil, err
	}
	if !slices.Contains(all, words[0]) || f.replace {
		return nil, nil
	}
	for _, w := range words {
		if !slices.Contains(all, w) {
			return nil, usagef("%q is not an app, but %q is; start them one by one", w, words[0])
		}
	}
	return words, nil
}

// spelled puts apps in the place of IDs, namespaces and short names. What holds a slash is a path, a name or a whole project, and
// no regular expression.
func spelled(apps []api.AppStatus, words []string) (out []string, ambiguous error) {
	for _, w := range words {
		name, err := findByName(apps, w)
		found := []string{cmp.Or(name, w)}
		if some, err := matching(apps, w); err == nil && (isWholeProject(w) || !strings.Contains(w, "/")) {
			found = some
		}
		out, ambiguous = append(out, found...), cmp.Or(ambiguous, err)
	}
	return out, ambiguous
}

func isWholeProject(word string) bool { return strings.HasSuffix(word, "/*") }

// startKnown starts stopped apps again, as they are.
func (f *startFlags) startKnown(ctx context.Context, c *console, client *api.Client, apps []string, in input) error {
	if given := f.app.GivenOptions(); len(given) > 0 || in.after != nil {
		what := "--"
		if len(given) > 0 {
			what = "-" + given[0].Flags
		}
		return usagef("cannot use %s, because %s already exists; to change it: meshnode scale, or meshnode start -replace <script>", what,
			strings.Join(apps, ", "))
	}
	if err := refuseReplaced(ctx, client, in.args); err != nil {
		return err
	}
	have, err := client.Apps(ctx, apps)
	if err != nil {
		return err
	}
	apps = slices.DeleteFunc(apps, func(name string) bool { // a retired app starts only by its own name
		isInGroup := in.args[0] == allApps || slices.Contains(in.args, have[name].ProjectName()+"/*")
		return isInGroup && (identity.FindSuccessor(have[name], have) != "" || have[name].HasLeftItsFile())
	})
	r := f.newRunner(ctx, c, client, wording{})
	r.ApplyEach(ctx, slices.DeleteFunc(slices.Clone(apps), func(name string) bool { return !have[name].Stopped }),
		rollout.Operation{Send: restartStopped})
	for _, name := range apps { // afterwards: an app may fail for lack of one that was stopped
		app := have[name]
		if app.Name = name; !app.Stopped && r.CheckRunning(ctx, app) {
			if err := f.sayRunning(ctx, c, client, name); err != nil {
				return err
			}
		}
	}
	return f.finishRollout(ctx, c, r)
}

func (f *startFlags) sayRunning(ctx context.Context, c *console, client *api.Client, name string) error {
	d, err := api.Ask(ctx, client, api.OpDescribe, api.None{}, name)
	if err == nil && f.json {
		c.say("%s runs already", name)
	} else if err == nil {
		err = c.print("%s runs already, %d of %s ready", name, d.Status.Ready, layout.Plural(d.Status.Workers, "worker"))
	}
	return err
}

// restartStopped starts one stopped app, based on the version that was read.
func restartStopped(ctx context.Context, client *api.Client, name string) (api.Change, error) {
	d, err := api.Ask(ctx, client, api.OpDescribe, api.None{}, name)
	if err != nil {
		return api.Change{}, err
	}
	app := d.App
	app.Stopped = false
	return planning.Put(ctx, client, d.App, api.StartRequest{App: app, Replace: true})
}

func (f *startFlags) startNew(ctx context.Context, c *console, client *api.Client, in input) error {
	f.app.SetRemote(release.IsRemote(ctx, client))
	release.UseServerCores(ctx, client, f.app)
	var apps []spec.App
	for _, script := range in.args {
		app, err := f.made(c, script, in.after)
		app = project.WithStartDefaults(app, spec.App{})
		if f.replace && (err == nil || changesService(ctx, client, app)) {
			app, err = f.over(ctx, c, client, app, input{args: []string{script}, after: in.after})
		} else if err == nil {
			app, err = c.newCaller(client).ScaleInPlace(ctx, app, f.app.IsSet("i") || f.app.IsSet("total"))
		}
		if err != nil {
			return err
		}
		if slices.Contains(spec.NamesOf(apps), app.Name) {
			return usagef("two of them would be called %s; start them one by one, each with a -name", app.Name)
		}
		apps = append(apps, app)
	}
	if err := warnOfApps(ctx, c, client, apps, appOrigin{}); err != nil {
		return err
	}
	plan := planning.NewPlan(planning.Cluster{}, apps, planning.Options{Replace: f.replace, Grouping: planning.OneByOne})
	return f.applyPlan(ctx, c, client, plan, wording{})
}
