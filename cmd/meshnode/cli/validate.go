package cli

import (
	"context"
	"flag"
	"strings"

	"meshnode/cmd/meshnode/display/layout"
)

func validateVerb() verb {
	return verb{
		name: "validate", args: "[file]", brief: "check an app file; no node is needed",
		more: []string{
			"Every problem is shown at once, with its location. -json prints the apps as they would be",
			"sent to the cluster.",
		},
		examples: []string{"meshnode validate ecosystem.config.js", "meshnode validate meshnode.yaml -env production -json"},
		declare: func(fs *flag.FlagSet) action {
			file := declareFile(fs, "env")
			var asJSON bool
			fs.BoolVar(&asJSON, "json", false, "print JSON, for scripts")
			return func(ctx context.Context, c *console, in input) error {
				word, err := c.oneFile(in)
				if err != nil {
					return err
				}
				apps, err := file.Load(ctx, c.newCaller(nil), word)
				switch {
				case err != nil:
					return err
				case asJSON:
					for i := range apps {
						apps[i] = apps[i].WithDefaults().Masked()
					}
					return c.printJSON(apps)
				}
				names := make([]string, len(apps))
				for i, app := range apps {
					names[i] = app.Name
				}
				return c.print("%s is valid: %s: %s", word, layout.Plural(len(apps), "app"), strings.Join(names, ", "))
			}
		},
	}
}
