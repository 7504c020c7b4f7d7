package cli

import (
	"context"
	"flag"

	"meshnode/cmd/meshnode/deploy/planning"
	"meshnode/node/portable/api"
)

func planVerb() verb {
	return verb{
		name: "plan", args: "[file]", brief: "show what apply would change, and change nothing",
		more: []string{
			"The exit code is 0 if nothing would change, 2 if something would, and 1 if it could not",
			"compare. Values of variables are not shown.",
		},
		examples: []string{"meshnode plan ecosystem.config.js -env production", "meshnode plan -json"},
		declare: func(fs *flag.FlagSet) action {
			t, file := declareTarget(fs), declareFile(fs, "env")
			file.SwitchEnv = true // a plan changes nothing
			return func(ctx context.Context, c *console, in input) error {
				word, err := c.oneFile(in)
				if err != nil {
					return err
				}
				return t.with(c, func(client *api.Client) error {
					apps, err := file.Load(ctx, c.newCaller(client), word)
					if err != nil {
						return err
					}
					plan, err := planInPlace(ctx, c, client, fileApps{apps: apps, file: file}, planning.Options{})
					if err == nil {
						err = t.printPlan(c, plan)
					}
					if err == nil && !plan.IsEmpty() {
						return quiet{code: exitRefused}
					}
					return err
				})
			}
		},
	}
}

func (t *target) printPlan(c *console, plan planning.Plan) error {
	if t.json {
		return c.printJSON(plan.Changes)
	}
	return c.printText(planning.Describe(plan.Changes))
}
