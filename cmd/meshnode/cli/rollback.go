package cli

import (
	"context"
	"flag"
	"slices"
	"strconv"
	"strings"

	"meshnode/cmd/meshnode/deploy/planning"
	"meshnode/cmd/meshnode/deploy/rollout"
	"meshnode/node/portable/api"
)

func rollbackVerb() verb {
	return verb{
		name: "rollback", args: "<project|app> [release]", brief: "undo a project's last deploy, or return one app to an earlier release",
		more: []string{
			"For a project, all apps return to their state before its last deploy, and no step runs. With a",
			"release number, or the name of another app of the project, only that app rolls back. The old",
			"release returns under a new number, on all servers at once.",
			"Secrets, passwords and address rules keep their current values, except after a change command.",
			"During a rollout, rollback cancels it. After a refused release it changes nothing.",
			"Deployed files come back with their release. For an app that runs in place, put the old files",
			"back first.",
		},
		examples: []string{"meshnode rollback api", "meshnode rollback api 3"},
		declare: func(fs *flag.FlagSet) action {
			f := declareChange(fs)
			force := fs.Bool("force", false, "roll back further: past a deploy that was rolled back automatically, or past setting changes")
			oldSecrets := fs.Bool("old-secrets", false, "also restore the former secrets, passwords and address rules")
			return func(ctx context.Context, c *console, in input) error {
				args := append(in.args, in.after...)
				if len(args) < 1 || len(args) > 2 {
					return usagef("give a project or an app, and optionally a release: meshnode rollback api 3")
				}
				release := uint64(0)
				if len(args) == 2 {
					n, err := strconv.ParseUint(args[1], 10, 64)
					if err != nil || n == 0 {
						return usagef("%q is not a valid release number; see: meshnode releases %s", args[1], api.ShellQuote(args[0]))
					}
					release = n
				}
				if args[0] == allApps {
					return usagef("name one app; each app has its own release numbers")
				}
				return changeNamed(f, &fileFlags{}, appVerb{
					takesProject: true,
					Operation: rollout.Operation{IsRollback: true,
						Send: func(ctx context.Context, client *api.Client, name string) (api.Change, error) {
							if release == 0 {
								how := projectChoice{args[0], *force, *oldSecrets}
								if changed, whole, err := rollBackProject(ctx, c, client, name, how); whole {
									return changed, err
								}
							}
							request := api.RollbackRequest{Release: release, OldSecrets: *oldSecrets}
							changed, err := api.Ask(ctx, client, api.OpRollback, request, name)
							if err == nil && changed.Deployment == 0 {
								sayFormer(ctx, c, client, changed)
							}
							warnOfGuards(c, changed)
							return changed, err
						}},
				})(ctx, c, input{args: args[:1]})
			}
		},
	}
}

// projectChoice is what the command line says about a project's rollback.
type projectChoice struct {
	word              string
	force, oldSecrets bool
}

// rollBackProject takes back the project of that name, or that of an app in a file. whole is false if a single app is meant.
func rollBackProject(ctx context.Context, c *console, client *api.Client, name string, how projectChoice) (_ api.Change, whole bool,
	_ error) {
	status, err := api.Ask(ctx, client, api.OpStatus, api.None{})
	if err != nil {
		return api.Change{}, true, err
	}
	own := ""
	if i := slices.IndexFunc(status.Apps, func(a api.AppStatus) bool { return a.App == name }); i >= 0 {
		own = status.Apps[i].Project
	}
	byFile, app := isFile(how.word), name
	switch {
	case len(appsOfProject(status, how.word)) > 0:
		name = how.word
	case byFile && own != "" || projectOfMainApp(status, how.word) != "":
		name = own
	case how.word != name && strings.Contains(how.word, "/"): // shop/shop is the app, and not its project
		return api.Change{}, false, nil
	}
	apps, open := appsOfProject(status, name),
		slices.ContainsFunc(status.Deployments, func(d api.Deployment) bool { return d.Project == name })
	if !open && (len(apps) == 0 || len(apps) == 1 && apps[0] == app && !how.force) {
		if len(appsOfProject(status, own)) > 1 && len(status.Deployments) == 0 {
			c.say("only %s goes back; for all apps of its project: meshnode rollback %s", app, api.ShellQuote(own))
		}
		return api.Change{}, false, nil
	}
	d, err := api.Ask(ctx, client, api.OpRollbackProject, api.ProjectRollbackRequest{Force: how.force, OldSecrets: how.oldSecrets}, name)
	for _, note := range d.Notes {
		c.say("warning: %s", note)
	}
	if err == nil && d.ID == 0 {
		err = planning.ErrUnchanged
	}
	return api.Change{App: app, Deployment: d.ID}, true, err
}

// sayFormer says what a rollback has brought back. Where releases differ by their files alone that is nothing but new processes.
func sayFormer(ctx context.Context, c *console, client *api.Client, changed api.Change) {
	list, err := api.Ask(ctx, client, api.OpReleases, api.None{}, changed.App)
	if err != nil || len(list) == 0 || list[0].Release != changed.Release {
		return // or a release that was being rolled out is taken back, and there is no new one
	}
	switch r := list[0]; {
	case r.Deployed != nil:
		c.say("%s: release %d has the files of an earlier deploy (%s)", changed.App, r.Release, deployedText(*r.Deployed))
	case r.Same != 0:
		c.say("%s: release %d has the settings of release %d; files in place are not restored", changed.App, r.Release, r.Same)
	case len(r.Changed) == 0:
		c.say("%s: release %d has the same settings as the previous one, and runs the files now on the servers; for older code, "+
			"restore the files, then: meshnode reload %s", changed.App, r.Release, api.ShellQuote(changed.App))
	}
}

// warnOfGuards says that a rollback has brought back passwords, secrets or address rules of its release, which may open a site.
func warnOfGuards(c *console, changed api.Change) {
	if changed.Guards != "" {
		c.say("warning: for %s the rollback %s; to keep the newer settings, set them again now", changed.App, changed.Guards)
	}
}
