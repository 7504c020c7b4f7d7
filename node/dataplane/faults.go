package dataplane

import (
	"slices"

	"meshnode/store/spec"
)

// askerGone stands for a worker that has ended, where routes.asked had its ID.
const askerGone = "-"

// blame notes which worker asked for a listener that cannot be opened: it may be one that no configuration names.
func (r *routes) blame(k listenKey, worker string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.asked[k] = worker
}

// opened takes a fault back: the listener is open. The lock is held.
func (r *routes) opened(k listenKey) {
	delete(r.fault, k)
	delete(r.asked, k)
}

// excuse forgets the faults that concern nobody any more: of apps that do not run, and of addresses that the app is not to have and no worker asks
// for. One that ends because of such a fault asks again when it is back, so the fault stays until another worker is ready without it.
func (r *routes) excuse(c *spec.Cluster) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for k := range r.fault {
		app, ok := c.Apps.Lookup(k.app)
		asked := r.asked[k]
		if ok && !app.Stopped && (wants(c, app, k.key) || asked != "" && (asked != askerGone || len(r.ready[k.app]) == 0)) {
			continue
		}
		r.opened(k)
	}
}

// wants reports whether a key stands for a client address that the app is to have.
func wants(c *spec.Cluster, app spec.App, key string) bool {
	return slices.ContainsFunc(slices.Concat(app.Listen, app.Learned, stableListen(c, app)), func(addr string) bool {
		if own, _, _, ok := keyOf(addr); ok && own == key {
			return true
		}
		for _, shared := range []bool{true, false} {
			if q, ok := datagramQuery(addr, shared); ok && q.Key == key {
				return true
			}
		}
		return false
	})
}
