package cli

import (
	"context"
	"flag"
	"maps"
	"slices"
	"strings"

	"meshnode/cmd/meshnode/project"
	"meshnode/node/api"
	"meshnode/node/appfile"
	"meshnode/store/spec"
)

// stageApps turns the apps of a file into their copies for a stage.
func (f *deployFlags) stageApps(ctx context.Context, c *console, client *api.Client, apps []spec.App) error {
	stage := f.file.cluster.Stage
	if stage == "" {
		return nil
	}
	var names []string
	for _, app := range apps {
		names = append(names, f.id.original.NameOf(app.Name))
	}
	originals, err := client.Apps(ctx, names)
	if err != nil {
		return err
	}
	keys := make(map[string][]string)
	for i, app := range apps {
		original := originals[names[i]]
		if original.IsStaged() { // the file itself has put the stage into the name
			original = spec.App{}
		}
		if apps[i], err = appfile.Staged(app, original, stage); err != nil {
			return &usageError{err: err}
		}
		keys[apps[i].Name] = f.file.keys[app.Name]
	}
	f.file.keys = keys
	return nil
}

// stagedCopy is what the first deploy of a stage begins with where there is no app file: the original's settings without its secrets.
func stagedCopy(c *console, original spec.App, stage string) (spec.App, error) {
	app, err := appfile.Staged(original, original, stage)
	if len(original.Secrets()) > len(original.Process.SecretEnv) {
		return app, usagef("the passwords of %s cannot be copied; describe it in an app file: meshnode init", original.Name)
	}
	if names := slices.Sorted(maps.Keys(app.Process.SecretEnv)); len(names) > 0 {
		c.say("%s does not get the secrets of %s (%s); give it its own with -secret-env", app.Name, original.Name,
			strings.Join(names, ", "))
	}
	app.Process.SecretEnv, app.Standing = nil, spec.Standing{}
	return app, err
}

// warnOfSameValues names the secrets and URLs that a stage has in common with its original: its migration would change that database.
func warnOfSameValues(ctx context.Context, c *console, client *api.Client, app spec.App, name string) {
	originals, _ := client.Apps(ctx, []string{name}) // without an answer there is nothing to compare
	kept, _ := api.Ask(ctx, client, api.OpKept, api.KeptRequest{Values: app.Process.SecretEnv}, name)
	same := kept.Names
	for variable, value := range app.Env {
		if strings.Contains(value, "://") && originals[name].Env[variable] == value {
			same = append(same, variable)
		}
	}
	if slices.Sort(same); len(same) > 0 {
		c.say("warning: %s has the same %s as %s; give it its own in env_%s, or with -env and -secret-env",
			app.Name, strings.Join(same, ", "), name, app.Stage())
	}
}

// checkStageBuild refuses a stage's build that could migrate the production database. The server checks steps only after the build.
func (f *deployFlags) checkStageBuild(ctx context.Context, client *api.Client, p *project.Project, apps []spec.App) error {
	stage, main := f.file.cluster.Stage, apps[slices.Index(spec.NamesOf(apps), project.MainApp(apps))]
	if stage == "" || *f.allowProductionSecrets || !p.OnServer || !f.server.mayUseDatabase(p) {
		return nil
	}
	same, err := api.Ask(ctx, client, api.OpKept, api.KeptRequest{Values: main.Process.SecretEnv}, f.id.originalOf(main.Name, stage))
	if len(same.Names) > 0 {
		return api.Errorf(api.CodeConflict, "give the stage its own with -secret-env, or allow it with -same-secrets",
			"the build of %s would run with the same %s as production, so nothing was changed", main.Name, strings.Join(same.Names, ", "))
	}
	return err
}

func declareProductionSecrets(fs *flag.FlagSet) *bool {
	return fs.Bool("same-secrets", false, "let a stage's step or build run with secrets that production has too")
}
