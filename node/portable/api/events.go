package api

import (
	"fmt"
	"net/url"
	"strconv"
	"time"
)

// Event is something that has happened in the cluster.
type Event struct {
	ID   string    `json:"id"`   // the same on all servers
	Time time.Time `json:"time"` // by the clock of the server that saw it
	// Kind is `deploy`, `app`, `worker`, `job`, `service`, `server`, `address`, `certificate`, `finding` or `resolved`.
	Kind     string `json:"kind"`
	Severity string `json:"severity,omitempty"` // `critical` or `warning`; missing if nothing is wrong
	App      string `json:"app,omitempty"`      // the app or project that it concerns
	Node     string `json:"node"`               // the server that saw it
	Worker   string `json:"worker,omitempty"`   // the worker on that server, if one has ended
	Text     string `json:"text"`               // what has happened, and why
	Finding  string `json:"finding,omitempty"`  // links a finding to its `resolved` event
	// Code is `replaced` or `cut` for a worker, `released` or `refused` for a change, `failover`, or `pending` while the message about a
	// finding waits for the webhook.
	Code    string   `json:"code,omitempty"`
	Release uint64   `json:"release,omitempty"` // with `released`: the release of the last app
	Nodes   []string `json:"nodes,omitempty"`   // the servers named in its finding
	Run     *JobRun  `json:"run,omitempty"`     // for a job
}

// Values of Event.Code.
const (
	EventReplaced = "replaced"
	EventCut      = "cut"
	EventReleased = "released"
	EventRefused  = "refused"
	EventFailover = "failover"
	EventUpdated  = "updated"
	EventPending  = "pending"
)

// DescribeCut says that so many clients of a worker have outlasted its drain.
func DescribeCut(count int) string {
	if count == 1 {
		return "1 open request or connection was cut, as it outlasted drain_timeout"
	}
	return fmt.Sprintf("%d open requests or connections were cut, as they outlasted drain_timeout", count)
}

// IsRecurring reports whether events of this kind can be so frequent that an overview shows only each app's latest.
func (e Event) IsRecurring() bool {
	return e.Kind == "worker" ||
		e.Kind == "job" ||
		(e.Kind == "service" && e.Code != EventFailover && e.Code != EventUpdated)
}

// Values of Event.Kind for the start and the end of a finding, a problem that the operator should act on.
const (
	EventFinding  = "finding"
	EventResolved = "resolved"
)

// MaxEvents is how many events a server keeps.
const MaxEvents = 4000

// EventQuery requests the most recent events, oldest first. The values method encodes it as a URL query, and from decodes it.
type EventQuery struct {
	App   string // empty = all
	Since time.Time
	Lines int // maximum number of events
	// Overview adds up to Lines older events, omitting repeated crashes and runs of an app so that they do not crowd out the rest.
	Overview bool
}

func (q EventQuery) values() url.Values {
	return url.Values{"app": {q.App}, "since": {q.Since.UTC().Format(time.RFC3339Nano)}, "lines": {strconv.Itoa(q.Lines)},
		"overview": {strconv.FormatBool(q.Overview)}}
}

func (EventQuery) from(r Request) (q EventQuery, err error) {
	v := r.http.URL.Query()
	q.App, q.Lines, q.Overview = v.Get("app"), MaxEvents, v.Get("overview") == "true"
	if text := v.Get("lines"); text != "" {
		if q.Lines, err = strconv.Atoi(text); err != nil || q.Lines < 0 {
			return q, Errorf(CodeInvalid, "", "the number of events must be 0 or more")
		}
	}
	if text := v.Get("since"); text != "" {
		if q.Since, err = time.Parse(time.RFC3339Nano, text); err != nil {
			return q, Errorf(CodeInvalid, sameVersion, "the start time is not valid")
		}
	}
	return q, nil
}

// EventBatch carries events to a server that stores copies. An empty batch only makes that server check for new or resolved findings.
type EventBatch struct {
	Events []Event `json:"events"`
}

// WebhookResponse is the result of sending a test notification.
type WebhookResponse struct {
	Format string `json:"format"`
	Status int    `json:"status"`
	Body   string `json:"body"`  // the start of the response body
	Error  string `json:"error"` // empty if the message was accepted
}
