package policy

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"time"
)

const (
	beginTime = 2 * time.Second // how long a slot may take to begin a replacement
	retryTime = time.Minute     // after one that has failed
)

// Verdict is what a policy says of a worker. The zero value lets it serve on.
type Verdict struct {
	Unfit      string // why it gets no connections
	LastResort bool   // it gets them while no other worker is healthy
	Replace    string // why it is to be replaced
	IsUrgent   bool   // it serves no client, and its connections may be stuck
}

// Candidate is a ready worker.
type Candidate struct {
	ID, App   string
	Slot      int
	Started   time.Time
	MayFinish bool // a run of a job, which its schedule does not end
	Verdict
}

// Round replaces all workers of an app that were started before it.
type Round struct {
	Since       time.Time `json:"since"`
	Reason      string    `json:"reason"`
	Told        bool      `json:"told,omitempty"` // slots without a worker were told to start one
	IsScheduled bool      `json:"scheduled,omitempty"`
}

type attempt struct {
	worker string
	begun  time.Time
}

// ReplacementQueue lets each app have one replacement at a time. It stores no reasons: one that lasts comes with each call of Next.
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

// BeginRound takes the place of the app's former round.
func (q *ReplacementQueue) BeginRound(app string, r Round) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.rounds[app] = r
}

// ListRounds returns those that have not ended.
func (q *ReplacementQueue) ListRounds() map[string]Round {
	q.mu.Lock()
	defer q.mu.Unlock()
	return maps.Clone(q.rounds)
}

// Next returns the workers to replace now, and the rounds that are new. isBusy reports whether a worker of an app is starting.
func (q *ReplacementQueue) Next(all []Candidate, isBusy func(app string) bool) (chosen []Candidate, begun map[string]Round) {
	q.mu.Lock()
	defer q.mu.Unlock()
	now := time.Now() // later than each round that it serves
	q.endAttempts(all, isBusy, now)
	waiting := q.listWaiting(all, now)
	for _, c := range waiting {
		if q.running[c.App].worker == "" && !isBusy(c.App) {
			q.running[c.App], chosen = attempt{c.ID, now}, append(chosen, c)
		}
	}
	begun = make(map[string]Round)
	for app, r := range q.rounds {
		if !r.Told {
			r.Told = true
			q.rounds[app], begun[app] = r, r
		} else if !isBusy(app) && !slices.ContainsFunc(waiting, func(c Candidate) bool { return c.App == app }) {
			delete(q.rounds, app)
		}
	}
	return chosen, begun
}

func (q *ReplacementQueue) endAttempts(all []Candidate, isBusy func(string) bool, now time.Time) {
	serves := func(id string) bool { return slices.ContainsFunc(all, func(c Candidate) bool { return c.ID == id }) }
	for app, a := range q.running {
		if !isBusy(app) && (!serves(a.worker) || now.Sub(a.begun) >= beginTime) {
			q.failed[a.worker] = a.begun
			delete(q.running, app)
		}
	}
	maps.DeleteFunc(q.failed, func(id string, _ time.Time) bool { return !serves(id) })
}

// listWaiting puts the urgent ones first, then those that have waited longest.
func (q *ReplacementQueue) listWaiting(all []Candidate, now time.Time) []Candidate {
	var urgent, others []Candidate
	for _, c := range all {
		switch r, mayRetry := q.rounds[c.App], now.Sub(q.failed[c.ID]) >= retryTime; {
		case c.IsUrgent && mayRetry:
			urgent = append(urgent, c)
		case c.Replace != "" && mayRetry:
			others = append(others, c)
		case c.Started.Before(r.Since) && !q.failed[c.ID].After(r.Since) && (!c.MayFinish || !r.IsScheduled):
			c.Replace = r.Reason
			others = append(others, c)
		}
	}
	slices.SortFunc(others, func(a, b Candidate) int {
		return cmp.Or(q.failed[a.ID].Compare(q.failed[b.ID]), a.Started.Compare(b.Started))
	})
	return append(urgent, others...)
}
