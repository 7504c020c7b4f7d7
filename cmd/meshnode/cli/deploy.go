package cli

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"maps"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"meshnode/cmd/meshnode/project"
	"meshnode/cmd/meshnode/rollout"
	"meshnode/node/api"
	"meshnode/node/config/appfile"
	"meshnode/store/spec"
)

func deployVerb() verb {
	return verb{
		name: "deploy", args: "[folder|script|file] [-- args]", brief: "upload a project to every server and run it, without downtime",
		more: []string{
			"It uploads the folder with node_modules, except .git and what .meshnodeignore lists. If native",
			"modules do not fit the servers, as from a Mac, a server installs and builds. The app file says",
			"what to run. Without one, name a script, or the start script of package.json runs.",
			"",
			"The apps of a file deploy as one unit, even if you interrupt this command. If one fails, all",
			"go back. To go back later: meshnode rollback.",
			"",
			"Each release has its own folder. Files that an app writes there are gone with the next",
			"release, unless shared_paths or -shared lists them. Without an app file, a flag that you leave",
			"out keeps its value; to reset it, leave it empty: -user '', -pinned=false, -env A-.",
		},
		examples: []string{"meshnode deploy", "meshnode deploy -n shop -i max server.js",
			"meshnode deploy -build 'npm ci && npm run build'", "meshnode deploy -canary 1",
			"meshnode deploy -stage staging", "meshnode deploy -dry-run"},
		groups: deployGroups,
		declare: func(fs *flag.FlagSet) action {
			f := &deployFlags{startFlags: startFlags{app: appfile.NewFlags(fs), changeFlags: declareStarting(fs), file: declareFile(fs, "")}}
			fs.Func("build", "`command` run this in the folder before it is uploaded", func(command string) error {
				f.build = &command
				return nil
			})
			fs.Func("canary", "`n` try the release on n servers, or on a share of the connections like 10%, until: meshnode promote",
				f.canaries)
			fs.Func("shared", "`path` a file or folder that outlasts releases; repeat it for more", func(path string) error {
				if path == "" { // none of the earlier ones
					f.shared, f.unshared = nil, true
					return nil
				}
				path = filepath.ToSlash(filepath.Clean(path))
				f.shared = append(f.shared, path)
				return spec.ValidateShared(path)
			})
			f.server.declareFlags(fs)
			fs.BoolVar(&f.dryRun, "dry-run", false, "build and compare, show what would change, and send nothing")
			fs.Func("stage", "`name` deploy a copy beside the project, like staging, with its own apps, hosts and data",
				func(name string) error {
					f.file.cluster.Stage = name
					return appfile.ValidateStage(name)
				})
			return withPM2(fs, f.deploy)
		},
	}
}

type deployFlags struct {
	startFlags
	build    *string                      // nil = not given
	canary   struct{ servers, share int } // share is of the connections, in percent
	shared   []string
	dryRun   bool
	server   serverBuild
	unshared bool // unshared: shared is all there is to be.
}

// canaries reads a number of servers, or a share of the connections.
func (f *deployFlags) canaries(word string) (err error) {
	share, ofConnections := strings.CutSuffix(word, "%")
	n, err := strconv.Atoi(share)
	switch {
	case ofConnections && (err != nil || n < 1 || n > 99):
		return fmt.Errorf("%q is no share from 1%% to 99%%", word)
	case err != nil || n < 1:
		return fmt.Errorf("%q is no number of servers, and no share of the connections like 10%%", word)
	case ofConnections:
		f.canary.share = n
	default:
		f.canary.servers = n
	}
	return nil
}

