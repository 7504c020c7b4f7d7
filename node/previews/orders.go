package previews

import (
	"context"
	"slices"
	"strings"
	"time"

	"meshnode/node/portable/api"
	"meshnode/store/spec"
)

// ordersPrefix begins the names of the secrets that say when a project's previews have needed new certificates.
const ordersPrefix = "preview-orders/"

// Let's Encrypt issues 50 certificates for a domain in seven days. The rest of them are kept for production.
const (
	maxOrders   = 40
	orderPeriod = 7 * 24 * time.Hour
)

// listUncoveredHosts returns the hosts of production below which a preview needs a certificate of its own from Let's Encrypt.
func listUncoveredHosts(state *spec.Cluster, of string) []string {
	if state.Settings[spec.SettingCA] != "" {
		return nil
	}
	var hosts []string
	for _, site := range state.AppsOf(of) {
		if site.Web.TLS != "" && site.Web.TLS != spec.TLSAuto {
			continue
		}
		for _, host := range site.Web.Hosts {
			_, isImported := state.Secrets[spec.ImportedPrefix+"*."+host]
			plain, hasWWW := strings.CutPrefix(host, "www.")
			isMerged := hasWWW && slices.Contains(site.Web.Hosts, plain)
			if !isImported && !isMerged {
				hosts = append(hosts, host)
			}
		}
	}
	slices.Sort(hosts)
	return slices.Compact(hosts)
}

// reserveOrders counts the certificates of a new preview against its project's share of the week.
func (m *Manager) reserveOrders(ctx context.Context, state *spec.Cluster, of string, now time.Time) error {
	hosts := listUncoveredHosts(state, of)
	if len(hosts) == 0 {
		return nil
	}
	orders, err := m.ordersRecord(of).Load(state)
	if err != nil {
		return err
	}
	orders = slices.DeleteFunc(orders, func(order time.Time) bool { return now.Sub(order).Abs() > orderPeriod })
	if len(orders)+len(hosts) > maxOrders {
		m.opts.Metrics.IncrCounter(metricRefused, 1)
		return api.Errorf(api.CodeConflict, "an admin imports a certificate for *."+hosts[0]+"; see: meshnode help cert",
			"the previews of %s may order %d certificates in a week, so that Let's Encrypt has some left for production", of, maxOrders)
	}
	orders = append(orders, slices.Repeat([]time.Time{now}, len(hosts))...)
	return m.ordersRecord(of).Save(ctx, state, orders)
}

// refundOrders takes back what reserveOrders has counted for a preview that never got a host.
func (m *Manager) refundOrders(ctx context.Context, r record) error {
	state := m.config.State()
	orders, err := m.ordersRecord(r.Of).Load(state)
	if err != nil {
		return err
	}
	first := slices.IndexFunc(orders, r.Created.Equal)
	if first < 0 {
		return nil
	}
	orders = slices.Delete(orders, first, min(first+r.Orders, len(orders)))
	return m.ordersRecord(r.Of).Save(ctx, state, orders)
}
