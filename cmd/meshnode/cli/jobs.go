package cli

import (
	"context"
	"flag"
	"slices"
	"strconv"

	"meshnode/node/portable/api"
	"meshnode/store/spec"
)

func (f *deployFlags) declareSchedules(fs *flag.FlagSet) {
	fs.BoolFunc("schedules", "run a stage's jobs on their schedules, until -schedules=false", func(value string) error {
		isOn, err := strconv.ParseBool(value)
		f.request.Schedules = &isOn
		return err
	})
}

// allowForJobs names the jobs that a server will finish first, and adds their time to the default of -wait.
func (f *changeFlags) allowForJobs(ctx context.Context, c *console, client *api.Client, node string) {
	workers, _ := api.Ask(ctx, client, api.OpWorkers, api.WorkersQuery{}) // on error, the command only says less
	var names []string
	for _, w := range workers {
		if w.Node == node && w.PID > 0 && !slices.Contains(names, w.App) {
			names = append(names, w.App)
		}
	}
	if len(names) == 0 {
		return
	}
	apps, _ := client.Apps(ctx, names)
	for _, name := range names {
		if !apps[name].IsJobWithoutClients() {
			continue
		}
		c.say("%s is running on %s, and gets up to %.0f minutes; to end it now: meshnode stop %s", name, node, spec.JobWait.Minutes(),
			api.ShellQuote(name))
		if f.wait == defaultWait {
			f.wait += spec.JobWait
		}
	}
}
