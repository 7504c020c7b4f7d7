package cli

import (
	"cmp"
	"context"
	"flag"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"meshnode/cmd/meshnode/deploy/planning"
	"meshnode/cmd/meshnode/deploy/project"
	"meshnode/cmd/meshnode/deploy/release"
	"meshnode/node/portable/api"
	"meshnode/node/portable/appfile"
	"meshnode/node/portable/evidence"
	"meshnode/store/spec"
)

func changeVerb() verb {
	return verb{
		name: "change", args: "<project|app>", brief: "change variables, secrets, hosts, callers or placement without the source",
		more: []string{
			"You need neither the source nor the other secrets, and no step runs. The new values override",
			"the app file, also in later deploys. To remove one, use -env NAME- or give the flag an empty",
			"value; the next deploy then uses the file's value. -host adds a host; -host NAME- removes one.",
			"A secret that some apps have changes only for those. -secret-env file:PATH stores a file.",
		},
		examples: []string{"meshnode change shop -env LOG_LEVEL=debug", "meshnode change shop -secret-env STRIPE_KEY",
			"meshnode change shop -only mailer -on-node web-4"},
		declare: func(fs *flag.FlagSet) action {
			f, flags := declareStarting(fs), appfile.NewOverrideFlags(fs)
			f.declareLeaveFiles(fs)
			only := fs.String("only", "", "`apps` only these apps of the project, like api,mailer")
			var sharedEnv []string
			declareSharedEnv(fs, &sharedEnv)
			return func(ctx context.Context, c *console, in input) error {
				if len(in.args) != 1 ||
					in.after != nil ||
					(flags.IsEmpty() && len(sharedEnv) == 0) {
					return usagef("give one project or app, and what to change: meshnode change shop -env LOG_LEVEL=debug")
				}
				return f.with(c, func(client *api.Client) error {
					apps, err := fetchProjectApps(ctx, client, in.args[0], *only)
					if err != nil {
						return err
					}
					return f.applyOverrides(ctx, c, client, apps, overrides{flags: flags, sharedEnv: sharedEnv, namesApps: *only != ""})
				})
			}
		},
	}
}

// fetchProjectApps returns the apps of the project named by arg, or else the apps matching arg, oldest first. only is the -only filter.
func fetchProjectApps(ctx context.Context, client *api.Client, arg, only string) ([]spec.App, error) {
	status, err := api.Ask(ctx, client, api.OpStatus, api.None{})
	if err != nil {
		return nil, err
	}
	names := appsOfProject(status, arg)
	if len(names) == 0 {
		if names, err = matching(status.Apps, arg); err != nil {
			return nil, err
		}
		if main := appsOfProject(status, projectOfMainApp(status, arg)); len(main) > 0 {
			names = main
		}
	}
	if only != "" {
		candidates := slices.DeleteFunc(status.Apps, func(a api.AppStatus) bool { return !slices.Contains(names, a.App) })
		var chosen []string
		for name := range strings.FieldsFuncSeq(only, func(r rune) bool { return r == ',' }) {
			found, err := findByName(candidates, name)
			if err != nil || found == "" {
				return nil, cmp.Or(err, usagef("-only: %s has no app %q; it has %s", arg, name, strings.Join(names, ", ")))
			}
			chosen = append(chosen, found)
		}
		names = chosen
	}
	var apps []spec.App
	for _, name := range names {
		d, err := api.Ask(ctx, client, api.OpDescribe, api.None{}, name)
		if err != nil {
			return nil, err
		}
		apps = append(apps, d.App)
	}
	slices.SortFunc(apps, func(a, b spec.App) int { return int(a.Created) - int(b.Created) })
	return slices.CompactFunc(apps, isSameName), nil
}

func projectOfMainApp(status api.Status, app string) string {
	if i := slices.IndexFunc(status.Apps, func(a api.AppStatus) bool { return a.App == app && a.Main }); i >= 0 {
		return status.Apps[i].Project
	}
	return ""
}

func appsOfProject(status api.Status, project string) (names []string) {
	for _, a := range status.Apps {
		if project != "" && a.Project == project {
			names = append(names, a.App)
		}
	}
	return names
}

// overrides are what a command changes.
type overrides struct {
	flags     *appfile.Flags
	sharedEnv []string
	namesApps bool // so a secret reaches them even if they have not had it
}

