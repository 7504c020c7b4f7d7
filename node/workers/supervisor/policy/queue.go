package policy

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"time"
)

const (
	beginTimeout = 2 * time.Second // for the supervisor to begin a replacement
	retryDelay   = time.Minute     // after a failed replacement
)

// Verdict is a policy's decision about a worker. The zero value keeps the worker serving.
type Verdict struct {
	Unfit      string // why it gets no connections
	LastResort bool   // it still gets connections while no other worker is healthy
	Replace    string // why it must be replaced
	IsUrgent   bool   // it serves no client, and its connections may be stuck
}

// Candidate is a ready worker.
type Candidate struct {
	ID, App   string
	Slot      int // index among the app's workers
	Started   time.Time
	MayFinish bool // a running job, which scheduled rounds skip
	Verdict
}

// Round is a request to replace all workers of an app that were started before Since.
type Round struct {
	Since       time.Time `json:"since"`
	Reason      string    `json:"reason"`
	Announced   bool      `json:"told,omitempty"`      // Next has returned it, so that stopped workers are started
	IsScheduled bool      `json:"scheduled,omitempty"` // triggered by cron, not by a file change
}

type attempt struct {
	worker  string
	started time.Time
}

// ReplacementQueue allows one replacement per app at a time. It stores no verdicts: each call of Next must pass the current ones.
type ReplacementQueue struct {
	running map[string]attempt   // by app
	failed  map[string]time.Time // by worker: when the last attempt began

	mu     sync.Mutex       // guards rounds, which any goroutine may begin
	rounds map[string]Round // by app
}

// NewReplacementQueue returns an empty queue.
func NewReplacementQueue() *ReplacementQueue {
	return &ReplacementQueue{running: map[string]attempt{}, failed: map[string]time.Time{}, rounds: map[string]Round{}}
}

// BeginRound starts a round, replacing the app's previous one.
func (q *ReplacementQueue) BeginRound(app string, r Round) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.rounds[app] = r
}

// ListRounds returns the unfinished rounds by app.
func (q *ReplacementQueue) ListRounds() map[string]Round {
	q.mu.Lock()
	defer q.mu.Unlock()
	return maps.Clone(q.rounds)
}

// Next returns the workers to replace now, and the rounds that are new. isBusy reports whether a worker of an app is starting.
func (q *ReplacementQueue) Next(all []Candidate, isBusy func(app string) bool) (chosen []Candidate, begun map[string]Round) {
	q.mu.Lock()
	defer q.mu.Unlock()
	now := time.Now() // read under the lock, so it is later than every round's start
	q.endAttempts(all, isBusy, now)
	waiting := q.listWaiting(all, now)
	for _, c := range waiting {
		if q.running[c.App].worker == "" && !isBusy(c.App) {
			q.running[c.App], chosen = attempt{c.ID, now}, append(chosen, c)
		}
	}
	begun = make(map[string]Round)
	for app, r := range q.rounds {
		if !r.Announced {
			r.Announced = true
			q.rounds[app], begun[app] = r, r
		} else if !isBusy(app) && !slices.ContainsFunc(waiting, func(c Candidate) bool { return c.App == app }) {
			delete(q.rounds, app)
		}
	}
	return chosen, begun
}

// endAttempts ends replacements that are no longer in progress. An attempt has failed if its worker is still serving.
func (q *ReplacementQueue) endAttempts(all []Candidate, isBusy func(string) bool, now time.Time) {
	isServing := func(id string) bool { return slices.ContainsFunc(all, func(c Candidate) bool { return c.ID == id }) }
	for app, a := range q.running {
		if !isBusy(app) && (!isServing(a.worker) || now.Sub(a.started) >= beginTimeout) {
			q.failed[a.worker] = a.started
			delete(q.running, app)
		}
	}
	maps.DeleteFunc(q.failed, func(id string, _ time.Time) bool { return !isServing(id) })
}

// listWaiting returns the workers due for replacement: urgent ones first, then by longest wait.
func (q *ReplacementQueue) listWaiting(all []Candidate, now time.Time) []Candidate {
	var urgent, others []Candidate
	for _, c := range all {
		switch r, mayRetry := q.rounds[c.App], now.Sub(q.failed[c.ID]) >= retryDelay; {
		case c.IsUrgent && mayRetry:
			urgent = append(urgent, c)
		case c.Replace != "" && mayRetry:
			others = append(others, c)
		case c.Started.Before(r.Since) &&
			!q.failed[c.ID].After(r.Since) &&
			(!c.MayFinish || !r.IsScheduled):
			c.Replace = r.Reason
			others = append(others, c)
		}
	}
	slices.SortFunc(others, func(a, b Candidate) int {
		return cmp.Or(q.failed[a.ID].Compare(q.failed[b.ID]), a.Started.Compare(b.Started))
	})
	return append(urgent, others...)
}