func (f *deployFlags) deploy(ctx context.Context, c *console, in input) error {
	return f.with(c, func(client *api.Client) error {
		p, err := f.find(ctx, c, client, in)
		if err != nil {
			return err
		}
		made, err := f.pack(ctx, c, client, &p)
		if err != nil {
			return err
		}
		if err := warnOfApps(ctx, c, client, p.Apps, appOrigin{fromFile: p.File != "", deployed: true}); err != nil {
			return err
		}
		req, stage := api.DeployRequest{Project: p.Name(), Canary: f.canary.servers, Share: f.canary.share}, f.file.cluster.Stage
		needsNoPin := p.ShareWithSteps()
		for _, app := range p.Apps {
			p.WarnOfStandalone(app)
			old := p.Have[app.Name]
			made.Project = cmp.Or(old.Bundle.Project, req.Project)
			now := f.wanted(old, project.InRelease(p.WithPackages(app), p.Root), made)
			for i, shared := range now.Bundle.SharedPaths {
				now.Bundle.SharedPaths[i] = path.Join(p.Within, shared)
			}
			unpinned := len(f.file.keys) == 0 && old.Placement.Total == 1 && len(old.Bundle.SharedPaths) > 0
			if !needsNoPin[app.Name] {
				c.pinToSharedFiles(&now, unpinned || f.app.Says("pinned") || slices.Contains(f.file.keys[app.Name], "pinned") ||
					slices.Contains(now.Overrides(), spec.PinnedOverride))
			}
			sayUnshared(c, old, now)
			warnOfReplaced(c, old, now)
			guardSecrets(c, old, now)
			if req.Apps = append(req.Apps, now.InStage(stage)); stage != "" {
				warnOfSameValues(ctx, c, client, now, stage)
			}
		}
		if err := p.CheckSharedFiles(req.Apps); err != nil {
			return &usageError{err: err}
		}
		if p.File != "" && f.file.only == "" {
			p.WarnOfLeftApps(ctx, client)
		}
		if err := f.completeRelease(ctx, c, client, &p, req); err != nil {
			return err
		}
		plan, err := makePlan(ctx, client, p.Have, req.Apps, rollout.Options{Start: true, Grouping: rollout.AsOneUnit, Project: req.Project,
			Canary: req.Canary, Share: req.Share})
		if err != nil {
			return err
		} else if f.dryRun {
			return f.showDryRun(c, plan, p.OnServer)
		}
		err = f.applyPlan(ctx, c, client, plan, wording{unchanged: "it runs on these files already; for new processes: meshnode reload"})
		if err == nil && !f.detach {
			sayKeptAssets(ctx, c, client, p, req.Apps)
		}
		if err != nil && p.LacksModules() {
			c.say("there is no node_modules in %s, and package.json names dependencies: install them before, or with -build 'npm ci'; "+
				"to have a server install them: -build-on server",
				p.Root)
		}
		return err
	})
}

func (f *deployFlags) showDryRun(c *console, plan rollout.Plan, onServer bool) error {
	if onServer {
		c.say("a server would install and build; whether that changes any file is not known before, so only settings are compared")
	}
	for _, change := range plan.Changes {
		old := change.Before
		if old.Rollout.Hold > 0 {
			c.say("%s is a canary: a deploy changes nothing before a promote or a rollback", change.App)
		}
		if change.Want.LooksLikeStep() && (!old.SameProcess(change.Want) || old.Step.State == spec.Failed) {
			c.say("%s would run", change.App)
		}
	}
	return f.printPlan(c, plan)
}

// wanted is an app as it is to run on the files that were packed.
func (f *deployFlags) wanted(old, app spec.App, made spec.Bundle) spec.App {
	if f.unshared && len(f.file.keys) == 0 { // a file says which there are
		app.Bundle.SharedPaths = nil
	}
	for _, path := range f.shared {
		if !slices.Contains(app.Bundle.SharedPaths, path) {
			app.Bundle.SharedPaths = append(app.Bundle.SharedPaths, path)
		}
	}
	made.SharedPaths = app.Bundle.SharedPaths
	app = rollout.BaseOn(app, old, true)
	if !project.UsesFiles(app) {
		return app // a new release would reset its connections
	}
	app.Bundle = made
	return app
}

