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

// data answers the verb describe: which data of one app exists on a single server's disk.
func (d *Doctor) data(ctx context.Context, r api.Request, _ api.None) ([]api.Warning, error) {
	var out []api.Warning
	for _, c := range sorted(d.dataChecks(ctx, []string{r.App})) {
		if c.State == api.CheckFinding {
			out = append(out, findings.LocalData.New(findings.App(r.App), c.What, c.Remedy))
		}
	}
	api.SortFindings(out)
	return out, nil
}

// dataChecks asks all servers to scan the folders of the apps. Other checks report servers and disks that do not answer.
func (d *Doctor) dataChecks(ctx context.Context, apps []string) (out []api.Check) {
	c := d.o.Joiner.Cluster
	if len(apps) == 0 || len(c.Others()) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, filesLimit+cluster.PeerTimeout)
	defer cancel()
	in := api.DataRequest{Apps: apps}
	status := d.o.Control.Look(ctx)
	for _, m := range status.Members {
		if m.NoWorkers {
			in.NoWorkers = append(in.NoWorkers, m.Node)
		}
	}
	here := func(ctx context.Context) ([]api.Check, error) { return d.dataHere(ctx, api.Request{}, in) }
	there := func(ctx context.Context, peer *api.Client) ([]api.Check, error) {
		return api.Ask(ctx, peer, api.OpLocalData, in)
	}
	for _, answer := range cluster.Ask(ctx, c, c.Others(), here, there) {
		out = append(out, answer.Value...)
	}
	return out
}

// dataHere scans folders on this server, and gives up on a disk that hangs.
func (d *Doctor) dataHere(ctx context.Context, _ api.Request, in api.DataRequest) ([]api.Check, error) {
	ctx, cancel := context.WithTimeout(ctx, filesLimit)
	defer cancel()
	select {
	case d.scanning <- struct{}{}:
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	found := make(chan []api.Check, 1)
	go func() { // it may outlive the request, and no further scan starts until it ends
		defer func() { <-d.scanning }()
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
	ctx, cancel := context.WithTimeout(ctx, filesLimit*3/4) // leaves time to report a partial result
	defer cancel()
	node, state := d.o.Joiner.Cluster.Node, d.o.Joiner.Cluster.State()
	var partial []string
	for _, name := range in.Apps {
		app, known := state.Apps.Lookup(name)
		// An app with serves replicates its own data.
		if !known || app.Stopped || d.o.Given(app) == 0 || !app.Service.IsZero() || app.Dir == "/" {
			continue
		}
		servers := d.servers(app, in.NoWorkers)
		if servers < 2 || d.hasSingleSibling(state, app, in.NoWorkers) {
			continue
		}
		app, _ = state.For(app, node)
		scan := d.scan(ctx, state, app)
		report := func(what string, paths []string, remedy string) {
			if len(paths) > 0 {
				out = append(out, finding("data", node, fmt.Sprintf("%s runs on %d servers, but keeps %s that only %s has: %s",
					name, servers, what, node, strings.Join(paths, ", ")), remedy))
			}
		}
		report("SQLite data", scan.databases, "use a database server, or run the app on one server: total: 1, with the file in shared_paths")
		report("uploads", scan.uploads, "use object storage, or give the upload paths to an app with total: 1 and shared_paths")
		if scan.entries > maxEntries || ctx.Err() != nil {
			partial = append(partial, name)
		}
	}
	if len(partial) > 0 {
		out = append(out, unknown("data", node, fmt.Sprintf("the search for SQLite files and uploads on %s did not cover all files of %s",
			node, strings.Join(partial, ", "))))
	}
	return out
}

func (d *Doctor) scan(ctx context.Context, state *spec.Cluster, app spec.App) (s dataScan) {
	if ctx.Err() != nil {
		return s
	}
	if app.Bundle.IsZero() {
		s.written = modifiedSince(firstRelease(state, app))
		if dir, err := filepath.EvalSymlinks(app.Dir); err == nil {
			s.walk(ctx, dir, "")
		}
		return s
	}
	written, err := d.o.Files.Written(app)
	if err != nil {
		return s // the check of paths reports files that have not arrived
	}
	s.written, s.exact = written, true
	for _, path := range app.Bundle.SharedPaths { // they are shared between releases, not between servers
		s.walk(ctx, d.o.Files.Located(app, spec.InShared), path)
	}
	s.walk(ctx, d.o.Files.Located(app, spec.InRelease), "")
	return s
}

// firstRelease returns the time of the app's oldest known release.
func firstRelease(state *spec.Cluster, app spec.App) time.Time {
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

// servers returns the number of servers that run an app.
func (d *Doctor) servers(app spec.App, noWorkers []string) (n int) {
	if app.Placement.Total > 0 {
		return len(app.Placed)
	}
	for name, m := range d.o.Joiner.Cluster.Members() {
		if m.Status.Up() && !slices.Contains(noWorkers, name) && cluster.MayRun(app, m) {
			n++
		}
	}
	return n
}

// hasSingleSibling reports whether another app uses the same folder and runs on this server alone. The data is then
// probably that app's. If it is not, the other servers find theirs.
func (d *Doctor) hasSingleSibling(state *spec.Cluster, app spec.App, noWorkers []string) bool {
	for _, other := range state.Apps.All() {
		if other.Dir == app.Dir && other.Bundle.Project == app.Bundle.Project && slices.Equal(other.Bundle.SharedPaths, app.Bundle.SharedPaths) &&
			!other.Stopped && !other.Placement.Once() && d.o.Given(other) > 0 && d.servers(other, noWorkers) == 1 {
			return true
		}
	}
	return false
}
