package doctor

import (
	"context"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"meshnode/node/api/findings"

	"meshnode/node/api"
	"meshnode/node/cluster"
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
	ctx, cancel := context.WithTimeout(ctx, diskTimeout+cluster.PeerTimeout)
	defer cancel()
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

func (d *Doctor) scanApps(ctx context.Context, in api.DataRequest) (out []api.Check) {
	ctx, cancel := context.WithTimeout(ctx, diskTimeout*3/4) // leaves time to report a partial result
	defer cancel()
	node, state := d.opts.Joiner.Cluster.Node, d.opts.Joiner.Cluster.State()
	var partial []string
	for _, name := range in.Apps {
		app, known := state.Apps.Lookup(name)
		// A service, such as a database with a primary and replicas, replicates its own data.
		if !known || app.Stopped || d.opts.AssignedCount(app) == 0 || !app.Service.IsZero() || app.Dir == "/" {
			continue
		}
		servers := d.countServersRunning(app, in.NoWorkers)
		if servers < 2 || d.hasSingleServerSibling(state, app, in.NoWorkers) {
			continue
		}
		app, _ = state.For(app, node)
		scan := d.scanApp(ctx, state, app)
		report := func(kind string, paths []string, remedy string) {
			if len(paths) > 0 {
				out = append(out, failed("data", node, fmt.Sprintf("%s runs on %d servers, but keeps %s that only %s has: %s",
					name, servers, kind, node, strings.Join(paths, ", ")), remedy))
			}
		}
		report("SQLite data", scan.databases,
			"use a database server, or run the app on one server: total: 1, with the file in shared_paths")
		report("uploads", scan.uploads, "use object storage, or give the upload paths to an app with total: 1 and shared_paths")
		if scan.entries > maxEntries || ctx.Err() != nil {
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

// scanApp scans the folder of an app that runs in place, or else the shared and release folders of its bundle (deployed files).
func (d *Doctor) scanApp(ctx context.Context, state *spec.Cluster, app spec.App) (s dataScan) {
	if ctx.Err() != nil {
		return s
	}
	if app.Bundle.IsZero() {
		s.isWritten = modifiedSince(oldestReleaseTime(state, app))
		if dir, err := filepath.EvalSymlinks(app.Dir); err == nil {
			s.scanTree(ctx, dir, "")
		}
		return s
	}
	written, err := d.opts.Files.WrittenFilter(app)
	if err != nil {
		return s // missing files are reported by another check
	}
	s.isWritten, s.exact = written, true
	for _, path := range app.Bundle.SharedPaths { // shared between releases, not between servers
		s.scanTree(ctx, d.opts.Files.ResolvePaths(app, spec.InShared), path)
	}
	s.scanTree(ctx, d.opts.Files.ResolvePaths(app, spec.InRelease), "")
	return s
}

func oldestReleaseTime(state *spec.Cluster, app spec.App) time.Time {
	since := app.Since
	for _, past := range state.History[app.Name] {
		since = min(since, past.App.Since)
	}
	return time.Unix(since, 0)
}

func modifiedSince(t time.Time) func(string, fs.DirEntry) bool {
	return func(_ string, entry fs.DirEntry) bool {
		info, err := entry.Info()
		return err == nil && info.ModTime().After(t)
	}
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
		if other.Dir == app.Dir && other.Bundle.Project == app.Bundle.Project &&
			slices.Equal(other.Bundle.SharedPaths, app.Bundle.SharedPaths) &&
			!other.Stopped && !other.Placement.IsMovableSingle() && d.opts.AssignedCount(other) > 0 &&
			d.countServersRunning(other, noWorkers) == 1 {
			return true
		}
	}
	return false
}
