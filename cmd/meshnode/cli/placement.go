package cli

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"meshnode/cmd/meshnode/deploy/planning"
	"meshnode/cmd/meshnode/display/layout"
	"meshnode/node/portable/api"
	"meshnode/node/portable/evidence"
	"meshnode/node/workers/reconcile"
	"meshnode/store/spec"
)

// warnOfDuplicateJobs warns of scheduled jobs that would run several times at once: on several servers, or once per CPU core.
func warnOfDuplicateJobs(ctx context.Context, c *console, client *api.Client, apps []spec.App, remedy string) error {
	jobs := slices.DeleteFunc(slices.Clone(apps), func(a spec.App) bool {
		return a.Stopped ||
			a.Restart.Cron == "" ||
			!a.Restart.Off ||
			a.Placement.Total > 0
	})
	if len(jobs) == 0 {
		return nil
	}
	status, err := api.Ask(ctx, client, api.OpStatus, api.None{})
	if err != nil {
		return err
	}
	for _, job := range jobs {
		if n, servers := countJobWorkers(status, job); n > 1 {
			c.say("warning: %s runs %d times at once on its schedule (%s), on %s; to run it once in the cluster: %s", job.Name, n,
				job.Restart.Cron, layout.Plural(servers, "server"), remedy)
		}
	}
	return nil
}

func countJobWorkers(status api.Status, job spec.App) (workers, servers int) {
	hosts := planning.FindHosts(status.Members, job)
	for _, m := range status.Members {
		if slices.ContainsFunc(hosts, func(h reconcile.Host) bool { return h.Name == m.Node }) {
			workers += cmp.Or(job.Workers, m.Cores, 1)
		}
	}
	return workers, len(hosts)
}

func formatPlacedServers(a spec.App) string {
	var out []string
	for _, node := range slices.Sorted(maps.Keys(a.Placed)) {
		if n := a.Placed[node]; n > 1 {
			node = fmt.Sprintf("%s (%d)", node, n)
		}
		out = append(out, node)
	}
	if len(out) == 0 {
		return "on no server yet"
	}
	return "on " + strings.Join(out, ", ")
}

func addScalingRow(row func(name, value string), app spec.App) {
	_, clues := evidence.Judge(app.Scaling.Clues)
	if len(clues) > 0 {
		reason, _ := evidence.Explain(clues, nil)
		row("limit to scaling", reason)
	}
}
