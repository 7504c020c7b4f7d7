package cli

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"maps"
	"slices"
	"time"

	"meshnode/cmd/meshnode/deploy/planning"
	"meshnode/cmd/meshnode/deploy/rollout"
	"meshnode/cmd/meshnode/servers"
	"meshnode/node/portable/api"
	"meshnode/node/portable/text/foldername"
	"meshnode/node/workers/reconcile"
	"meshnode/store/spec"
)

func drainVerb() verb {
	return verb{
		name: "drain", args: "<server>", brief: "take the workers off a server for maintenance; it stays a member",
		more: []string{
			"Open connections may finish, and apps with total move to other servers. Pinned apps stop and",
			"wait. The server keeps its vote and forwards its clients, even after a restart, until -undo.",
			"It fails /healthz, gives up its floating addresses, and leaves the cluster's DNS name.",
		},
		examples: []string{"meshnode drain web-2", "meshnode drain -undo web-2"},
		declare: func(fs *flag.FlagSet) action {
			f, yes := declareChange(fs), declareYes(fs)
			undo := fs.Bool("undo", false, "give the server workers again")
			return func(ctx context.Context, c *console, in input) error {
				if len(in.args) != 1 || len(in.after) > 0 {
					return usagef("name one server, as `meshnode members` shows it")
				}
				return f.with(c, func(client *api.Client) error {
					if !*undo && !confirmServerLoss(ctx, c, client, in.args[0], *yes) {
						return quiet{exitRefused}
					}
					return f.drainServer(ctx, c, client, in.args[0], *undo)
				})
			}
		},
	}
}

func declareYes(fs *flag.FlagSet) *bool {
	return fs.Bool("yes", false, "do not ask, even if apps or data exist only on that server")
}

// drainResult is the result of drain -json.
type drainResult struct {
	Node    string `json:"node"`
	Drained bool   `json:"drained"` // false after -undo
}

func (f *changeFlags) drainServer(ctx context.Context, c *console, client *api.Client, node string, undo bool) error {
	changed, err := api.Ask(ctx, client, api.OpDrain, api.DrainRequest{Undo: undo}, node)
	undone := false
	if err == nil && !undo && !f.detach {
		f.allowForJobs(ctx, c, client, node)
		ctx, cancel := f.newRunner(ctx, c, client, wording{}).WithTimeLimit(ctx)
		defer cancel()
		err = rollout.WatchUntil(ctx, api.Watch(ctx, client, api.OpWorkers, api.WorkersQuery{}), func(all []api.WorkerStatus) bool {
			status, _ := api.Ask(ctx, client, api.OpStatus, api.None{}) // on error, assume the drain still applies
			undone = slices.ContainsFunc(status.Members, func(m api.MemberStatus) bool {
				return m.Node == node && !m.Drained && min(status.Index, m.AppliedIndex) >= changed.Index
			})
			return undone || !slices.ContainsFunc(all, func(w api.WorkerStatus) bool {
				isDatabase := func(a api.AppStatus) bool { return a.App == w.App && a.Database }
				isStopped := func(a api.AppStatus) bool { return a.App == w.App && a.Stopped && w.PID == 0 } // it keeps its place
				return w.Node == node && !slices.ContainsFunc(status.Apps, isDatabase) && !slices.ContainsFunc(status.Apps, isStopped)
			})
		})
	}
	if err == nil &&
		!undo &&
		!f.detach &&
		!undone {
		err = servers.AwaitHandOver(ctx, client, node)
	}
	if err == nil &&
		!undo &&
		!f.detach &&
		!undone {
		err = awaitDNSExit(ctx, c, client, node)
	}
	switch {
	case errors.As(err, new(*rollout.GaveUpError)):
		return fmt.Errorf("%w; the workers on %s end when their connections are done", err, node)
	case err != nil:
		return err
	case undone:
		return fmt.Errorf("the drain of %s was undone meanwhile, and it gets workers again", node)
	case f.json:
		return c.printJSON(drainResult{Node: node, Drained: !undo})
	case undo:
		return c.print("%s gets workers again", node)
	case f.detach:
		return c.print("%s is being drained", node)
	}
	return c.print("%s runs no workers; after the maintenance: meshnode drain -undo %s", node, api.ShellQuote(node))
}

// awaitDNSExit waits until browsers have forgotten a drained server. It stays in DNS if no other server can take its visitors.
func awaitDNSExit(ctx context.Context, c *console, client *api.Client, node string) error {
	const verdictTime, limit = 3 * time.Second, 90 * time.Second
	isAnnounced := false
	for begun := time.Now(); ; {
		status, err := api.Ask(ctx, client, api.OpStatus, api.None{})
		m := servers.FindMember(status, node)
		if err != nil || !m.InDNS {
			return err
		}
		if (m.NoVisitors == "" && time.Since(begun) > verdictTime) || time.Since(begun) > limit {
			c.say("warning: DNS still leads to %s, because no other server can take its visitors; see: meshnode status", node)
			return nil
		}
		if m.NoVisitors != "" && !isAnnounced {
			c.say("%s has left DNS; waiting about a minute, until browsers have forgotten its address", node)
			isAnnounced = true
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(time.Second / 2):
		}
	}
}

func listLostPrimaries(node string, workers []api.WorkerStatus) (losses []string) {
	here, elsewhere, standby := make(map[string]bool), make(map[string]bool), make(map[string]bool)
	for _, w := range workers {
		here[w.App] = here[w.App] || (w.Node == node && w.Status == api.WorkerReady)
		elsewhere[w.App] = elsewhere[w.App] || (w.Node != node && w.Status == api.WorkerReady)
		standby[w.App] = standby[w.App] || (w.Node != node && w.Status == api.WorkerStandby)
	}
	for _, app := range slices.Sorted(maps.Keys(here)) {
		if here[app] && standby[app] && !elsewhere[app] {
			losses = append(losses, fmt.Sprintf("clients lose %s, because only %s serves it; promote another instance first", app, node))
		}
	}
	return losses
}

