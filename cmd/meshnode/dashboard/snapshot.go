package dashboard

import (
	"context"
	"sync"
	"time"

	"meshnode/node/api"
)

// Refresh is the time between two snapshots of a view.
const Refresh = 3 * time.Second

const (
	shownEvents, shownLines = 100, 30
	askTime                 = 30 * time.Second // a login by SSH may try several servers
)

// Snapshot is all that a view shows.
type Snapshot struct {
	Name    string             `json:"name"` // of the context
	Status  api.Status         `json:"status"`
	History []api.Point        `json:"history"`
	Events  []api.Event        `json:"events"`
	Workers []api.WorkerStatus `json:"workers,omitempty"` // these two for one app
	Logs    []api.LogLine      `json:"logs,omitempty"`
	Missing string             `json:"missing,omitempty"` // why a part is not there
}

// Source asks a cluster for snapshots. Several views share its answers.
type Source struct {
	Name   string
	Client *api.Client

	mu      sync.Mutex // is held while it asks, and guards all below
	status  cached[api.None, api.Status]
	history cached[api.HistoryQuery, []api.Point]
}

// cached is the answer to the last question.
type cached[In comparable, Out any] struct {
	question In
	answer   Out
	asked    time.Time
}

func (c *cached[In, Out]) ask(ctx context.Context, client *api.Client, op api.Operation[In, Out], in In, maxAge time.Duration) (Out,
	error) {
	if c.question == in && time.Since(c.asked) < maxAge {
		return c.answer, nil
	}
	answer, err := api.Ask(ctx, client, op, in)
	if err == nil {
		*c = cached[In, Out]{in, answer, time.Now()}
	}
	return answer, err
}

// Take returns a snapshot of the cluster, or of one app. Only a missing status is an error.
func (s *Source) Take(ctx context.Context, q api.HistoryQuery) (Snapshot, error) {
	ctx, cancel := context.WithTimeout(ctx, askTime)
	defer cancel()
	s.mu.Lock()
	defer s.mu.Unlock()
	status, err := s.status.ask(ctx, s.Client, api.OpStatus, api.None{}, Refresh/2)
	if err != nil {
		return Snapshot{}, err
	}
	out := Snapshot{Name: s.Name, Status: status}
	note := func(err error) {
		if api.IsUnknownRoute(err) {
			out.Missing = status.Node + " runs an older version of meshnode, which keeps no history"
		} else if err != nil {
			out.Missing = err.Error()
		}
	}
	// A history costs each server's part of it, so a large cluster is asked less often.
	maxAge := max(min(q.Step/4, time.Minute), Refresh, time.Duration(len(status.Members))*600*time.Millisecond)
	out.History, err = s.history.ask(ctx, s.Client, api.OpHistory, q, maxAge)
	note(err)
	out.Events, err = api.Ask(ctx, s.Client, api.OpEvents, api.EventQuery{App: q.App, Lines: shownEvents, Overview: true})
	note(err)
	if q.App != "" {
		out.Workers, err = api.Ask(ctx, s.Client, api.OpWorkers, api.WorkersQuery{App: q.App})
		note(err)
		note(s.Client.ReadLines(ctx, api.OpLogs, api.LogQuery{Apps: []string{q.App}, Lines: shownLines}, func(l api.LogLine) error {
			if l.Kind == "" {
				out.Logs = append(out.Logs, l)
			}
			return nil
		}))
	}
	return out, nil
}
