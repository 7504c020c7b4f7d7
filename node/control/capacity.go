package control

import (
	"context"
	"sync"
	"time"

	"meshnode/node/api"
	"meshnode/node/cluster"
	"meshnode/node/monitor/capacity"
	"meshnode/node/monitor/history"
)

// estimateCapacity combines what the servers that are up have reported.
func (c *overview) estimateCapacity(all map[string]api.LocalStatus) *api.Capacity {
	var servers []capacity.Server
	for name, m := range c.cluster.Members() {
		l := all[name]
		s := capacity.Server{Name: name, Temporary: m.IsTemporary(), NoWorkers: l.Member.NoWorkers || c.cluster.State().IsDrained(name),
			LowMemory: isLowOnMemory(l.Member.Free), Usage: l.Usage}
		if m.Status.Up() && (s.Usage != nil || !s.NoWorkers) {
			servers = append(servers, s)
		}
	}
	return capacity.Estimate(servers, c.cluster.State().TargetLoad())
}

// capacityCache spares the other servers a question for each scrape of the metrics.
type capacityCache struct {
	mu    sync.Mutex // is held while it asks
	at    time.Time
	value *api.Capacity
}

// Capacity returns the figure of status, at most one step old; nil if no server takes workers.
func (c *Control) Capacity() *api.Capacity {
	cache := &c.capacity
	cache.mu.Lock()
	defer cache.mu.Unlock()
	if time.Since(cache.at) >= history.Step {
		ctx, cancel := context.WithTimeout(context.Background(), cluster.PeerTimeout/2)
		defer cancel()
		cache.value, cache.at = c.all.estimateCapacity(c.all.gather(ctx, api.Only())), time.Now()
	}
	return cache.value
}
