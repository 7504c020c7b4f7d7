package api

import (
	"net/url"
	"strconv"
	"time"
)

// Event is something that has happened in the cluster.
type Event struct {
	ID   string    `json:"id"`   // is the same on all servers
	Time time.Time `json:"time"` // by the clock of the server that saw it
	// Kind is `deploy`, `app`, `worker`, `job`, `service`, `server`, `address`, `certificate`, `finding` or `resolved`.
	Kind     string   `json:"kind"`
	Severity string   `json:"severity,omitempty"` // `critical` or `warning`; missing if nothing is wrong
	App      string   `json:"app,omitempty"`      // the app or project that it concerns
	Node     string   `json:"node"`               // the server that saw it
	Text     string   `json:"text"`               // what has happened, and why
	Finding  string   `json:"finding,omitempty"`  // is the same for a finding and its end
	Code     string   `json:"code,omitempty"`     // `replaced` for a worker, `released` or `refused` for a change
	Release  uint64   `json:"release,omitempty"`  // with `released`, of the last app
	Nodes    []string `json:"nodes,omitempty"`    // those of its finding
	Run      *JobRun  `json:"run,omitempty"`      // for a job
}

// Values of Event.Code.
const (
	EventReplaced = "replaced"
	EventReleased = "released"
	EventRefused  = "refused"
)

// Repeats reports whether an app can have so many events of this kind that an overview shows only the last.
func (e Event) Repeats() bool { return e.Kind == "worker" || e.Kind == "job" || e.Kind == "service" }

// Kinds of the events about findings.
const (
	EventFinding  = "finding"
	EventResolved = "resolved"
)

// MaxEvents is how many events a server keeps.
const MaxEvents = 4000

// EventQuery asks for the newest events. They come oldest first.
type EventQuery struct {
	App   string // empty = all
	Since time.Time
	Lines int
	// Overview adds as many older events, without further crashes and runs of the same app, so that those hide nothing.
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
			return q, Errorf(CodeInvalid, sameVersion, "the time to begin with is not understood")
		}
	}
	return q, nil
}

// EventBatch are events for a server that keeps copies. An empty one only asks it to look at the findings.
type EventBatch struct {
	Events []Event `json:"events"`
}

// WebhookResponse is what has become of a test message.
type WebhookResponse struct {
	Format string `json:"format"`
	Status int    `json:"status"`
	Body   string `json:"body"`  // its beginning
	Error  string `json:"error"` // empty if the message was accepted
}
