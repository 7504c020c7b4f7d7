package cli

import (
	"context"
	"flag"
	"maps"
	"slices"
	"strings"

	"meshnode/node/api"
	"meshnode/node/appfile"
	"meshnode/store/spec"
)

// stageApps replaces the apps of an app file with their copies for -stage. A stage is a separate copy of a project, such as staging.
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
		if original.IsStaged() { // the app file already put the stage in the name
			original = spec.App{}
		}
		if apps[i], err = appfile.CopyForStage(app, original, stage); err != nil {
			return &usageError{err: err}
		}
		keys[apps[i].Name] = f.file.keys[app.Name]
	}
	f.file.keys = keys
	return nil
}

// newStagedCopy returns the app for a stage's first deploy without an app file: the original, minus secrets and runtime state (Standing).
func newStagedCopy(c *console, original spec.App, stage string) (spec.App, error) {
	app, err := appfile.CopyForStage(original, original, stage)
	if len(original.Secrets()) > len(original.Process.SecretEnv) {
		return app, usagef("the passwords of %s cannot be copied; describe it in an app file: meshnode init -yaml", original.Name)
	}
	if names := slices.Sorted(maps.Keys(app.Process.SecretEnv)); len(names) > 0 {
		c.say("%s does not get the secrets of %s (%s); set separate ones with -secret-env", app.Name, original.Name,
			strings.Join(names, ", "))
	}
	app.Process.SecretEnv, app.Standing = nil, spec.Standing{}
	return app, err
}

// warnOfSameValues warns of secrets and URLs that a stage shares with its original, because its migrations could hit the same database.
func warnOfSameValues(ctx context.Context, c *console, client *api.Client, app spec.App, original string) {
	originals, _ := client.Apps(ctx, []string{original}) // on error, skip the comparison; OpMatchSecrets names the equal secrets
	equalSecrets, _ := api.Ask(ctx, client, api.OpMatchSecrets, api.KeptRequest{Values: app.Process.SecretEnv}, original)
	same := equalSecrets.Names
	for variable, value := range app.Env {
		if strings.Contains(value, "://") && originals[original].Env[variable] == value {
			same = append(same, variable)
		}
	}
	if slices.Sort(same); len(same) > 0 {
		c.say("warning: %s has the same %s as %s; set a separate value with -secret-env or, if it is not secret, in env_%s or with -env",
			app.Name, strings.Join(same, ", "), original, app.Stage())
	}
}

func declareProductionSecrets(fs *flag.FlagSet) *bool {
	return fs.Bool("same-secrets", false, "let a stage's step or build run with the same secrets as production")
}
