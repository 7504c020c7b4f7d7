package monitor

import (
	"context"
	"net/netip"
	"slices"
	"time"

	"meshnode/balancer/proxy/sockdiag"
	"meshnode/node/api"
	"meshnode/node/host/procfs"
)

const (
	// maxAddresses is how many addresses an inspection follows.
	maxAddresses = 64
	// The background has so many samples, of so many connections each.
	backgroundSamples, backgroundConnections = 60, 256
	// suspectSamples are the newest ones, which may be from the beginning of the slow time.
	suspectSamples = 2
	// pauseTime is for how long after an inspection no sample is taken: the slow time must not become the background.
	pauseTime = 25 * time.Second
)

// watchConnections samples the connections of some processes, and returns those that wait by their address. others is how many
// connections of other processes have waited for these addresses at a time.
func watchConnections(ctx context.Context, pids []int, maxWait time.Duration) (
	waits map[netip.AddrPort]api.Wait, others map[netip.AddrPort]float64,
) {
	ctx, cancel := context.WithTimeout(ctx, inspectTime)
	defer cancel()
	var detector sockdiag.WaitDetector
	waits, others = make(map[netip.AddrPort]api.Wait), make(map[netip.AddrPort]float64)
	ours, samples := make(map[uint32]bool), 0
	for ctx.Err() == nil {
		begun := time.Now()
		all, err := sockdiag.ListOutgoing()
		if samples++; err != nil {
			return nil, nil
		}
		waiting := slices.DeleteFunc(detector.KeepWaiting(all), func(c sockdiag.Outgoing) bool { return c.SinceSent > maxWait })
		findOwners(ours, waiting, pids)
		for _, c := range waiting {
			if w, known := waits[c.Remote]; ours[c.Inode] && (known || len(waits) < maxAddresses) {
				waits[c.Remote] = api.Wait{Seen: w.Seen + 1, Delay: w.Delay + c.SinceSent}
			}
		}
		for _, c := range waiting {
			if _, known := waits[c.Remote]; known && !ours[c.Inode] {
				others[c.Remote]++
			}
		}
		select {
		case <-ctx.Done():
		case <-time.After(max(sampleEvery, min(9*time.Since(begun), inspectTime/4))): // with very many sockets, a sample takes long
		}
	}
	for address, w := range waits { // on average, a sample finds a wait in its middle
		waits[address] = api.Wait{Seen: w.Seen, Now: float64(w.Seen) / float64(samples), Delay: 2 * w.Delay / time.Duration(w.Seen)}
		others[address] /= float64(samples)
	}
	return waits, others
}

// findOwners notes for each connection whether one of the processes holds it. It reads their descriptors only if one is new.
func findOwners(ours map[uint32]bool, connections []sockdiag.Outgoing, pids []int) {
	known := len(ours)
	for _, c := range connections {
		if !ours[c.Inode] {
			ours[c.Inode] = false
		}
	}
	if len(ours) == known {
		return
	}
	for _, pid := range pids {
		for _, inode := range procfs.ListSocketInodes(pid) {
			ours[inode] = true
		}
	}
}

// findService returns the app that has a local address.
func findService(listeners []api.Listener, address netip.AddrPort) string {
	for _, l := range listeners {
		at, err := netip.ParseAddrPort(l.Addr)
		if err == nil && (at == address || at.Port() == address.Port() && at.Addr().IsUnspecified() && address.Addr().IsLoopback()) {
			return l.App
		}
	}
	return ""
}

// background holds samples of the connections that wait while all is well, as those of queues and subscriptions do.
type background struct {
	samples        [][]wait // the oldest first
	fresh          int      // how many of them were taken since the last pause
	activity       uint64
	next, pausedAt time.Time
	detector       sockdiag.WaitDetector // one sample alone misses a long poll that is renewed at once
}

type wait struct {
	address netip.AddrPort
	age     time.Duration
}

func (b *background) sample(all []sockdiag.Outgoing) { b.add(b.detector.KeepWaiting(all)) }

func (b *background) add(waiting []sockdiag.Outgoing) {
	slices.SortFunc(waiting, func(x, y sockdiag.Outgoing) int { return int(x.SinceSent - y.SinceSent) })
	var sample []wait
	for _, c := range waiting[:min(len(waiting), backgroundConnections)] {
		sample = append(sample, wait{c.Remote, c.SinceSent})
	}
	b.samples = append(b.samples[max(len(b.samples)+1-backgroundSamples, 0):], sample)
	b.fresh++
}

// pause stops the sampling, and drops the samples that may be from the beginning of the slow time.
func (b *background) pause(now time.Time) {
	b.samples = b.samples[:min(len(b.samples), max(len(b.samples)-min(b.fresh, suspectSamples), 1))]
	b.pausedAt, b.fresh = now, 0
}

// mean is how many connections to an address have waited at a time, each for no longer than maxWait.
func (b *background) mean(address netip.AddrPort, maxWait time.Duration) float64 {
	count := 0
	for _, sample := range b.samples {
		for _, w := range sample {
			if w.address == address && w.age <= maxWait {
				count++
			}
		}
	}
	return float64(count) / float64(max(len(b.samples), 1))
}
