package cli

import (
	"context"
	"errors"
	"flag"
	"strings"

	"meshnode/cmd/meshnode/project"
	"meshnode/node/api"
	"meshnode/node/config/appfile"
	"meshnode/store/spec"
)

func applyVerb() verb {
	return verb{
		name: "apply", args: "[file]", brief: "start or update the apps of a file whose programs are on the servers already",
		more: []string{
			"The file describes its apps completely: a key that you remove is reset. Unchanged apps are",
			"left alone, stopped ones stay stopped, and apps that are not in the file are not touched. To",
			"preview: meshnode plan. The default file is the one in this folder, like ecosystem.config.js;",
			"- is standard input. Without -env, apps keep their environment; -env default selects none.",
			"From a laptop, cwd names the folder on the servers.",
		},
		examples: []string{"meshnode apply ecosystem.config.js -env production", "meshnode apply meshnode.yaml -only api,mailer"},
		declare: func(fs *flag.FlagSet) action {
			f, file := declareStarting(fs), declareFile(fs, "env")
			return func(ctx context.Context, c *console, in input) error {
				word, err := c.oneFile(in)
				if err != nil {
					return err
				}
				return f.applyFile(ctx, c, file, word, fileChange{})
			}
		},
	}
}

// fileChange is what a verb does with the apps of a file beside making them what the file says.
type fileChange struct {
	start  bool           // start stopped apps
	renew  bool           // replace the workers of unchanged apps
	order  spec.Order     // of replacing them; empty = the app's own
	remedy string         // what to do with an app that has not changed
	flags  *appfile.Flags // flags stand beside the file; nil = none can
}

// renew is the whole of a verb that replaces workers: those of apps by name, or those of an app file, after making the apps what it says.
func renew(fs *flag.FlagSet, order spec.Order, ch change) action {
	f, file := declareStarting(fs), declareFile(fs, "env")
	fs.Bool("update-env", false, "PM2's; an app file's variables hold without it")
	return withPM2(fs, func(ctx context.Context, c *console, in input) error {
		args := append(in.args, in.after...)
		if len(args) != 1 || !isFile(args[0]) {
			return changeNamed(f, file, ch)(ctx, c, in)
		}
		return f.applyFile(ctx, c, file, args[0], fileChange{renew: true, order: order})
	})
}

// errUnchanged is why nothing was done with an app.
var errUnchanged = errors.New("unchanged")

// applyFile reads a file and carries it out.
func (f *changeFlags) applyFile(ctx context.Context, c *console, file *fileFlags, word string, ch fileChange) error {
	return f.apply(ctx, c, file, func(client *api.Client) ([]spec.App, error) { return file.loadFor(ctx, c, client, word) }, ch)
}

// apply carries out the apps of a file. What changes is shown before.
func (f *changeFlags) apply(ctx context.Context, c *console, file *fileFlags, load func(*api.Client) ([]spec.App, error), ch fileChange) error {
	return f.with(c, func(client *api.Client) error {
		apps, err := load(client)
		if err != nil {
			return err
		}
		have, err := existing(ctx, client, apps)
		if err == nil {
			err = errors.Join(refuseDeployed(apps, have), project.RefuseElsewhere(apps, have, file.guessed()),
				remember(c, apps, have, ch.flags))
		}
		if err != nil {
			return err
		}
		if err := warnOfApps(ctx, c, client, apps, appOrigin{fromFile: true}); err != nil {
			return err
		}
		names := make([]string, len(apps))
		want := make(map[string]spec.App, len(apps))
		for i, app := range apps {
			old, known := have[app.Name]
			guardSecrets(c, old, app)
			names[i], want[app.Name] = app.Name, settle(app, old, known, ch.start || ch.renew)
		}
		if text := ch.shown(names, have, want); text != "" {
			c.say("%s", strings.TrimSuffix(text, "\n"))
		}
		each := change{
			done: func(o outcome) string {
				if want[o.App].Stopped {
					return o.App + ": is known and stopped; start it with: meshnode start " + api.Word(o.App)
				}
				return running(o)
			},
			same: ch.remedy, before: have,
			do: func(ctx context.Context, client *api.Client, name string) (api.Change, error) {
				old, known := have[name]
				return ch.do(ctx, client, old, want[name], known)
			},
		}
		req := ch.request(names, have, want)
		if !hasStep(req.Apps, have) && (f.detach || len(names) == 1) { // there is no order to keep
			return f.run(ctx, c, client, names, each)
		}
		return f.propose(ctx, c, client, req, each)
	})
}

