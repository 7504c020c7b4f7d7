package dataplane

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"meshnode/balancer/proxy/web"
	"meshnode/balancer/stats"
	"meshnode/node/api"
	"meshnode/store/spec"
)

// trials count how the workers of each release answer during a rollout: the leader compares.
type trials struct {
	mu sync.Mutex // guards byApp and the answers of each trial
	// byApp has an entry for each site, so that a rollout can begin without a new table of sites. It is nil outside a rollout.
	byApp map[string]*siteTrial
}

// siteTrial is what the requests of a site read of its rollout.
type siteTrial struct {
	current    atomic.Pointer[trial]
	canary     atomic.Pointer[web.Canary]
	mixedUntil atomic.Pointer[time.Time] // workers of a refused release may still serve
}

// trial is what was answered since a release came.
type trial struct {
	created, release uint64
	answers          map[uint64]api.Answers // by release
}

func (q *requests) followRollout(c *spec.Cluster, app spec.App) {
	if q.sites.trials.follow(c, app); app.Web.HTTP() {
		q.plane.Counters.Of(app).Routes.FollowRelease(app.Release)
	}
}

// findRelease returns a site's web.Edge.ReleaseOf. It looks a worker up only during a rollout and for a minute after its refusal.
func (q *requests) findRelease(name string) func(target string) uint64 {
	site := q.sites.trials.of(name)
	return func(target string) uint64 {
		if site.current.Load() == nil {
			until := site.mixedUntil.Load()
			if until == nil || time.Now().After(*until) && site.mixedUntil.CompareAndSwap(until, nil) {
				return 0
			}
		}
		if w, ok := q.routes.taking(target); ok {
			return w.Release
		}
		return stats.UnknownRelease
	}
}

// follow begins or ends the trial of a site.
func (t *trials) follow(c *spec.Cluster, app spec.App) {
	t.mu.Lock()
	defer t.mu.Unlock()
	site := t.byApp[app.Name]
	if site == nil {
		return
	}
	site.canary.Store(canaryOf(c, app))
	current := &site.current
	if now := current.Load(); now != nil && now.release > app.Release {
		site.mixedUntil.Store(new(time.Now().Add(time.Minute)))
	}
	switch now := current.Load(); {
	case !app.Rollout.Open():
		current.Store(nil)
	case now == nil || now.created != app.Created || now.release != app.Release:
		current.Store(&trial{created: app.Created, release: app.Release, answers: make(map[uint64]api.Answers)})
	}
}

// canaryOf returns an app's canary, or nil. The apps of a deployment share the cookie, so a page and its API are of one release.
func canaryOf(c *spec.Cluster, app spec.App) *web.Canary {
	if !app.Rollout.HasCanary() {
		return nil
	}
	owner, id := app.Name, fmt.Sprint(app.Created, "/", app.Release)
	if d, ok := c.Deploying(app.Name); ok {
		owner, id = cmp.Or(d.Project, owner), fmt.Sprint(d.ID)
	}
	sum := sha256.Sum256([]byte(owner))
	return &web.Canary{ID: id, Cookie: fmt.Sprintf("meshnode-canary-%x", sum[:4]), Share: app.Rollout.Share, Nodes: app.Rollout.Nodes}
}

// of returns the entry of a site, which it adds if necessary.
func (t *trials) of(name string) *siteTrial {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.byApp == nil {
		t.byApp = make(map[string]*siteTrial)
	}
	if t.byApp[name] == nil {
		t.byApp[name] = new(siteTrial)
	}
	return t.byApp[name]
}

// keep forgets all other apps.
func (t *trials) keep(sites map[string]bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	maps.DeleteFunc(t.byApp, func(name string, _ *siteTrial) bool { return !sites[name] })
}

// judge returns the function that is told each answer of a site's workers.
func (q *requests) judge(name string) func(worker string, status int) {
	t := &q.sites.trials
	current := &t.of(name).current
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
	for name, site := range t.byApp {
		if now := site.current.Load(); now != nil {
			out[name] = maps.Clone(now.answers)
			app := spec.App{Name: name, Standing: spec.Standing{Created: now.created}}
			a := now.answers[now.release]
			if a.Routes = p.Counters.Of(app).Routes.ListComparisons(now.release); a.Routes != nil {
				out[name][now.release] = a
			}
		}
	}
	return out
}
