package dataplane

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"meshnode/balancer/stats"
	"meshnode/balancer/web"
	"meshnode/balancer/web/cache"
	"meshnode/node/portable/api"
	"meshnode/store/spec"
)

// rolloutTracker counts the responses of each release during a rollout, so that the leader can compare error rates.
type rolloutTracker struct {
	mu sync.Mutex // guards byApp and each rolloutStats.responses
	// byApp has an entry for every site, so that a rollout can start without rebuilding the route table.
	byApp map[string]*siteRollout
}

// siteRollout is the rollout state that a site's requests read without locking.
type siteRollout struct {
	current    atomic.Pointer[rolloutStats] // nil outside a rollout
	canary     atomic.Pointer[web.Canary]
	mixedUntil atomic.Pointer[time.Time] // until then, workers of a rolled-back release may still serve

	hashed      atomic.Pointer[cache.Shelf] // the files that its workers have sent
	hashedSince [2]uint64                   // the app's Modified and Release when the shelf was new
}

type rolloutStats struct {
	created, release uint64                 // the app's creation index, and the release being rolled out
	responses        map[uint64]api.Answers // request and failure counts, by release
}

func (h *httpProxy) updateRollout(c *spec.Cluster, app spec.App) {
	if h.sites.rollouts.updateSite(c, app, h.store); app.Web.IsHTTP() {
		h.plane.Counters.ForApp(app).Routes.SetRelease(app.Release)
	}
}

// newReleaseLookup maps live workers (routes.taking) to releases. It yields 0 except during a rollout and for a minute after a rollback.
func (h *httpProxy) newReleaseLookup(name string) func(target string) uint64 {
	site := h.sites.rollouts.ensureSite(name)
	return func(target string) uint64 {
		if site.current.Load() == nil {
			until := site.mixedUntil.Load()
			if until == nil || (time.Now().After(*until) && site.mixedUntil.CompareAndSwap(until, nil)) {
				return 0
			}
		}
		if w, ok := h.routes.taking(target); ok {
			return w.Release
		}
		return stats.UnknownRelease
	}
}

func (t *rolloutTracker) updateSite(c *spec.Cluster, app spec.App, store *cache.Store) {
	t.mu.Lock()
	defer t.mu.Unlock()
	site := t.byApp[app.Name]
	if site == nil {
		return
	}
	site.canary.Store(newCanary(c, app))
	// Until a rollout is over, the old workers would send the same. Without the shelf they would have to, when they have least time.
	if version := [2]uint64{app.Modified, app.Release}; site.hashedSince != version && !app.Rollout.Open() {
		site.hashedSince = version
		site.hashed.Swap(store.NewShelf()).Close()
	}
	current := &site.current
	if active := current.Load(); active != nil && active.release > app.Release {
		site.mixedUntil.Store(new(time.Now().Add(time.Minute)))
	}
	switch active := current.Load(); {
	case !app.Rollout.Open():
		current.Store(nil)
	case active == nil || active.created != app.Created || active.release != app.Release:
		current.Store(&rolloutStats{created: app.Created, release: app.Release, responses: make(map[uint64]api.Answers)})
	}
}

// newCanary returns an app's canary, or nil. Apps of one deployment share the cookie, so a page and its API use the same release.
func newCanary(c *spec.Cluster, app spec.App) *web.Canary {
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

func (t *rolloutTracker) ensureSite(name string) *siteRollout {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.byApp == nil {
		t.byApp = make(map[string]*siteRollout)
	}
	if t.byApp[name] == nil {
		t.byApp[name] = new(siteRollout)
	}
	return t.byApp[name]
}

func (t *rolloutTracker) pruneSites(served map[string]bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for name, site := range t.byApp {
		if !served[name] {
			site.hashed.Load().Close()
			delete(t.byApp, name)
		}
	}
}

func (h *httpProxy) newResponseRecorder(name string) func(worker string, status int) {
	t := &h.sites.rollouts
	current := &t.ensureSite(name).current
	return func(worker string, status int) {
		active := current.Load()
		if active == nil {
			return
		}
		w, ok := h.routes.taking(worker)
		if !ok {
			return
		}
		t.mu.Lock()
		defer t.mu.Unlock()
		counts := active.responses[w.Release]
		if counts.Requests++; status >= 500 {
			counts.Failed++
		}
		active.responses[w.Release] = counts
	}
}

// RolloutResponses returns the response counts of local workers since each rollout began, by app and release.
func (p *Plane) RolloutResponses() map[string]map[uint64]api.Answers {
	t := &p.requests.sites.rollouts
	t.mu.Lock()
	defer t.mu.Unlock()
	out := make(map[string]map[uint64]api.Answers)
	for name, site := range t.byApp {
		if active := site.current.Load(); active != nil {
			out[name] = maps.Clone(active.responses)
			app := spec.App{Name: name, Standing: spec.Standing{Created: active.created}}
			counts := active.responses[active.release]
			if counts.Routes = p.Counters.ForApp(app).Routes.ListComparisons(active.release); counts.Routes != nil {
				out[name][active.release] = counts
			}
		}
	}
	return out
}