// request is the deployment that makes apps what a file says.
func (ch fileChange) request(names []string, have, want map[string]spec.App) (req api.DeployRequest) {
	for _, name := range names {
		app := want[name]
		if old, known := have[name]; known && ch.renews(old, app) {
			req.Renew = append(req.Renew, name)
		}
		if ch.order == spec.OrderStopFirst && app.Order == spec.OrderStartFirst && !app.Job() {
			app.Order = spec.OrderRestart // this time only
		}
		req.Apps = append(req.Apps, app)
	}
	return req
}

// shown is what changes, in the words of plan. Of an app that is new there is nothing to compare, and of one that stays nothing to tell.
func (ch fileChange) shown(names []string, have, want map[string]spec.App) string {
	var plan []planned
	for _, name := range names {
		old, known := have[name]
		p := compare(old, want[name], known)
		p.Renewed = p.Renewed || known && ch.renews(old, want[name])
		switch {
		case !known:
			p.Changes = nil
		case p.Action == actionNone:
			continue
		}
		plan = append(plan, p)
	}
	return planText(plan)
}

// renews reports whether an app's workers are replaced for their code alone: what changes of the app would leave them.
func (ch fileChange) renews(old, app spec.App) bool {
	return ch.renew && !old.Stopped && !app.Stopped && !app.Job() && old.SameProcess(app)
}

// do makes one app what a file says.
func (ch fileChange) do(ctx context.Context, client *api.Client, old, app spec.App, known bool) (api.Change, error) {
	same := known && len(differences(old, app)) == 0
	switch {
	case same && ch.renew && !app.Stopped && !app.Job(): // a job has the new files at its next time
		return api.Ask(ctx, client, api.OpReload, api.ReloadRequest{Order: ch.order}, app.Name)
	case same && app.Stopped == old.Stopped:
		return api.Change{App: app.Name, Release: old.Release, Goal: api.GoalOf(old)}, errUnchanged
	}
	renews := known && ch.renews(old, app)
	if ch.order == spec.OrderStopFirst && app.Order == spec.OrderStartFirst && !renews {
		app.Order = spec.OrderRestart // this time only
	}
	changed, err := put(ctx, client, old, api.StartRequest{App: app, Replace: known})
	if err == nil && renews {
		return api.Ask(ctx, client, api.OpReload, api.ReloadRequest{Order: ch.order}, app.Name)
	}
	return changed, err
}

// existing returns those of the apps that the cluster has, by name, as it has them.
func existing(ctx context.Context, client *api.Client, apps []spec.App) (map[string]spec.App, error) {
	have, err := client.Apps(ctx, namesOf(apps))
	if err != nil {
		return nil, err
	}
	for i, app := range apps {
		old, known := have[app.Name]
		if !known {
			continue
		}
		if _, sealed := old.Process.SecretEnv[spec.BasicAuthPassword]; sealed { // the node has moved it, which is no change
			app = app.MovePasswordToSecrets()
			apps[i] = app
		}
		for _, value := range old.Env {
			if value == spec.Unseen {
				return nil, api.Errorf(api.CodeForbidden, "ask somebody with the role admin", "a viewer sees no values of variables, so what would change cannot be told")
			}
		}
		if err := keepSecrets(ctx, client, app); err != nil {
			return nil, err
		}
	}
	return have, nil
}

// keepSecrets puts the mark for the present value in the place of those secret values that are the present ones already: what the node shows of
// them is that mark, so the two can be compared.
func keepSecrets(ctx context.Context, client *api.Client, app spec.App) error {
	all := app.Secrets()
	if len(all) == 0 {
		return nil
	}
	kept, err := api.Ask(ctx, client, api.OpKept, api.KeptRequest{Values: all}, app.Name)
	if err == nil {
		app.Keep(kept.Names)
	}
	return err
}

// settle is an app of a file as it is to be, with what the file does not say taken from the one that is there.
func settle(app, old spec.App, known, start bool) spec.App {
	app = app.WithDefaults()
	if !known {
		return app
	}
	app.Standing = old.Standing // the change is based on this version
	if start {
		app.Stopped = app.Stopped && old.Stopped
	} else {
		app.Stopped = old.Stopped
	}
	return app
}
