package cli

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"slices"
	"strconv"
	"time"

	"meshnode/cmd/meshnode/display/layout"
	"meshnode/cmd/meshnode/display/screen"
	"meshnode/node/portable/api"
)

func listVerb() verb {
	return verb{
		name: "list", aliases: []string{"ls", "ps", "l"}, args: "[app|namespace|/regex/]...", brief: "list the workers on every server",
		examples: []string{"meshnode list", "meshnode list api -node web-2", "meshnode list -json"},
		declare: func(fs *flag.FlagSet) action {
			t, node := declareTarget(fs), declareNode(fs)
			return t.list(node)
		},
	}
}

func (t *target) list(node *string) action {
	return func(ctx context.Context, c *console, in input) error {
		args := append(in.args, in.after...)
		workers, err := t.workers(ctx, c, args, *node, !t.json)
		switch {
		case err != nil:
			return err
		case t.json && t.likePM2:
			return c.printJSON(toPM2Workers(workers, time.Now()))
		case t.json:
			return c.printJSON(workers)
		}
		status, err := t.status(ctx, c, *node)
		if err != nil {
			return err
		}
		if *node == "" {
			workers = addStopped(status, args, workers)
		}
		unheard := status.ListUnheard()
		c.noteUnheard(unheard, "workers")
		switch {
		case len(workers) == 0 && len(unheard) > 0:
			return c.print("no worker is known")
		case len(workers) == 0 && len(args)+len(status.Apps) == 0 && *node == "":
			return c.print(noApps)
		case len(workers) == 0:
			return c.print("no workers")
		}
		failed := slices.DeleteFunc(slices.Clone(workers), func(w api.WorkerStatus) bool { return !failing(w) })
		return c.write(c.pointUp(screen.ColouredText(workersBox(workers, c.colour, c.width))+
			screen.Text(formatMixedReleases(workers, c.width)), len(failed), "failing worker"))
	}
}

// oneApp returns the app that the arguments name, "" when they name none or all.
func (in input) oneApp() (string, error) {
	args := append(slices.Clone(in.args), in.after...)
	switch {
	case len(args) > 1:
		return "", usagef("%q is one argument too many; give one app", args[1])
	case len(args) == 0 || args[0] == allApps:
		return "", nil
	}
	return args[0], nil
}

// workers asks for the workers of the apps that the arguments mean, of all where there are none, and keeps those on node where that is
// not empty.
func (t *target) workers(ctx context.Context, c *console, args []string, node string, withMissing bool) ([]api.WorkerStatus, error) {
	workers := []api.WorkerStatus{}
	err := t.with(c, func(client *api.Client) error {
		apps := []string{""}
		if len(args) > 0 && !slices.Equal(args, []string{allApps}) && args[0] != "" {
			var err error
			if apps, err = names(ctx, client, args); err != nil {
				return err
			}
		}
		for _, app := range apps {
			some, err := api.Ask(ctx, client, api.OpWorkers, api.WorkersQuery{App: app, WithMissing: withMissing})
			if err != nil {
				return err
			}
			workers = append(workers, some...)
		}
		if node == "" {
			return nil
		}
		workers = slices.DeleteFunc(workers, func(w api.WorkerStatus) bool { return w.Node != node })
		if len(workers) > 0 {
			return nil
		}
		status, err := api.Ask(ctx, client, api.OpStatus, api.None{})
		if err != nil {
			return err
		}
		return knownNode(status, node)
	})
	sortWorkers(workers)
	return workers, err
}

// addStopped adds a line for each app that is stopped and has no worker, so that it is not forgotten.
func addStopped(status api.Status, args []string, workers []api.WorkerStatus) []api.WorkerStatus {
	wanted := []string{allApps}
	if len(args) > 0 {
		wanted = args
	}
	for _, a := range status.Apps {
		meant := slices.ContainsFunc(wanted, func(word string) bool {
			found, err := matching(status.Apps, word)
			return err == nil && slices.Contains(found, a.App)
		})
		if meant && a.Stopped && !slices.ContainsFunc(workers, func(w api.WorkerStatus) bool { return w.App == a.App }) {
			stopped := api.WorkerStatus{App: a.App, ID: a.ID, Namespace: a.Namespace, Worker: "-", Node: "-", Status: "stopped"}
			workers = append(workers, stopped)
		}
	}
	sortWorkers(workers)
	return workers
}

