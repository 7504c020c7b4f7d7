package cli

import (
	"cmp"
	"context"
	"flag"
	"maps"
	"slices"
	"strings"

	"meshnode/cmd/meshnode/project"
	"meshnode/cmd/meshnode/rollout"
	"meshnode/node/api"
	"meshnode/node/appfile"
	"meshnode/store/spec"
)

func changeVerb() verb {
	return verb{
		name: "change", args: "<project|app>", brief: "change variables, secrets, hosts or placement, without the source",
		more: []string{
			"It needs neither the source nor the other secrets, and runs no step. What it sets outlasts",
			"later deploys of the app file. -env NAME-, or a flag with an empty value, removes a setting,",
			"and the next deploy takes the file's.",
		},
		examples: []string{"meshnode change shop -env LOG_LEVEL=debug", "meshnode change shop -secret-env STRIPE_KEY",
			"meshnode change shop -only mailer -on-node web-4"},
		declare: func(fs *flag.FlagSet) action {
			f, flags := declareStarting(fs), appfile.NewOverrideFlags(fs)
			f.declareLeaveFiles(fs)
			only := fs.String("only", "", "`apps` only these apps of the project, like api,mailer")
			return func(ctx context.Context, c *console, in input) error {
				if len(in.args) != 1 || in.after != nil || flags.Empty() {
					return usagef("give one project or app, and what changes: meshnode change shop -env LOG_LEVEL=debug")
				}
				return f.with(c, func(client *api.Client) error {
					apps, err := projectApps(ctx, client, in.args[0], *only)
					if err != nil {
						return err
					}
					return f.override(ctx, c, client, apps, flags)
				})
			}
		},
	}
}

// projectApps returns the apps of a project, or else those that the word means, oldest first.
func projectApps(ctx context.Context, client *api.Client, word, only string) ([]spec.App, error) {
	status, err := api.Ask(ctx, client, api.OpStatus, api.None{})
	if err != nil {
		return nil, err
	}
	names := appsOfProject(status, word)
	if len(names) == 0 {
		if names, err = matching(status.Apps, word); err != nil {
			return nil, err
		}
		if main := appsOfProject(status, projectOfMainApp(status, word)); len(main) > 0 {
			names = main
		}
	}
	if only != "" {
		candidates := slices.DeleteFunc(status.Apps, func(a api.AppStatus) bool { return !slices.Contains(names, a.App) })
		var chosen []string
		for name := range strings.FieldsFuncSeq(only, func(r rune) bool { return r == ',' }) {
			found, err := findByName(candidates, name)
			if err != nil || found == "" {
				return nil, cmp.Or(err, usagef("-only: %s has no app %q; it has %s", word, name, strings.Join(names, ", ")))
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

// projectOfMainApp returns the project for which the name of an app stands; empty if it stands for none.
func projectOfMainApp(status api.Status, word string) string {
	if i := slices.IndexFunc(status.Apps, func(a api.AppStatus) bool { return a.App == word && a.Main }); i >= 0 {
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

func (f *changeFlags) override(ctx context.Context, c *console, client *api.Client, apps []spec.App, flags *appfile.Flags) error {
	if len(apps) == 0 {
		return usagef("there are no apps")
	}
	for _, name := range []string{"i", "total", "pinned", "host"} {
		if flags.Says(name) && len(apps) > 1 {
			return usagef("-%s is for one app; choose one of %s with -only", name, strings.Join(spec.NamesOf(apps), ", "))
		}
	}
	o, before := rollout.Options{Project: apps[0].ProjectName(), SkipSteps: true, Grouping: rollout.AsOneUnit,
		LeaveFiles: f.leaveFiles || flags.Says("on-node")}, api.Apps{}
	var wanted []spec.App
	for _, old := range apps {
		app, err := flags.Override(old, c.environ, false)
		if err != nil {
			return &usageError{err: err}
		}
		for _, name := range slices.Sorted(maps.Keys(app.Env)) {
			if project.IsPublic(name) && app.Env[name] != old.Env[name] && !app.Bundle.IsZero() {
				c.say("warning: builds write %s into the pages of %s, so they get the new value with the next deploy", name, app.Name)
			}
		}
		warnOfReplaced(c, old, app)
		if old.Step.IsZero() || flags.Says("pinned") { // a step runs where the app with the files does
			c.pinToSharedFiles(&app, flags.Says("pinned") || old.Placement.Total == 1)
		}
		app.Order = app.Order.Lasting()
		if wanted, before[old.Name] = append(wanted, app), old; old.ProjectName() != o.Project {
			o.Project = ""
		}
	}
	plan, err := makePlan(ctx, c, client, planInput{before, wanted}, o)
	if err != nil {
		return err
	}
	return f.applyPlan(ctx, c, client, plan, wording{})
}
