package certs

import (
	"context"
	"fmt"
	"time"

	"meshnode/node/host/dns"
)

const (
	dnsPollInterval = 15 * time.Second
	// maxRecordChanges stops a CDN's rotating addresses from exhausting the CA's limit on failed validations.
	maxRecordChanges = 8
)

// retryOnDNSChange retries hosts whose last order the CA refused (Reason) once their DNS records change, resetting the backoff and the
// choice of challenge (AvoidType). It returns the delay until its next call.
func (m *orderManager) retryOnDNSChange(ctx context.Context) time.Duration {
	var hosts []string
	for host, h := range m.hosts {
		if r := h.retry; r.Reason != "" &&
			!r.Outage &&
			!h.isAdded() &&
			r.RecordChanges < maxRecordChanges &&
			dns.IsDomain(host) {
			hosts = append(hosts, host)
		}
	}
	if len(hosts) == 0 || m.term.findAddresses == nil {
		return checkInterval
	} else if wait := time.Until(m.nextDNSCheck); wait > 0 {
		return wait
	}
	for host, addrs := range m.term.findAddresses(ctx, hosts) {
		h, records := m.hosts[host], fmt.Sprint(addrs)
		if r := &h.retry; r.Records != records {
			if r.Records != "" { // the first lookup is the baseline that the CA saw
				r.RecordChanges++
			}
			if r.Records != "" && len(addrs) > 0 {
				h.next = r.nextAllowed(time.Now(), 0)
				r.Next, r.Fails, r.AvoidType = h.next.Unix(), 0, ""
			}
			r.Records = records
			m.saveRetryState(ctx, h)
		}
	}
	m.nextDNSCheck = time.Now().Add(dnsPollInterval)
	return 0
}
