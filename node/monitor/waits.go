package monitor

import (
	"context"
	"net/netip"
	"slices"
	"time"

	"meshnode/balancer/tcp/sockdiag"
	"meshnode/node/host/processes/procfs"
	"meshnode/node/portable/api"
)

const (
	maxTrackedAddrs                       = 64
	maxBaselineSamples, maxConnsPerSample = 60, 256
	// suspectSamples is how many of the newest samples are dropped when an app turns slow, since they may already show the slowdown.
	suspectSamples = 2
	// baselinePause suspends sampling after a slow app is inspected, so that the slowdown does not become the baseline.
	baselinePause = 25 * time.Second
)

// watchConnections samples the outgoing connections of pids that are waiting for a response, by remote address. Wait.Seen is their total
// over all samples, and Wait.Now the mean per sample. others is that mean for other processes that wait for the same addresses.
func watchConnections(ctx context.Context, pids []int, maxWait time.Duration) (
	waits map[netip.AddrPort]api.Wait, others map[netip.AddrPort]float64,
) {
	ctx, cancel := context.WithTimeout(ctx, inspectDuration)
	defer cancel()
	var detector sockdiag.WaitDetector
	waits, others = make(map[netip.AddrPort]api.Wait), make(map[netip.AddrPort]float64)
	ours, samples := make(map[uint32]bool), 0
	for ctx.Err() == nil {
		start := time.Now()
		all, err := sockdiag.ListOutgoing()
		if samples++; err != nil {
			return nil, nil
		}
		waiting := slices.DeleteFunc(detector.FilterWaiting(all), func(c sockdiag.Outgoing) bool { return c.SinceSent > maxWait })
		markOwned(ours, waiting, pids)
		for _, c := range waiting {
			if w, known := waits[c.Remote]; ours[c.Inode] && (known || len(waits) < maxTrackedAddrs) {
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
		case <-time.After(max(sampleInterval, min(9*time.Since(start), inspectDuration/4))): // aim to sample 10% of the time at most
		}
	}
	for address, w := range waits { // on average a sample lands halfway through a wait, so double the delay
		waits[address] = api.Wait{Seen: w.Seen, Now: float64(w.Seen) / float64(samples), Delay: 2 * w.Delay / time.Duration(w.Seen)}
		others[address] /= float64(samples)
	}
	return waits, others
}

// markOwned records in ours, by inode, whether one of pids holds each connection. It reads /proc only if a connection is new.
func markOwned(ours map[uint32]bool, connections []sockdiag.Outgoing, pids []int) {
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

func findListeningApp(listeners []api.Listener, address netip.AddrPort) string {
	for _, l := range listeners {
		at, err := netip.ParseAddrPort(l.Addr)
		if err == nil &&
			(at == address ||
				(at.Port() == address.Port() && at.Addr().IsUnspecified() && address.Addr().IsLoopback())) {
			return l.App
		}
	}
	return ""
}

// waitBaseline holds samples of the connections that wait during normal operation, such as queue consumers and subscriptions.
type waitBaseline struct {
	samples        [][]waitingConn       // the oldest first
	fresh          int                   // samples taken since the last pause
	activity       uint64                // traffic counter at the last sample
	next, pausedAt time.Time             // earliest time of the next sample; start of the last pause
	detector       sockdiag.WaitDetector // stateful: a single sample misses a long poll that is renewed at once
}

type waitingConn struct {
	address netip.AddrPort
	age     time.Duration
}

func (b *waitBaseline) recordSample(all []sockdiag.Outgoing) { b.add(b.detector.FilterWaiting(all)) }

func (b *waitBaseline) add(waiting []sockdiag.Outgoing) {
	slices.SortFunc(waiting, func(x, y sockdiag.Outgoing) int { return int(x.SinceSent - y.SinceSent) })
	var sample []waitingConn
	for _, c := range waiting[:min(len(waiting), maxConnsPerSample)] {
		sample = append(sample, waitingConn{c.Remote, c.SinceSent})
	}
	b.samples = append(b.samples[max(len(b.samples)+1-maxBaselineSamples, 0):], sample)
	b.fresh++
}

func (b *waitBaseline) pauseSampling(now time.Time) {
	b.samples = b.samples[:min(len(b.samples), max(len(b.samples)-min(b.fresh, suspectSamples), 1))]
	b.pausedAt, b.fresh = now, 0
}

func (b *waitBaseline) meanWaiting(address netip.AddrPort, maxWait time.Duration) float64 {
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