// confirmServerLoss warns of apps and data that only node has ("" = the connected node), and asks if the session is interactive (c.typed).
func confirmServerLoss(ctx context.Context, c *console, client *api.Client, node string, yes bool) bool {
	status, err := api.Ask(ctx, client, api.OpStatus, api.None{})
	if err != nil {
		return true // the command itself reports an unreachable node
	}
	return confirmLosses(c, listLosses(ctx, client, status, cmp.Or(node, status.Node)), yes)
}

func listLosses(ctx context.Context, client *api.Client, status api.Status, node string) []string {
	apps, err := client.Apps(ctx, appNames(status))
	projects, _ := api.Ask(ctx, client, api.OpProjects, api.None{}) // on error, no project counts as empty
	for name, app := range apps {
		apps[name] = app.WithFoundData(projects.Data)
	}
	losses := listLostAppsAndData(node, status, apps, findEmptyProjects(projects, status, node))
	if err != nil {
		losses = []string{fmt.Sprintf("cannot tell which apps and data only %s has: %v", node, err)}
	}
	workers, _ := api.Ask(ctx, client, api.OpWorkers, api.WorkersQuery{}) // on error, skip the warning about primaries
	workers = slices.DeleteFunc(workers, func(w api.WorkerStatus) bool { return apps[w.App].IsReplicated() })
	err = status.CheckSpare(node)
	if err != nil {
		losses = append(losses, err.Error())
	}
	return append(losses, listLostPrimaries(node, workers)...)
}

// findEmptyProjects returns the projects known to have no data on node.
func findEmptyProjects(all api.Projects, status api.Status, node string) (names []string) {
	m := servers.FindMember(status, node)
	for _, p := range all.Projects {
		if m.Uptime > 0 && !m.Temporary && len(all.Data[p.Name][node]) == 0 {
			names = append(names, p.Name)
		}
	}
	return names
}

func confirmLosses(c *console, losses []string, yes bool) bool {
	for _, loss := range losses {
		c.say("warning: %s", loss)
	}
	if len(losses) > 0 &&
		c.typed &&
		!yes &&
		!c.confirm("Continue?") {
		c.say("meshnode: nothing was changed")
		return false
	}
	return true
}

func listLostAppsAndData(node string, status api.Status, apps api.Apps, emptyProjects []string) (losses []string) {
	i := slices.IndexFunc(status.Members, func(m api.MemberStatus) bool { return m.Node == node })
	if i < 0 {
		return nil
	}
	m, paths := status.Members[i], make(map[string][]string)
	isOther := func(h reconcile.Host) bool { return h.Name != node }
	for _, name := range slices.Sorted(maps.Keys(apps)) {
		app := apps[name]
		if app.IsPreview() { // it holds nothing that is kept
			continue
		}
		// Without a cluster-wide Total, an app runs on every eligible server. A drain also sets NoWorkers.
		runs := app.Placed[node] > 0 ||
			(app.Placement.Total == 0 &&
				(!m.NoWorkers || m.Drained) &&
				m.MayRun(app))
		if runs {
			paths[app.Bundle.Project] = append(paths[app.Bundle.Project], app.Bundle.SharedPaths...)
		}
		switch {
		case app.IsReplicated():
		case app.IsDatabase() && m.MayRun(app):
			losses = append(losses, fmt.Sprintf("the database %s is on %s; meshnode db restore brings it to another server", name, node))
		case !runs:
		case slices.ContainsFunc(app.Step.Runs, func(r spec.StepRun) bool { return r.Node == node && !r.Ended }) &&
			app.Step.State == spec.Running:
			losses = append(losses, fmt.Sprintf("the step %s is running on %s, and would be interrupted", name, node))
		case app.Placement.Pinned:
			losses = append(losses, fmt.Sprintf("%s is pinned to %s, where its data is, and does not move to another server", name, node))
		case !app.Stopped && !slices.ContainsFunc(planning.FindHosts(status.Members, app), isOther):
			losses = append(losses, fmt.Sprintf("%s stops, because no other server may run it", name))
		}
	}
	leftovers := m.SharedFolders // left by apps that moved or were deleted
	for _, project := range slices.Sorted(maps.Keys(paths)) {
		if all := slices.Compact(slices.Sorted(slices.Values(paths[project]))); len(all) > 0 {
			leftovers = slices.DeleteFunc(leftovers, func(folder string) bool { return folder == foldername.Of(project) })
			if slices.Contains(emptyProjects, project) {
				continue
			}
			loss := fmt.Sprintf("only %s has what %s has written there to %s", node, project, spec.DescribePaths(all))
			if m.Temporary {
				loss += "; it is temporary, so no snapshot has a copy"
			} else if m.Status == "alive" {
				loss += "; meshnode snapshot save keeps a copy"
			}
			loss += suggestDataMove(status, project, m)
			losses = append(losses, loss)
		}
	}
	for _, folder := range slices.DeleteFunc(leftovers, spec.IsPreviewID) {
		losses = append(losses, fmt.Sprintf("only %s has the files in its shared/%s, from an earlier deploy", node, folder))
	}
	return losses
}

func suggestDataMove(status api.Status, project string, from api.MemberStatus) string {
	others := slices.DeleteFunc(listDataServers(status), func(node string) bool { return node == from.Node })
	if from.Status != "alive" || len(others) == 0 {
		return ""
	}
	return fmt.Sprintf("; to take it along: meshnode data move %s -to %s", api.ShellQuote(project), api.ShellQuote(others[0]))
}