func sortWorkers(workers []api.WorkerStatus) {
	slices.SortStableFunc(workers, func(a, b api.WorkerStatus) int {
		return cmp.Or(cmp.Compare(a.App, b.App), cmp.Compare(a.Node, b.Node), compareNumbers(a.Worker, b.Worker))
	})
}

// compareNumbers orders "2" before "10".
func compareNumbers(a, b string) int {
	x, errX := strconv.Atoi(a)
	y, errY := strconv.Atoi(b)
	if errX != nil || errY != nil {
		return cmp.Compare(a, b)
	}
	return cmp.Compare(x, y)
}

// workersBox is the table that list shows, in the look of PM2's. On a terminal, which is width columns wide, workers that need attention come first.
func workersBox(workers []api.WorkerStatus, colour bool, width int) string {
	if width > 0 {
		workers = urgentFirst(workers, failing)
	}
	head := []string{">id", "name", "namespace", ">worker", "node", "mode", ">pid", ">uptime", ">↺", "status", ">load", ">cpu", ">mem", ">conns"}
	grouped := slices.ContainsFunc(workers, func(w api.WorkerStatus) bool { return w.Namespace != "" })
	if !grouped {
		head = slices.Delete(head, 2, 3)
	}
	b := layout.NewBox(colour, head...)
	for _, w := range workers {
		pid, load, cpu, memory, uptime := formatUsage(w)
		cells := []string{strconv.FormatUint(w.ID, 10), w.App, layout.OrDash(w.Namespace), w.Worker, w.Node, layout.OrDash(w.Mode), pid,
			uptime, fmt.Sprint(w.Restarts), describeWorkerState(w), load, cpu, memory,
			fmt.Sprint(w.Connections)}
		if !grouped {
			cells = slices.Delete(cells, 2, 3)
		}
		b.Row(cells...)
	}
	b.Fit(width, "mode", "load", "conns", "pid", "namespace", "cpu", "mem", "uptime")
	return b.String()
}

// failing reports whether a worker does not run though it should.
func failing(w api.WorkerStatus) bool { return w.Status == "failed" || w.Status == "backoff" }

func workersTable(workers []api.WorkerStatus) string {
	t := layout.NewTable("APP", ">WORKER", "NODE", ">PID", "STATUS", "MODE", ">RELEASE", ">RESTARTS", ">LOAD", ">CPU", ">MEMORY",
		">CONNS", ">UPTIME")
	for _, w := range workers {
		pid, load, cpu, memory, uptime := formatUsage(w)
		t.Row(w.App, w.Worker, w.Node, pid, cmp.Or(w.Problem, w.Status), layout.OrDash(w.Mode), fmt.Sprint(w.Release),
			fmt.Sprint(w.Restarts), load, cpu, memory, fmt.Sprint(w.Connections), uptime)
	}
	return t.String()
}

// formatUsage has a dash for each figure that is not measured.
func formatUsage(w api.WorkerStatus) (pid, load, cpu, memory, uptime string) {
	pid, load, cpu, memory, uptime = "-", "-", "-", "-", "-"
	if w.PID != 0 {
		pid = strconv.Itoa(w.PID)
	}
	if w.Memory > 0 {
		load, cpu, memory = layout.HumanShare(w.Load), fmt.Sprintf("%.0f%%", w.CPU), layout.HumanBytes(w.Memory)
	}
	if w.Runs() {
		uptime = layout.HumanDuration(w.Uptime)
	}
	return pid, load, cpu, memory, uptime
}

func describeWorkerState(w api.WorkerStatus) string {
	state := cmp.Or(w.Problem, w.Status)
	if w.Finishing > 0 {
		return fmt.Sprintf("%s, %d old finishing", state, w.Finishing)
	}
	return state
}
