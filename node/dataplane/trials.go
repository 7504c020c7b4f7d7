package dataplane

import (
	"maps"
	"sync"
	"sync/atomic"

	"meshnode/node/api"
	"meshnode/store/spec"
)

// trials count how the workers of each release answer during a rollout: the leader compares.
type trials struct {
	mu sync.Mutex // guards byApp and the answers of each trial
	// byApp has an entry for each site, so that a rollout can begin without a new table of sites. It is nil outside a rollout.
	byApp map[string]*atomic.Pointer[trial]
}

// trial is what was answered since a release came.
type trial struct {
	created, release uint64
	answers          map[uint64]api.Answers // by release
}

// follow begins or ends the trial of a site.
func (t *trials) follow(app spec.App) {
	t.mu.Lock()
	defer t.mu.Unlock()
	current := t.byApp[app.Name]
	if current == nil {
		return
	}
	switch now := current.Load(); {
	case !app.Rollout.Open():
		current.Store(nil)
	case now == nil || now.created != app.Created || now.release != app.Release:
		current.Store(&trial{created: app.Created, release: app.Release, answers: make(map[uint64]api.Answers)})
	}
}

// keep forgets all other apps.
func (t *trials) keep(sites map[string]bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	maps.DeleteFunc(t.byApp, func(name string, _ *atomic.Pointer[trial]) bool { return !sites[name] })
}

// judge returns the function that is told each answer of a site's workers.
func (q *requests) judge(name string) func(worker string, status int) {
	t := &q.sites.trials
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.byApp == nil {
		t.byApp = make(map[string]*atomic.Pointer[trial])
	}
	if t.byApp[name] == nil {
		t.byApp[name] = new(atomic.Pointer[trial])
	}
	current := t.byApp[name]
	return func(worker string, status int) {
		now := current.Load()
		if now == nil {
			return
		}
		w, ok := q.routes.taking(worker)
		if !ok {
			return
		}
		t.mu.Lock()
		defer t.mu.Unlock()
		a := now.answers[w.Release]
		if a.Requests++; status >= 500 {
			a.Failed++
		}
		now.answers[w.Release] = a
	}
}

// Answers are how many requests workers here have answered, by app and release, since the app's rollout began.
func (p *Plane) Answers() map[string]map[uint64]api.Answers {
	t := &p.requests.sites.trials
	t.mu.Lock()
	defer t.mu.Unlock()
	out := make(map[string]map[uint64]api.Answers)
	for name, current := range t.byApp {
		if now := current.Load(); now != nil {
			out[name] = maps.Clone(now.answers)
		}
	}
	return out
}
