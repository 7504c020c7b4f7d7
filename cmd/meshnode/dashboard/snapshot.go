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

// Refresh is the time between two snapshots of a view.
const Refresh = 3 * time.Second

const (
	shownEvents, shownLines, shownRoutes = 100, 30, 8
	askTime                              = 30 * time.Second // a login by SSH may try several servers
)

// Snapshot is all that a view shows.
type Snapshot struct {
	Name     string             `json:"name"` // of the context
	Status   api.Status         `json:"status"`
	Capacity string             `json:"capacity,omitempty"` // that of Status, in words
	History  []api.Point        `json:"history"`
	Events   []api.Event        `json:"events"`
	Workers  []api.WorkerStatus `json:"workers,omitempty"` // these four for one app
	Logs     []api.LogLine      `json:"logs,omitempty"`
	Job      *api.JobStatus     `json:"job,omitempty"`
	Releases []api.Release      `json:"releases,omitempty"`
	Routes   []api.SiteRoute    `json:"routes,omitempty"` // of that app, or else of the site that matters most now
	// FailureLogs are what a worker has printed during the failure that the page has asked for.
	FailureLogs []api.LogLine `json:"failure_logs,omitempty"`
	Missing     string        `json:"missing,omitempty"` // why a part is not there
}

// Source asks a cluster for snapshots. Several views share its answers.
type Source struct {
	Name   string
	Client *api.Client

	mu      sync.Mutex // is held while it asks, and guards all below
	status  cached[api.None, api.Status]
	history cached[api.HistoryQuery, []api.Point]
	workers cached[string, []api.WorkerStatus]
	logs    cached[string, []api.LogLine]
	routes  cached[string, []api.SiteRoute]
	app     cached[string, api.Description]
	failure cached[string, []api.LogLine]
}

// cached is the result of the last query.
type cached[In comparable, Out any] struct {
	query  In
	result Out
	asked  time.Time
}

func (c *cached[In, Out]) get(query In, maxAge time.Duration, fetch func() (Out, error)) (Out, error) {
	if c.query == query && time.Since(c.asked) < maxAge {
		return c.result, nil
	}
	result, err := fetch()
	if err == nil {
		*c = cached[In, Out]{query, result, time.Now()}
	}
	return result, err
}

// Take returns a snapshot of the cluster, or of one app. Only a missing status is an error.
func (s *Source) Take(ctx context.Context, q api.HistoryQuery) (Snapshot, error) {
	ctx, cancel := context.WithTimeout(ctx, askTime)
	defer cancel()
	s.mu.Lock()
	defer s.mu.Unlock()
	// Each server takes part in all but the events, so a large cluster is asked less often.
	perServer := func(d time.Duration) time.Duration { return time.Duration(len(s.status.result.Members)) * d }
	status, err := s.status.get(api.None{}, max(Refresh/2, perServer(45*time.Millisecond)), func() (api.Status, error) {
		return api.Ask(ctx, s.Client, api.OpStatus, api.None{})
	})
	if err != nil {
		return Snapshot{}, err
	}
	out := Snapshot{Name: s.Name, Status: status}
	if status.Capacity != nil {
		out.Capacity = status.Capacity.String()
	}
	note := func(err error) {
		if api.IsUnknownRoute(err) {
			out.Missing = status.Node + " runs an older version of meshnode, which keeps no history"
		} else if err != nil {
			out.Missing = err.Error()
		}
	}
	maxAge := max(min(q.Step/4, time.Minute), Refresh, perServer(600*time.Millisecond))
	out.History, err = s.history.get(q, maxAge, func() ([]api.Point, error) { return api.Ask(ctx, s.Client, api.OpHistory, q) })
	note(err)
	out.Events, err = api.Ask(ctx, s.Client, api.OpEvents, api.EventQuery{App: q.App, Lines: shownEvents, Overview: true})
	note(err)
	if q.App != "" {
		maxAge = perServer(150 * time.Millisecond)
		out.Workers, err = s.workers.get(q.App, maxAge, func() ([]api.WorkerStatus, error) {
			return api.Ask(ctx, s.Client, api.OpWorkers, api.WorkersQuery{App: q.App})
		})
		note(err)
		out.Logs, err = s.logs.get(q.App, maxAge, func() ([]api.LogLine, error) { return s.readLogs(ctx, q.App) })
		note(err)
		out.Releases, _ = api.Ask(ctx, s.Client, api.OpReleases, api.None{}, q.App) // the parts above report a failure
		d, _ := s.app.get(q.App, 2*maxAge, func() (api.Description,
			error) {
			return api.Ask(ctx, s.Client, api.OpDescribe, api.None{}, q.App)
		})
		out.Job = d.Job
	}
	if app := cmp.Or(q.App, chooseSite(status)); app != "" {
		routes, _ := s.routes.get(app, max(Refresh, perServer(600*time.Millisecond)), func() ([]api.SiteRoute, error) {
			return api.Ask(ctx, s.Client, api.OpRoutes, api.RoutesQuery{App: app}) // an older server has none
		})
		out.Routes = ChooseRoutes(routes, shownRoutes)
	}
	return out, nil
}

func (s *Source) readLogs(ctx context.Context, app string) (lines []api.LogLine, err error) {
	err = s.Client.ReadLines(ctx, api.OpLogs, api.LogQuery{Apps: []string{app}, Lines: shownLines}, func(l api.LogLine) error {
		if l.Kind == "" {
			lines = append(lines, l)
		}
		return nil
	})
	return lines, err
}

// chooseSite returns the site with the most urgent finding about routes, or else the busiest.
func chooseSite(status api.Status) (name string) {
	if i := slices.IndexFunc(status.Warnings, func(w api.Warning) bool { return len(w.Routes) > 0 }); i >= 0 {
		return status.Warnings[i].App
	}
	var most uint64
	for _, a := range status.Apps {
		if len(a.URLs) > 0 && a.Requests != nil && a.Requests.Total >= most {
			name, most = a.App, a.Requests.Total
		}
	}
	return name
}

// ChooseRoutes gives half of the places to the routes that fail most, which come first, and the rest to those that take most time.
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
