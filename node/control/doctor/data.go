package doctor

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"meshnode/node/portable/api/findings"
	"meshnode/node/workers/appdata/datascan"

	"meshnode/node/cluster"
	"meshnode/node/portable/api"
	"meshnode/store/spec"
)

// handleData reports, for "meshnode describe", which of an app's data exists on only one server's disk.
func (d *Doctor) handleData(ctx context.Context, r api.Request, _ api.None) ([]api.Warning, error) {
	var out []api.Warning
	for _, c := range sortChecks(d.checkData(ctx, []string{r.App})) {
		if c.State == api.CheckFinding {
			out = append(out, findings.LocalData.New(findings.App(r.App), c.What, c.Remedy))
		}
	}
	api.SortFindings(out)
	return out, nil
}

// checkData has all servers scan the apps' folders. It ignores unresponsive servers and disks, which other checks report.
func (d *Doctor) checkData(ctx context.Context, apps []string) (out []api.Check) {
	c := d.opts.Joiner.Cluster
	if len(apps) == 0 || len(c.LivePeers()) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, diskTimeout+d.opts.Joiner.Cluster.PeerTimeout())
	defer cancel()
	for _, w := range d.opts.Control.FindSplitData(ctx) {
		if slices.Contains(apps, w.App) {
			out = append(out, failed("data", w.Nodes[0], w.What, w.Remedy))
		}
	}
	in := api.DataRequest{Apps: apps}
	status := d.opts.Control.Status(ctx)
	for _, m := range status.Members {
		if m.NoWorkers {
			in.NoWorkers = append(in.NoWorkers, m.Node)
		}
	}
	scanLocal := func(ctx context.Context) ([]api.Check, error) { return d.handleLocalData(ctx, api.Request{}, in) }
	scanPeer := func(ctx context.Context, peer *api.Client) ([]api.Check, error) {
		return api.Ask(ctx, peer, api.OpLocalCheckData, in)
	}
	for _, resp := range cluster.FanOut(ctx, c, c.LivePeers(), scanLocal, scanPeer) {
		out = append(out, resp.Value...)
	}
	return out
}

func (d *Doctor) handleLocalData(ctx context.Context, _ api.Request, in api.DataRequest) ([]api.Check, error) {
	ctx, cancel := context.WithTimeout(ctx, diskTimeout)
	defer cancel()
	select {
	case d.scanSem <- struct{}{}:
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	found := make(chan []api.Check, 1)
	go func() { // may outlive the request, and blocks further scans until it ends
		defer func() { <-d.scanSem }()
		found <- d.scanApps(ctx, in)
	}()
	select {
	case checks := <-found:
		return checks, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// scanApps covers the apps that run in place. Deployed ones are part of the status.
func (d *Doctor) scanApps(ctx context.Context, in api.DataRequest) (out []api.Check) {
	ctx, cancel := context.WithTimeout(ctx, diskTimeout*3/4) // leaves time to report a partial result
	defer cancel()
	node, state := d.opts.Joiner.Cluster.Node, d.opts.Joiner.Cluster.State()
	var partial []string
	for _, name := range in.Apps {
		app, known := state.Apps.Lookup(name)
		// A service, such as a database with a primary and replicas, replicates its own data.
		if !known ||
			!app.Bundle.IsZero() ||
			app.Stopped ||
			d.opts.AssignedCount(app) == 0 ||
			!app.Service.IsZero() ||
			app.Dir == "/" {
			continue
		}
		servers := d.countServersRunning(app, in.NoWorkers)
		if servers < 2 || d.hasSingleServerSibling(state, app, in.NoWorkers) {
			continue
		}
		app, _ = state.For(app, node)
		scan := datascan.Result{IsPartial: true}
		if ctx.Err() == nil {
			scan = datascan.Scan(app.Dir, datascan.NewBaselineAt(oldestReleaseTime(state, app)))
		}
		if len(scan.Data) > 0 {
			out = append(out, failed("data", node, fmt.Sprintf("%s runs on %d servers, but keeps data that only %s has: %s", name, servers,
				node, spec.DescribePaths(scan.Data)), "use a database server or object storage, or copy all files to one server and run "+
				"the app only there"))
		}
		if scan.IsPartial {
			partial = append(partial, name)
		}
	}
	if len(partial) > 0 {
		out = append(out,
			inconclusive("data", node, fmt.Sprintf("the search for SQLite files and uploads on %s did not cover all files of %s",
				node, strings.Join(partial, ", "))))
	}
	return out
}

func oldestReleaseTime(state *spec.Cluster, app spec.App) time.Time {
	since := app.Since
	for _, past := range state.History[app.Name] {
		since = min(since, past.App.Since)
	}
	return time.Unix(since, 0)
}

func (d *Doctor) countServersRunning(app spec.App, noWorkers []string) (n int) {
	if app.Placement.Total > 0 {
		return len(app.Placed)
	}
	for name, m := range d.opts.Joiner.Cluster.Members() {
		if m.Status.Up() && !slices.Contains(noWorkers, name) && cluster.CanRun(app, m) {
			n++
		}
	}
	return n
}

// hasSingleServerSibling reports whether another app uses the same folder and runs only on this server, without failover. The data then
// probably belongs to that app. If not, the scans on the other servers still find their own copies.
func (d *Doctor) hasSingleServerSibling(state *spec.Cluster, app spec.App, noWorkers []string) bool {
	for _, other := range state.Apps.All() {
		if other.Dir == app.Dir &&
			!other.Stopped &&
			!other.Placement.IsMovableSingle() &&
			d.opts.AssignedCount(other) > 0 &&
			d.countServersRunning(other, noWorkers) == 1 {
			return true
		}
	}
	return false
}
