package cli

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"meshnode/cmd/meshnode/layout"
	"meshnode/cmd/meshnode/rollout"
	"meshnode/node/api"
	"meshnode/node/reconcile"
	"meshnode/store/spec"
)

// warnOfJobs says which jobs would run several times at the same time of the clock: on several servers, or once for each core of one.
func warnOfJobs(ctx context.Context, c *console, client *api.Client, apps []spec.App, remedy string) error {
	jobs := slices.DeleteFunc(slices.Clone(apps), func(a spec.App) bool {
		return a.Stopped || a.Restart.Cron == "" || !a.Restart.Off || a.Placement.Total > 0
	})
	if len(jobs) == 0 {
		return nil
	}
	status, err := api.Ask(ctx, client, api.OpStatus, api.None{})
	if err != nil {
		return err
	}
	for _, job := range jobs {
		if k, servers := runsAtOnce(status, job); k > 1 {
			c.say("warning: %s runs %d times at once when its time has come (%s), on %s; for once in the cluster: %s", job.Name, k,
				job.Restart.Cron, layout.Plural(servers, "server"), remedy)
		}
	}
	return nil
}

// runsAtOnce is how many workers a job has in the whole cluster, and on how many servers.
func runsAtOnce(status api.Status, job spec.App) (workers, servers int) {
	hosts := rollout.FindHosts(status.Members, job)
	for _, m := range status.Members {
		if slices.ContainsFunc(hosts, func(h reconcile.Host) bool { return h.Name == m.Node }) {
			workers += cmp.Or(job.Workers, m.Cores, 1)
		}
	}
	return workers, len(hosts)
}

// hostsText says which servers have the workers of an app that has a number of them in the whole cluster.
func hostsText(a spec.App) string {
	var out []string
	for _, node := range slices.Sorted(maps.Keys(a.Placed)) {
		if k := a.Placed[node]; k > 1 {
			node = fmt.Sprintf("%s (%d)", node, k)
		}
		out = append(out, node)
	}
	if len(out) == 0 {
		return "on no server yet"
	}
	return "on " + strings.Join(out, ", ")
}
