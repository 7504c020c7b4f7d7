package cli

import (
	"context"
	"errors"
	"flag"
	"strings"

	"meshnode/cmd/meshnode/deploy/planning"
	"meshnode/cmd/meshnode/deploy/project"
	"meshnode/cmd/meshnode/deploy/rollout"
	"meshnode/node/portable/api"
	"meshnode/node/portable/appfile"
	"meshnode/store/spec"
)

func applyVerb() verb {
	return verb{
		name: "apply", args: "[file]", brief: "start or update the apps of a file whose programs are already on the servers",
		more: []string{
			"The file describes its apps completely: a key that you remove is reset. Unchanged apps are",
			"left alone, stopped ones stay stopped, and apps that are not in the file are not touched. To",
			"preview: meshnode plan. The default file is the one in this folder, like ecosystem.config.js;",
			"- is standard input. Without -env, apps keep their environment; -env default selects none.",
			"From a laptop, cwd names the folder on the servers.",
		},
		examples: []string{"meshnode apply ecosystem.config.js -env production", "meshnode apply meshnode.yaml -only api,mailer"},
		declare: func(fs *flag.FlagSet) action {
			f, file := declareStarting(fs), declareFile(fs, "env").declareSwitchEnv(fs)
			return func(ctx context.Context, c *console, in input) error {
				word, err := c.oneFile(in)
				if err != nil {
					return err
				}
				return f.applyFile(ctx, c, file, word, planning.Options{})
			}
		},
	}
}

// renew is the whole of a verb that replaces workers: those of apps by name, or those of an app file, after making the apps what it says.
func renew(fs *flag.FlagSet, order spec.Order) action {
	v := appVerb{sparesSteps: true}
	f, file := declareStarting(fs), declareFile(fs, "env").declareSwitchEnv(fs)
	allow := declareProductionSecrets(fs)
	v.Send = func(ctx context.Context, client *api.Client, name string) (api.Change, error) {
		request := api.ReloadRequest{Order: order, AllowProductionSecrets: *allow, SkipTrial: f.skipTrial}
		return api.Ask(ctx, client, api.OpReload, request, name)
	}
	fs.BoolVar(&file.UpdateEnv, "update-env", false, "with an app file: let your shell's secrets replace the stored ones")
	return withPM2Flags(fs, func(ctx context.Context, c *console, in input) error {
		args := append(in.args, in.after...)
		if len(args) != 1 || !isFile(args[0]) {
			return changeNamed(f, file, v)(ctx, c, in)
		}
		return f.applyFile(ctx, c, file, args[0], planning.Options{Renew: true, Order: order, AllowProductionSecrets: *allow})
	})
}

// applyFile makes the apps of a file what it says.
func (f *changeFlags) applyFile(ctx context.Context, c *console, file *fileFlags, word string, o planning.Options) error {
	return f.with(c, func(client *api.Client) error {
		apps, err := file.Load(ctx, c.newCaller(client), word)
		if err != nil {
			return err
		}
		plan, err := planInPlace(ctx, c, client, fileApps{apps: apps, file: file}, o)
		if err != nil {
			return err
		}
		return f.showAndApply(ctx, c, client, plan, "")
	})
}

// fileApps are the apps of a file that run where their files lie.
type fileApps struct {
	apps  []spec.App
	file  *fileFlags
	flags *appfile.Flags // that stand beside the file; nil if none can
}

// planInPlace returns the plan for such apps, and prints its warnings.
func planInPlace(ctx context.Context, c *console, client *api.Client, f fileApps, o planning.Options) (planning.Plan, error) {
	have, err := f.file.ResolveInPlace(ctx, c.newCaller(client), f.apps, f.flags, func(have api.Apps) error {
		return errors.Join(refuseDeployed(f.apps, have), project.CheckInPlaceClashes(f.apps, have, f.file.GuessedNames()))
	})
	if err == nil {
		err = warnOfApps(ctx, c, client, f.apps, appOrigin{fromFile: true})
	}
	if err != nil {
		return planning.Plan{}, err
	}
	for i, app := range f.apps {
		f.apps[i] = project.WithStartDefaults(app, have[app.Name])
		if have[app.Name].Name == "" {
			f.apps[i], err = c.newCaller(client).ScaleInPlace(ctx, f.apps[i], f.file.NamesNumber(app.Name))
		}
		if err != nil {
			return planning.Plan{}, err
		}
		c.newCaller(client).PreserveSecrets(have[app.Name], app)
		if old := have[app.Name]; old.Name != "" && !project.AreNested(old.Dir, app.Dir) &&
			(spec.Origins{project.Origin(app.Dir)}).IsOtherRepository(spec.Origins{project.Origin(old.Dir)}) {
			c.say("warning: this replaces %s of another repository, in %s; to have both, rename one, or use: meshnode deploy", app.Name,
				old.Dir)
		}
	}
	return c.newCaller(client).MakePlan(ctx, have, f.apps, o)
}

// showAndApply prints what changes, and carries it out. remedy says what to do with an app that has not changed.
func (f *changeFlags) showAndApply(ctx context.Context, c *console, client *api.Client, plan planning.Plan, remedy string) error {
	if text := plan.Summary(); text != "" {
		c.say("%s", strings.TrimSuffix(text, "\n"))
	}
	return f.applyPlan(ctx, c, client, plan, wording{unchanged: remedy, done: func(o rollout.Outcome) string {
		if plan.Find(o.App).Want.Stopped {
			return o.App + ": is saved and stopped; start it with: meshnode start " + api.ShellQuote(o.App)
		}
		return o.Text()
	}})
}
