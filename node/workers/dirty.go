package workers

import (
	"context"
	"maps"
	"sync/atomic"
	"time"

	"meshnode/node/workers/supervisor"
	"meshnode/store/spec"
)

// resyncInterval is how often all apps are reconciled. This catches apps that looked stable while a start or stop was still queued.
const resyncInterval = 10 * time.Second

// dirtySet holds the apps to reconcile, so that a change to one app costs nothing for the others. An app is added when its configuration
// changes, and removed when a resync finds it stable. The reconcile loop owns all fields except resyncDue.
type dirtySet struct {
	apps      map[string]bool
	config    *spec.Cluster // as of the current round
	resyncDue atomic.Bool
}

// beginRound marks the apps for the next reconcile round, and reports whether that round is a full resync.
func (d *dirtySet) beginRound(c *spec.Cluster, slots func() []supervisor.Status) (resync bool) {
	prev := d.config
	d.config = c
	if !d.resyncDue.Swap(false) && prev != nil && maps.Equal(c.Settings, prev.Settings) { // a setting such as drain affects all apps
		for _, name := range c.ChangedApps(prev) {
			d.apps[name] = true
		}
		return false
	}
	d.apps = make(map[string]bool, c.Apps.Len())
	for name := range c.Apps.Names() {
		d.apps[name] = true
	}
	for _, s := range slots() { // workers inherited from the previous node process may belong to deleted apps
		d.apps[s.App] = true
	}
	return true
}

// triggerLoop wakes the reconcile loop on each configuration change and each resync, until ctx ends.
func (w *Workers) triggerLoop(ctx context.Context, wake chan<- struct{}) {
	tick := time.NewTicker(resyncInterval)
	defer tick.Stop()
	for changes := w.cluster.Store.Watch(ctx); ; {
		select {
		case _, open := <-changes:
			if !open {
				return
			}
		case <-tick.C:
			w.dirty.resyncDue.Store(true)
		}
		select {
		case wake <- struct{}{}:
		default:
		}
	}
}
