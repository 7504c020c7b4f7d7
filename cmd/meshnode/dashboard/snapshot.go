package dashboard

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"meshnode/balancer/stats"
	"meshnode/node/api"
)

// RefreshInterval is how often a view takes a new snapshot.
const RefreshInterval = 3 * time.Second

const (
	maxEvents, maxLogLines, maxRoutes = 100, 30, 8
	fetchTimeout                      = 30 * time.Second // an SSH login may try several servers
)

// Snapshot holds the data displayed by a view (the web page or "meshnode top").
type Snapshot struct {
	Name     string             `json:"name"` // name of the CLI context
	Status   api.Status         `json:"status"`
	Capacity string             `json:"capacity,omitempty"` // Status.Capacity as text
	History  []api.Point        `json:"history"`
	Events   []api.Event        `json:"events"`
	Workers  []api.WorkerStatus `json:"workers,omitempty"` // this and the next three are set only if an app is selected
	Logs     []api.LogLine      `json:"logs,omitempty"`
	Job      *api.JobStatus     `json:"job,omitempty"`
	Releases []api.Release      `json:"releases,omitempty"`
	Routes   []api.SiteRoute    `json:"routes,omitempty"` // of the selected app, or else of the site that chooseSite picks
	// FailureLogs is the worker's output during the failure selected on the page.
	FailureLogs  []api.LogLine `json:"failure_logs,omitempty"`
	PartialError string        `json:"missing,omitempty"` // why part of the snapshot is missing
}

// Source fetches snapshots from a cluster. It caches responses so that several views can share them.
type Source struct {
	Name   string
	Client *api.Client

	mu      sync.Mutex // guards the fields below; held during requests
	status  queryCache[api.None, api.Status]
	history queryCache[api.HistoryQuery, []api.Point]
	workers queryCache[string, []api.WorkerStatus]
	logs    queryCache[string, []api.LogLine]
	routes  queryCache[string, []api.SiteRoute]
	app     queryCache[string, api.Description]
	failure queryCache[string, []api.LogLine]
}

type queryCache[In comparable, Out any] struct {
	lastQuery In
	result    Out
	fetchedAt time.Time
}

func (c *queryCache[In, Out]) get(query In, maxAge time.Duration, fetch func() (Out, error)) (Out, error) {
	if c.lastQuery == query && time.Since(c.fetchedAt) < maxAge {
		return c.result, nil
	}
	result, err := fetch()
	if err == nil {
		*c = queryCache[In, Out]{query, result, time.Now()}
	}
	return result, err
}

// Take returns a snapshot of the cluster or of one app. It fails only if the status cannot be fetched.
func (s *Source) Take(ctx context.Context, q api.HistoryQuery) (Snapshot, error) {
	ctx, cancel := context.WithTimeout(ctx, fetchTimeout)
	defer cancel()
	s.mu.Lock()
	defer s.mu.Unlock()
	// All queries except events involve every server, so larger clusters are polled less often.
	perServer := func(d time.Duration) time.Duration { return time.Duration(len(s.status.result.Members)) * d }
	status, err := s.status.get(api.None{}, max(RefreshInterval/2, perServer(45*time.Millisecond)), func() (api.Status, error) {
		return api.Ask(ctx, s.Client, api.OpStatus, api.None{})
	})
	if err != nil {
		return Snapshot{}, err
	}
	out := Snapshot{Name: s.Name, Status: status}
	if status.Capacity != nil {
		out.Capacity = status.Capacity.String()
	}
	recordError := func(err error) {
		if err != nil {
			out.PartialError = err.Error()
		}
	}
	maxAge := max(min(q.Step/4, time.Minute), RefreshInterval, perServer(600*time.Millisecond))
	out.History, err = s.history.get(q, maxAge, func() ([]api.Point, error) { return api.Ask(ctx, s.Client, api.OpHistory, q) })
	recordError(err)
	out.Events, err = api.Ask(ctx, s.Client, api.OpEvents, api.EventQuery{App: q.App, Lines: maxEvents, Overview: true})
	recordError(err)
	if q.App != "" {
		maxAge = perServer(150 * time.Millisecond)
		out.Workers, err = s.workers.get(q.App, maxAge, func() ([]api.WorkerStatus, error) {
			return api.Ask(ctx, s.Client, api.OpWorkers, api.WorkersQuery{App: q.App, WithMissing: true})
		})
		recordError(err)
		out.Logs, err = s.logs.get(q.App, maxAge, func() ([]api.LogLine, error) { return s.readLogs(ctx, q.App) })
		recordError(err)
		out.Releases, _ = api.Ask(ctx, s.Client, api.OpReleases, api.None{}, q.App) // the requests above already report failures
		d, _ := s.app.get(q.App, 2*maxAge, func() (api.Description,
			error) {
			return api.Ask(ctx, s.Client, api.OpDescribe, api.None{}, q.App)
		})
		out.Job = d.Job
	}
	if app := cmp.Or(q.App, chooseSite(status)); app != "" {
		routes, _ := s.routes.get(app, max(RefreshInterval, perServer(600*time.Millisecond)), func() ([]api.SiteRoute, error) {
			return api.Ask(ctx, s.Client, api.OpRoutes, api.RoutesQuery{App: app})
		})
		out.Routes = ChooseRoutes(routes, maxRoutes)
	}
	return out, nil
}

func (s *Source) readLogs(ctx context.Context, app string) (lines []api.LogLine, err error) {
	err = s.Client.ReadLines(ctx, api.OpLogs, api.LogQuery{Apps: []string{app}, Lines: maxLogLines}, func(l api.LogLine) error {
		// Entries with a Kind are notices, such as "lines dropped", not app output.
		if l.Kind == "" {
			lines = append(lines, l)
		}
		return nil
	})
	return lines, err
}

// chooseSite returns the site with the most urgent route warning, or else the busiest site.
func chooseSite(status api.Status) (name string) {
	if i := slices.IndexFunc(status.Warnings, func(w api.Warning) bool { return len(w.Routes) > 0 }); i >= 0 {
		return status.Warnings[i].App
	}
	var maxRequests uint64
	for _, a := range status.Apps {
		if len(a.URLs) > 0 && a.Requests != nil && a.Requests.Total >= maxRequests {
			name, maxRequests = a.App, a.Requests.Total
		}
	}
	return name
}

// ChooseRoutes picks count routes from a list sorted by failures: half from its top, and the rest by highest total time.
func ChooseRoutes(routes []api.SiteRoute, count int) []api.SiteRoute {
	if len(routes) <= count {
		return routes
	}
	routes = slices.Clone(routes)
	slices.SortStableFunc(routes[count/2:], func(a, b api.SiteRoute) int { return cmp.Compare(b.Seconds, a.Seconds) })
	return routes[:count]
}

func (s *Source) readFailureLogs(ctx context.Context, app string, f stats.Failure) ([]api.LogLine, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.failure.get(fmt.Sprint(app, f), time.Minute, func() ([]api.LogLine, error) { return s.Client.ReadFailureLogs(ctx, app, f) })
}
