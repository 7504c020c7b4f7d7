package dataplane

import (
	"maps"
	"slices"
	"sync"

	"meshnode/balancer/stats"
	"meshnode/balancer/web"
	"meshnode/store/spec"
)

// Counters holds the request counter of each app on this server.
type Counters struct {
	// Unrouted counts the requests that match no app.
	Unrouted stats.Counter

	mu    sync.Mutex // guards byApp
	byApp map[appID]*stats.Counter
}

// appID distinguishes an app from a deleted app of the same name.
type appID struct {
	name    string
	created uint64 // configuration index at creation
}

// ForApp returns an app's counter, creating it if necessary.
func (c *Counters) ForApp(app spec.App) *stats.Counter {
	c.mu.Lock()
	defer c.mu.Unlock()
	id := appID{app.Name, app.Created}
	if c.byApp == nil {
		c.byApp = make(map[appID]*stats.Counter)
	}
	if c.byApp[id] == nil {
		c.byApp[id] = &stats.Counter{}
	}
	return c.byApp[id]
}

// List returns the counters by app name and drops the counters of deleted apps. An app newer than state keeps its counter.
func (c *Counters) List(state *spec.Cluster) map[string]*stats.Counter {
	c.mu.Lock()
	defer c.mu.Unlock()
	out := make(map[string]*stats.Counter, len(c.byApp))
	maps.DeleteFunc(c.byApp, func(id appID, counter *stats.Counter) bool {
		if app, ok := state.Apps.Lookup(id.name); ok && app.Created == id.created {
			out[id.name] = counter
			return false
		}
		return id.created <= state.Index
	})
	return out
}

// addReport adds the counts reported by a Node.js worker, unless the HTTP engine already counts the app's requests.
func (c *Counters) addReport(app spec.App, r *stats.Requests) {
	if app.Name != "" && !app.Web.IsHTTP() && r.IsPlausible() {
		c.ForApp(app).AddReport(r)
	}
}

// IsServerError reports whether cause, the HTTP engine's keyword for why it responded in place of the app, has a 5xx status.
func IsServerError(cause string) bool {
	return slices.ContainsFunc(web.Causes(), func(c web.Cause) bool { return c.Word == cause && c.Status >= 500 })
}
