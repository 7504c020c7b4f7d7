package cli

import (
	"context"
	"flag"
	"slices"
	"strconv"

	"meshnode/node/portable/api"
)

func pidVerb() verb {
	return verb{
		name: "pid", args: "<app>", brief: "print the process IDs of an app's workers",
		more: []string{
			"It prints one on each line, after the server's name if there are several servers. -node",
			"selects one.",
		},
		examples: []string{"meshnode pid api", "kill -USR2 $(meshnode pid api -node web-1)"},
		declare: func(fs *flag.FlagSet) action {
			t, node := declareTarget(fs), declareNode(fs)
			return func(ctx context.Context, c *console, in input) error {
				app, err := in.oneApp()
				if err != nil {
					return err
				}
				workers, err := t.workers(ctx, c, []string{app}, *node, false)
				if err != nil {
					return err
				}
				workers = slices.DeleteFunc(workers, func(w api.WorkerStatus) bool { return w.PID == 0 })
				if t.json {
					return c.printJSON(workers)
				}
				several := slices.ContainsFunc(workers, func(w api.WorkerStatus) bool { return w.Node != workers[0].Node })
				for _, w := range workers {
					line := strconv.Itoa(w.PID)
					if several {
						line = w.Node + " " + line
					}
					if err := c.print("%s", line); err != nil {
						return err
					}
				}
				return nil
			}
		},
	}
}