// apply returns the apps with the flags.
func (o overrides) apply(c release.Caller, apps []spec.App) (wanted []spec.App, _ error) {
	files, err := c.ReadNamedFiles(o.flags, c.Dir)
	if err != nil {
		return nil, err
	}
	for key := range files {
		if stored := findStoredFile(apps, c.Dir, key); stored != "" {
			return nil, usagef("-secret-env %s: that file is stored as %s; name it so, in the top folder of the project", key, stored)
		}
	}

	for _, old := range apps {
		resolved, err := appfile.Resolve(evidence.Yield(old, o.flags), appfile.Given{Flags: o.flags, Environ: c.Environ})
		if err != nil {
			return nil, err
		}
		c.LogResolved(resolved)
		maps.Copy(resolved.App.Process.SecretEnv, files)
		wanted = append(wanted, resolved.App)
	}

	if !o.namesApps {
		c.LimitRotation(o.flags, wanted, apps)
	}
	return wanted, nil
}

// findStoredFile returns another key under which the apps have the file that a key names in a folder, or "".
func findStoredFile(apps []spec.App, dir, key string) string {
	full := filepath.Join(dir, strings.TrimPrefix(key, spec.SecretFilePrefix))
	for _, app := range apps {
		for stored := range app.Process.SecretEnv {
			name, isFile := strings.CutPrefix(stored, spec.SecretFilePrefix)
			if isFile && len(stored) > len(key) && strings.HasSuffix(full, "/"+name) {
				return stored
			}
		}
	}
	return ""
}

// applyOverrides rolls the apps out with the flags set as overrides: settings that outlast later deploys of the app file.
func (f *changeFlags) applyOverrides(ctx context.Context, c *console, client *api.Client, apps []spec.App, given overrides) error {
	flags, sharedEnv := given.flags, given.sharedEnv
	if len(apps) == 0 {
		return usagef("there are no apps")
	}
	sites := slices.DeleteFunc(slices.Clone(apps), func(app spec.App) bool { return len(app.Web.Hosts) == 0 || app.Stopped })
	if flags.IsOnly("host") && len(sharedEnv) == 0 && len(sites) == 1 {
		apps = sites
	}
	for _, name := range []string{"i", "total", "pinned", "host", "sticky"} {
		if flags.IsSet(name) && len(apps) > 1 {
			return usagef("-%s is for one app; choose one of %s with -only", name, strings.Join(spec.NamesOf(apps), ", "))
		}
	}
	opts, before := planning.Options{Project: apps[0].ProjectName(), SkipSteps: true, Grouping: planning.AsOneUnit,
		LeaveFiles: f.leaveFiles, SplitData: f.splitData, NamesServer: flags.IsSet("on-node")}, api.Apps{}
	wanted, err := given.apply(c.newCaller(client), apps)
	if err != nil {
		return &usageError{err: err}
	}
	for i, old := range apps {
		app := wanted[i]
		if len(sharedEnv) > 0 {
			app.SharedEnv = spec.UpdateSharedEnv(app.SharedEnv, sharedEnv)
		}
		for _, name := range slices.Sorted(maps.Keys(app.Env)) {
			if project.IsPublic(name) && app.Env[name] != old.Env[name] && !app.Bundle.IsZero() {
				c.say("warning: %s is built into the pages of %s, so they get the new value only with the next deploy", name, app.Name)
			}
		}
		c.newCaller(client).WarnOfEnvChanges(old, app)
		if flags.IsSet("total") && !flags.IsSet("pinned") {
			app = evidence.KeepPin(app, old)
		}
		if old.Step.IsZero() || flags.IsSet("pinned") { // a run-once step is placed with the app that owns the files
			c.newCaller(client).PinToSharedFiles(&app, flags.IsSet("pinned") || old.Placement.Total == 1)
		}
		// Lasting drops a worker replacement order that was requested for one release only.
		app.Order = app.Order.Lasting()
		if wanted[i], before[old.Name] = app, old; old.ProjectName() != opts.Project {
			opts.Project = ""
		}
	}
	plan, err := c.newCaller(client).MakePlan(ctx, before, wanted, opts)
	if err != nil {
		return err
	}
	for _, app := range wanted {
		c.newCaller(client).WarnOfState(ctx, app, before[app.Name], false)
	}
	defer c.newCaller(client).ReportLateChoices(ctx, wanted)
	return f.applyPlan(ctx, c, client, plan, wording{})
}

func isSameName(a, b spec.App) bool { return a.Name == b.Name }
