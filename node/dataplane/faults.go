package dataplane

import (
	"slices"

	"meshnode/store/spec"
)

// requesterExited replaces a worker's ID in routes.asked (the last worker to request each failed listener) when that worker exits.
const requesterExited = "-"

// recordRequester records which worker requested a listener that failed to open, since its address may not be in the configuration.
func (r *routes) recordRequester(k listenKey, worker string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.asked[k] = worker
}

// clearFault forgets that a listener failed to open. The caller holds r.mu.
func (r *routes) clearFault(k listenKey) {
	delete(r.fault, k)
	delete(r.asked, k)
}

// pruneFaults drops the listen errors of stopped and deleted apps, and of addresses that are neither configured nor requested by a worker.
// If the requester has exited, the error stays until the app has a ready worker, since the restarted worker may hit it again.
func (r *routes) pruneFaults(c *spec.Cluster) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for k := range r.fault {
		app, ok := c.Apps.Lookup(k.app)
		requester := r.asked[k]
		if ok && !app.Stopped &&
			(wantsListener(c, app, k.key) || requester != "" && (requester != requesterExited || len(r.ready[k.app]) == 0)) {
			continue
		}
		r.clearFault(k)
	}
}

// wantsListener reports whether key is a TCP or UDP address of the app: configured, learned from a worker, or of its last stable release.
func wantsListener(c *spec.Cluster, app spec.App, key string) bool {
	return slices.ContainsFunc(slices.Concat(app.Listen, app.Learned, stableAddrs(c, app)), func(addr string) bool {
		if tcpKey, _, _, ok := parseListenAddr(addr); ok && tcpKey == key {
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