// pinToSharedFiles keeps the only worker of an app where its shared files are, unless the operator has decided about that.
func (c *console) pinToSharedFiles(app *spec.App, decided bool) {
	paths := strings.Join(app.Bundle.SharedPaths, ", ")
	switch {
	case app.Placement.Total != 1 || app.Placement.Pinned || paths == "":
	case decided:
		c.say("warning: %s may move to a server that has none of its shared files (%s); pinned keeps it where they are", app.Name, paths)
	default:
		app.Placement.Pinned = true
		c.say("%s is pinned: it stays on the server where its shared files are (%s), also while that one is away; "+
			"pinned: false, or -pinned=false, lets it go on without them", app.Name, paths)
	}
}

// warnOfReplaced says what a change does to an app's variables that is easily overlooked.
func warnOfReplaced(c *console, old, app spec.App) {
	switch was, is := old.Process.Environment, app.Process.Environment; {
	case old.Name == "" || was == is:
	case is == "":
		c.say("warning: %s runs with -env %s, and this replaces it with -env %s", app.Name, was, appfile.NoEnv)
	default:
		c.say("warning: %s runs with -env %s, and this replaces it with -env %s; for a copy beside it: meshnode deploy -stage %[3]s",
			app.Name, cmp.Or(was, appfile.NoEnv), is)
	}
	for _, name := range slices.Sorted(maps.Keys(old.Process.SecretEnv)) {
		if _, plain := app.Env[name]; plain && app.Process.SecretEnv[name] == "" {
			c.say("warning: %s is no secret any more in %s; to keep it one, give it with -secret-env", name, app.Name)
		}
	}
}

// sayUnshared says which data the next release does not see, though the one before did.
func sayUnshared(c *console, old, app spec.App) {
	for _, path := range old.Bundle.SharedPaths {
		if !slices.ContainsFunc(app.Bundle.SharedPaths, func(now string) bool { return spec.Within(path, now) }) {
			c.say("warning: %s is no shared path of %s any more: the new release has what was deployed there, and what the app has written stays behind; it is back with -shared %s, or in shared_paths", path, app.Name, path)
		}
	}
}

// rememberOwn is remember with the flags that only deploy has: without them data would be out of sight, or an old build be deployed.
func (f *deployFlags) rememberOwn(ctx context.Context, c *console, client *api.Client, p *project.Project) (err error) {
	for _, app := range p.Apps {
		old := p.Have[app.Name]
		// The first release that could deploy noted neither its flags nor the project's origin.
		if typed := appfile.UnrecordedFlags(old, app, p.Within); len(typed) > 0 {
			if d, err := api.Ask(ctx, client, api.OpDescribe, api.None{}, app.Name); err != nil || d.From == "" {
				c.say("%s keeps -%s, which the file does not say; an empty value resets a flag", app.Name, strings.Join(typed, " -"))
				old.Process.Typed = typed
				p.Have[app.Name] = old
			}
		}
	}
	if err := remember(c, p.Apps, p.Have, f.app); err != nil {
		return err
	}
	for i := range p.Apps {
		app := &p.Apps[i]
		if *app, err = f.app.Override(*app, c.environ, true); err != nil {
			return &usageError{err: err}
		}
		var typed []string
		for _, word := range app.Process.Typed {
			name, value, _ := strings.Cut(word, "=")
			switch {
			case name == "shared" && (f.unshared || slices.Contains(f.shared, value)), name == "build" && f.build != nil:
				continue
			case name == "shared" && !slices.Contains(app.Bundle.SharedPaths, value):
				app.Bundle.SharedPaths = append(app.Bundle.SharedPaths, value)
			case name == "build":
				app.Bundle.Build = cmp.Or(app.Bundle.Build, value)
			}
			typed = append(typed, word)
		}
		for _, path := range f.shared {
			typed = append(typed, "shared="+path)
		}
		if build := f.buildOr(""); build != "" {
			typed = append(typed, "build="+build)
		}
		app.Process.Typed = typed
	}
	warnOfMissingVariables(c, p.Apps, p.Have)
	return nil
}
