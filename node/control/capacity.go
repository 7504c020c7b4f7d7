package control

import (
	"context"
	"sync"
	"time"

	"meshnode/node/monitor/capacity"
	"meshnode/node/monitor/history"
	"meshnode/node/portable/api"
)

func (c *overview) estimateCapacity(reports map[string]api.LocalStatus) *api.Capacity {
	var servers []capacity.Server
	for name, m := range c.cluster.Members() {
		local := reports[name]
		s := capacity.Server{Name: name, Temporary: m.IsTemporary(), NoWorkers: local.Member.NoWorkers || c.cluster.State().IsDrained(name),
			LowMemory: isLowOnMemory(local.Member.Free), Usage: local.Usage}
		if m.Status.Up() && (s.Usage != nil || !s.NoWorkers) {
			servers = append(servers, s)
		}
	}
	return capacity.Estimate(servers, c.cluster.State().TargetLoad())
}

// capacityCache avoids querying every peer on each metrics scrape.
type capacityCache struct {
	mu      sync.Mutex // held during a refresh
	updated time.Time
	value   *api.Capacity
}

// Capacity returns the estimate that "meshnode status" shows, cached for one sampling interval. It is nil if no server accepts workers.
func (c *Control) Capacity() *api.Capacity {
	cache := &c.capacity
	cache.mu.Lock()
	defer cache.mu.Unlock()
	if time.Since(cache.updated) >= history.Step {
		ctx, cancel := context.WithTimeout(context.Background(), c.cluster.PeerTimeout()/2)
		defer cancel()
		cache.value, cache.updated = c.view.estimateCapacity(c.view.gather(ctx, api.Only())), time.Now()
	}
	return cache.value
}
