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

	"meshnode/cmd/meshnode/identity"
	"meshnode/cmd/meshnode/kinds"
	"meshnode/cmd/meshnode/project"
	"meshnode/cmd/meshnode/rollout"
	"meshnode/node/api"
	"meshnode/node/appfile"
	"meshnode/store/spec"
)

func deployVerb() verb {
	return verb{
		name: "deploy", args: "[folder|script|file] [-- args]", brief: "upload a project to every server and run it, without downtime",
		more: []string{
			"The app file says what to run. Without one, name a script, or the kind of project decides:",
			"a start script, a Procfile, Next.js, Vite and others. The folder is uploaded with node_modules,",
			"except .git and what .meshnodeignore lists. If packages or the build's output are missing, out",
			"of date or made for a Mac, a server installs and builds.",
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
			f.declareLeaveFiles(fs)
			f.allowProductionSecrets = declareProductionSecrets(fs)
			fs.Func("project", "`name` deploy as this project, whatever the folder looks like", func(name string) error {
				f.project = name
				return spec.ValidateProject(name)
			})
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
	build                  *string                      // nil = not given
	canary                 struct{ servers, share int } // share is of the connections, in percent
	shared                 []string
	dryRun                 bool
	project                string // of -project
	id                     folderProject
	allowProductionSecrets *bool
	server                 serverBuild
	unshared               bool // unshared: shared is all there is to be.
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
		f.id.announce(c, p.Apps, p.Have)
		made, err := f.pack(ctx, c, client, &p)
		if err == nil {
			err = warnOfApps(ctx, c, client, p.Apps, appOrigin{fromFile: p.File != "", deployed: true})
		}
		if err != nil {
			return err
		}
		apps := f.releaseApps(ctx, c, client, &p, made)
		if err := p.CheckSharedFiles(apps); err != nil {
			return &usageError{err: err}
		}
		if err := f.completeRelease(ctx, c, client, &p, apps); err != nil {
			return err
		}
		plan, err := f.planRelease(ctx, c, client, p, apps)
		if err != nil {
			return err
		} else if f.dryRun {
			return f.showDryRun(c, plan, f.server.hasWork(&p))
		}
		err = f.applyPlan(ctx, c, client, plan, wording{unchanged: "it runs on these files already; for new processes: meshnode reload",
			done: func(o rollout.Outcome) string {
				if c := plan.Find(o.App); c.Want.Stopped && c.Before.Name != "" && !c.Before.Stopped {
					return o.App + ": is replaced and stopped; once you need no rollback: meshnode delete " +
						quoteFullName(f.id.Project, o.App)
				}
				return o.Text()
			}})
		if err == nil && !f.detach {
			f.id.warnOfSharedHosts(c, apps)
			sayKeptAssets(ctx, c, client, p, apps)
			warnOfFailedRequests(ctx, c, client, plan)
			f.adviseDNS(ctx, c, client, plan)
		}
		return err
	})
}

// releaseApps returns the project's apps as they run on the packed files, and prints the warnings about them.
func (f *deployFlags) releaseApps(ctx context.Context, c *console, client *api.Client, p *project.Project, made spec.Bundle) (
	apps []spec.App,
) {
	stage, needsNoPin := f.file.cluster.Stage, p.ShareWithSteps()
	for _, app := range p.Apps {
		p.WarnOfStandalone(app)
		old := p.Have[app.Name]
		made.Project = cmp.Or(old.Bundle.Project, f.id.Project)
		now := f.wanted(project.InRelease(app, p.Root), made).InStage(stage)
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
		if apps = append(apps, now); stage != "" {
			warnOfSameValues(ctx, c, client, now, f.id.originalOf(app.Name, stage))
		}
	}
	return apps
}

// planRelease returns the plan of a deploy.
func (f *deployFlags) planRelease(ctx context.Context, c *console, client *api.Client, p project.Project, apps []spec.App) (
	rollout.Plan, error,
) {
	o := rollout.Options{Start: true, Grouping: rollout.AsOneUnit, Project: f.id.Project, Canary: f.canary.servers, Share: f.canary.share,
		LeaveFiles: f.leaveFiles}
	if f.id.current {
		o.Source, o.Renamed, o.StopsRenamed = &f.id.Source, f.id.Renamed, f.id.cluster.Recording
		o.AllowProductionSecrets = *f.allowProductionSecrets
	}
	if len(o.Renamed) > 0 && o.Canary+o.Share > 0 {
		return rollout.Plan{}, usagef("a renamed app cannot be a canary; deploy the new name without -canary first")
	}
	left := f.id.Decision
	if !o.StopsRenamed {
		left.Renamed = nil
	}
	if (p.File != "" || p.Kind == kinds.Procfile) && f.file.only == "" {
		for _, name := range identity.ListLeftApps(left, f.id.cluster) {
			c.say("warning: %s is not in the file any more, and keeps its former files; to end it: meshnode delete %s", name,
				api.Word(name))
		}
	}
	have := api.Apps{}
	for _, old := range p.Have {
		have[old.Name] = old
	}
	return makePlan(ctx, c, client, planInput{have, apps}, o)
}

// showDryRun prints what a deploy would change.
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
func (f *deployFlags) wanted(app spec.App, made spec.Bundle) spec.App {
	if f.unshared && len(f.file.keys) == 0 { // a file says which there are
		app.Bundle.SharedPaths = nil
	}
	for _, path := range f.shared {
		if !slices.Contains(app.Bundle.SharedPaths, path) {
			app.Bundle.SharedPaths = append(app.Bundle.SharedPaths, path)
		}
	}
	made.SharedPaths = app.Bundle.SharedPaths
	app = app.WithDefaults()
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
		app.Placement.Pinned = true // the plan says where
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
