package dashboard

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"meshnode/balancer/stats"
	"meshnode/node/portable/api"
)

// RefreshInterval is how often a view takes a new snapshot.
const RefreshInterval = 3 * time.Second

const (
	usualEvents   = 100
	usualLogLines = 30
	maxLogLines   = 1000
)

// Query selects what a snapshot holds.
type Query struct {
	App       string        // empty for the cluster
	Step      time.Duration // of the history
	AllEvents bool
	AllLogs   bool           // up to maxLogLines
	Failure   *stats.Failure // whose output is wanted
}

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
	Routes   []api.SiteRoute    `json:"routes,omitempty"` // ranked; of the selected app, or else of the site that chooseSite picks
	Output   *Output            `json:"output,omitempty"` // for Query.Failure

	WithoutRoutes  bool   `json:"without_routes,omitempty"` // the app has clients, but its requests are not read
	HasOlderEvents bool   `json:"older_events,omitempty"`
	HasOlderLogs   bool   `json:"older_logs,omitempty"`
	PartialError   string `json:"missing,omitempty"` // what could not be read, and why
}

// Output is what a worker has printed during a failure.
type Output struct {
	Lines []api.LogLine `json:"lines"`
	Error string        `json:"error,omitempty"` // why it cannot be read
}

func (s *Snapshot) noteUnread(what string, err error) {
	if err == nil {
		return
	}
	s.PartialError = strings.TrimSpace(fmt.Sprintf("%s Cannot read %s: %v.", s.PartialError, what, err))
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

// reader takes snapshots from one server. It caches responses so that several views can share them.
type reader struct {
	client  *api.Client
	status  queryCache[api.None, api.Status]
	history queryCache[api.HistoryQuery, []api.Point]
	workers queryCache[string, []api.WorkerStatus]
	logs    queryCache[string, []api.LogLine]
	routes  queryCache[string, []api.SiteRoute]
	app     queryCache[string, api.Description]
	failure queryCache[string, []api.LogLine]
}

// perServer stretches an interval, because all queries except events involve every server.
func (r *reader) perServer(d time.Duration) time.Duration {
	return time.Duration(len(r.status.result.Members)) * d
}

// read fails only if the status cannot be fetched.
func (r *reader) read(ctx context.Context, q Query) (Snapshot, error) {
	status, err := r.status.get(api.None{}, max(RefreshInterval/2, r.perServer(45*time.Millisecond)), func() (api.Status, error) {
		return api.Ask(ctx, r.client, api.OpStatus, api.None{})
	})
	if err != nil {
		return Snapshot{}, err
	}
	out := Snapshot{Status: status}
	if status.Capacity != nil {
		out.Capacity = status.Capacity.String()
	}
	if q.App != "" && !slices.ContainsFunc(status.Apps, func(a api.AppStatus) bool { return a.App == q.App }) {
		out.Output = &Output{Error: "the app was deleted"}
		return out, nil
	}
	slowInterval := max(RefreshInterval, r.perServer(600*time.Millisecond))
	history := api.HistoryQuery{App: q.App, Step: q.Step}
	out.History, err = r.history.get(history, max(min(q.Step/4, time.Minute), slowInterval), func() ([]api.Point, error) {
		return api.Ask(ctx, r.client, api.OpHistory, history)
	})
	out.noteUnread("the history", err)
	r.readEvents(ctx, q, &out)
	if q.App != "" {
		r.readApp(ctx, q.App, &out)
		r.readLogs(ctx, q, &out)
	}
	if app := cmp.Or(q.App, chooseSite(status)); app != "" {
		routes, err := r.routes.get(app, slowInterval, func() ([]api.SiteRoute, error) {
			return api.Ask(ctx, r.client, api.OpRoutes, api.RoutesQuery{App: app})
		})
		out.noteUnread("the routes", err)
		out.Routes = RankRoutes(routes)
	}
	if q.Failure != nil {
		out.Output = r.readOutput(ctx, q.App, *q.Failure)
	}
	return out, nil
}

func (r *reader) readEvents(ctx context.Context, q Query, out *Snapshot) {
	query := api.EventQuery{App: q.App, Lines: usualEvents, Overview: true}
	if q.AllEvents {
		query = api.EventQuery{App: q.App, Lines: api.MaxEvents}
	}
	events, err := api.Ask(ctx, r.client, api.OpEvents, query)
	out.noteUnread("the events", err)
	out.Events = events
	out.HasOlderEvents = !q.AllEvents && len(events) >= usualEvents
}

func (r *reader) readApp(ctx context.Context, app string, out *Snapshot) {
	maxAge := r.perServer(150 * time.Millisecond)
	var err error
	out.Workers, err = r.workers.get(app, maxAge, func() ([]api.WorkerStatus, error) {
		return api.Ask(ctx, r.client, api.OpWorkers, api.WorkersQuery{App: app, WithMissing: true})
	})
	out.noteUnread("the workers", err)
	out.Releases, err = api.Ask(ctx, r.client, api.OpReleases, api.None{}, app)
	out.noteUnread("the releases", err)
	description, err := r.app.get(app, 2*maxAge, func() (api.Description, error) {
		return api.Ask(ctx, r.client, api.OpDescribe, api.None{}, app)
	})
	out.noteUnread("the app's description", err)
	out.Job = description.Job
	defined := description.App
	out.WithoutRoutes = len(defined.Addresses()) > 0 &&
		!defined.Web.IsHTTP() &&
		!defined.Web.IsSite() &&
		!defined.IsService()
}

func (r *reader) readLogs(ctx context.Context, q Query, out *Snapshot) {
	count := usualLogLines
	if q.AllLogs {
		count = maxLogLines
	}
	lines, err := r.logs.get(fmt.Sprintln(q.App, count), r.perServer(150*time.Millisecond), func() (lines []api.LogLine, err error) {
		query := api.LogQuery{Apps: []string{q.App}, Lines: count + 1} // one more shows whether the list is cut
		err = r.client.ReadLines(ctx, api.OpLogs, query, func(l api.LogLine) error {
			lines = append(lines, l)
			return nil
		})
		return lines, err
	})
	out.noteUnread("the logs", err)
	var unreachable []string
	for _, l := range lines {
		switch l.Kind {
		case "":
			out.Logs = append(out.Logs, l)
		case api.KindUnreachable:
			unreachable = append(unreachable, l.Node)
		}
	}
	if len(unreachable) > 0 {
		out.noteUnread("the logs of "+strings.Join(unreachable, ", "), errors.New("no answer"))
	}
	out.HasOlderLogs = len(out.Logs) > count
	out.Logs = out.Logs[max(len(out.Logs)-count, 0):]
}

func (r *reader) readOutput(ctx context.Context, app string, f stats.Failure) *Output {
	lines, err := r.failure.get(fmt.Sprint(app, f), time.Minute, func() ([]api.LogLine, error) {
		return r.client.ReadFailureLogs(ctx, app, f)
	})
	if err != nil {
		return &Output{Error: err.Error()}
	}
	return &Output{Lines: lines}
}
