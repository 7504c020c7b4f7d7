package certs

import (
	"context"
	"fmt"
	"time"

	"meshnode/node/host/dns"
)

const (
	// checkRecordsEvery is how often the addresses of refused hosts are looked up.
	checkRecordsEvery = 15 * time.Second
	// maxRecordChanges keeps a CDN's ever new addresses from using up the CA's allowance.
	maxRecordChanges = 8
)

// watchRecords has a refused host tried again as soon as its addresses change. It returns when to call it again.
func (o *orders) watchRecords(ctx context.Context) time.Duration {
	var hosts []string
	for host, h := range o.hosts {
		if r := h.tries; r.Why != "" && !r.Outage && r.RecordChanges < maxRecordChanges && dns.IsDomain(host) {
			hosts = append(hosts, host)
		}
	}
	if len(hosts) == 0 || o.t.findAddresses == nil {
		return lookEvery
	} else if wait := time.Until(o.checkRecordsAt); wait > 0 {
		return wait
	}
	for host, found := range o.t.findAddresses(ctx, hosts) {
		h, records := o.hosts[host], fmt.Sprint(found)
		if r := &h.tries; r.Records != records {
			if r.Records != "" { // the first answer is what the CA has seen
				r.RecordChanges++
			}
			if r.Records != "" && len(found) > 0 {
				h.next = r.free(time.Now(), 0)
				r.Next, r.Fails, r.Way = h.next.Unix(), 0, ""
			}
			r.Records = records
			o.keep(ctx, h)
		}
	}
	o.checkRecordsAt = time.Now().Add(checkRecordsEvery)
	return 0
}
