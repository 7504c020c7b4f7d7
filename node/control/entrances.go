package control

import (
	"context"
	"net/netip"
	"slices"
	"sync"
	"time"

	"meshnode/node/host/dns"
	"meshnode/node/portable/api"
	"meshnode/store/spec"
)

const (
	recordsLifetime = time.Minute
	recordsWait     = time.Second
	maxLookedUp     = 64
)

// recordCache looks the sites' records up while an operator asks for the status, which a slow resolver must not hold up.
type recordCache struct {
	mu      sync.Mutex // guards all below
	hosts   []string
	begun   time.Time
	done    chan struct{} // closed when the last lookup has ended
	records map[string][]netip.Addr
}

// findEntrances returns, by host, the servers to which plain address records lead.
func (c *recordCache) findEntrances(ctx context.Context, state *spec.Cluster, status api.Status) map[string][]string {
	own := status.ListNameServers()
	var hosts []string
	for app := range state.Apps.Pointers() {
		hosts = append(hosts, app.Web.Hosts...)
	}
	hosts = slices.Compact(slices.Sorted(slices.Values(slices.DeleteFunc(hosts, func(host string) bool { return !dns.IsDomain(host) }))))
	if len(own) < 2 || len(hosts) == 0 {
		return nil
	}
	done, begun := c.refresh(context.WithoutCancel(ctx), hosts[:min(len(hosts), maxLookedUp)], status.Settings[spec.SettingDNS])
	select {
	case <-done:
	case <-time.After(time.Until(begun.Add(recordsWait))):
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	entrances := make(map[string][]string)
	for host, addrs := range c.records {
		for node, ownAddrs := range own {
			if slices.ContainsFunc(addrs, func(addr netip.Addr) bool { return slices.Contains(ownAddrs, addr) }) {
				entrances[host] = append(entrances[host], node)
			}
		}
	}
	return entrances
}

func (c *recordCache) refresh(ctx context.Context, hosts []string, clusterName string) (_ <-chan struct{}, begun time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	key := append([]string{clusterName}, hosts...)
	if time.Since(c.begun) < recordsLifetime && slices.Equal(key, c.hosts) {
		return c.done, c.begun
	}
	done := make(chan struct{})
	c.hosts, c.begun, c.done = key, time.Now(), done
	go func() {
		defer close(done)
		records := dns.FindPlainRecords(ctx, hosts, clusterName)
		c.mu.Lock()
		defer c.mu.Unlock()
		for _, host := range hosts {
			if records[host] == nil && clusterName == "" { // its lookup has failed
				records[host] = c.records[host]
			}
		}
		if c.done == done {
			c.records = records
		}
	}()
	return done, c.begun
}
