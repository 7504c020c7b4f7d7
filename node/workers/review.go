package workers

import (
	"context"
	"maps"
	"sync/atomic"
	"time"

	"meshnode/node/supervisor"
	"meshnode/store/spec"
)

// resyncEvery is how often the reconcile loop looks at all apps. That corrects an app which seemed to be at rest while
// its slot had not read a command yet.
const resyncEvery = 10 * time.Second

// review holds the apps that the reconcile loop looks at, so that a change of one app costs nothing for the others.
// An app enters when its configuration changes, and leaves when a resync finds it at rest. The loop owns all but due.
type review struct {
	apps map[string]bool
	seen *spec.Cluster
	due  atomic.Bool // the next round is a resync
}

// begin adds the apps of the next round, and reports whether that is a resync.
func (r *review) begin(c *spec.Cluster, slots func() []supervisor.Status) (resync bool) {
	before := r.seen
	r.seen = c
	if !r.due.Swap(false) && before != nil && maps.Equal(c.Settings, before.Settings) { // a drain changes all apps
		for _, name := range c.ChangedApps(before) {
			r.apps[name] = true
		}
		return false
	}
	r.apps = make(map[string]bool, c.Apps.Len())
	for name := range c.Apps.Names() {
		r.apps[name] = true
	}
	for _, s := range slots() { // adopted workers may belong to deleted apps
		r.apps[s.App] = true
	}
	return true
}

// pokeLoop wakes the reconcile loop for each configuration and for each resync, until ctx ends.
func (w *Workers) pokeLoop(ctx context.Context, poke chan<- struct{}) {
	tick := time.NewTicker(resyncEvery)
	defer tick.Stop()
	for changes := w.cluster.Store.Watch(ctx); ; {
		select {
		case _, open := <-changes:
			if !open {
				return
			}
		case <-tick.C:
			w.review.due.Store(true)
		}
		select {
		case poke <- struct{}{}:
		default:
		}
	}
}
