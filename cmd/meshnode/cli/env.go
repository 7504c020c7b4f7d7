package cli

import (
	"context"
	"flag"
	"maps"
	"slices"

	"meshnode/node/portable/api"
	"meshnode/store/spec"
)

func envVerb() verb {
	return verb{
		name: "env", args: "<app>", brief: "print the variables of an app, with their values",
		more: []string{
			"Variables that workers inherit from the node are not listed. A secret is shown as (secret). A",
			"viewer sees (hidden) for all values.",
		},
		examples: []string{"meshnode env api"},
		declare: func(fs *flag.FlagSet) action {
			t := declareTarget(fs)
			return func(ctx context.Context, c *console, in input) error {
				app, err := in.oneApp()
				if err != nil || app == "" {
					return firstError(err, usagef("which app? give its name"))
				}
				return t.with(c, func(client *api.Client) error {
					app, err := oneNamed(ctx, client, app)
					if err != nil {
						return err
					}
					d, err := api.Ask(ctx, client, api.OpDescribe, api.None{}, app)
					if err != nil {
						return err
					}
					env := map[string]string{}
					maps.Copy(env, d.App.Env)
					maps.Copy(env, d.App.Process.SecretEnv)
					maps.DeleteFunc(env, func(name, _ string) bool { return spec.IsSecretFile(name) })
					if t.json {
						return c.printJSON(env)
					}
					for _, name := range slices.Sorted(maps.Keys(env)) {
						if err := c.print("%s=%s", name, env[name]); err != nil {
							return err
						}
					}
					return nil
				})
			}
		},
	}
}

// firstError returns the first error that there is.
func firstError(errs ...error) error {
	for _, err := range errs {
		if err != nil {
			return err
		}
	}
	return nil
}
