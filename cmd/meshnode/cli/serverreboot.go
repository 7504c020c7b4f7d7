package cli

import (
	"context"
	"os"
	"strings"

	"meshnode/cmd/meshnode/display/layout"
	"meshnode/cmd/meshnode/servers"
)

// rebootResult is the result of server reboot -json.
type rebootResult struct {
	Rebooted []string `json:"rebooted"` // the servers, in their order
}

func (f *serverFlags) rebootServers(ctx context.Context, c *console, names []string) error {
	return f.withCluster(ctx, c, nil, func(cluster *servers.Cluster) error {
		plan, err := cluster.PlanReboot(ctx, names)
		if err != nil {
			return err
		}
		host, _ := os.Hostname() // no server has an empty one
		if c.places.isServer() && plan.HasHost(host) {
			return usagef("this command would end with the reboot of %s; run it on another machine, or name the other servers", host)
		}
		var nodes []string
		for _, step := range plan.Steps {
			nodes = append(nodes, step.Node)
			c.say("while %s reboots, %s", step.Node, describeOutages(step.Outages))
		}
		if !f.yes && (!c.typed || !c.confirm("Reboot "+strings.Join(nodes, ", then ")+"?")) {
			c.say("meshnode: nothing was changed; to reboot, add -yes")
			return quiet{exitRefused}
		}
		err = plan.Run(ctx)
		if err != nil {
			return err
		}
		return f.printResult(c, rebootResult{Rebooted: nodes}, "rebooted "+layout.Plural(len(nodes), "server"))
	})
}

func describeOutages(outages []string) string {
	if len(outages) == 0 {
		return "nothing is down"
	}
	return strings.Join(outages, "; ")
}
