package visitors

import (
	"cmp"
	"context"
	"hash/fnv"
	"maps"
	"math/rand/v2"
	"net/netip"
	"slices"
	"sync"
	"time"

	"meshnode/mesh"
	"meshnode/node/portable/api"
	"meshnode/node/traffic/nameserver"
)

const (
	maxProbed = 16 // servers
	maxAsked  = 3
	// answerTimeout allows a round trip of 300 ms, and ends before the next round.
	answerTimeout = 800 * time.Millisecond
	// silenceTimeout is how long an answer counts. Two lost packets in a row change nothing.
	silenceTimeout = 3*interval + interval/2
)

// probeTarget is one public address of a server.
type probeTarget struct {
	node string
	addr netip.Addr
}

type probeState struct {
	nameserver.State
	heardAt     time.Time
	silentSince time.Time // while gossip calls its server alive; else zero
}

func (p probeState) isHeard(now time.Time) bool { return now.Sub(p.heardAt) < silenceTimeout }

type askedReport struct {
	api.VisitorReport
	at time.Time
}

func hashNames(names ...string) uint32 {
	h := fnv.New32a()
	for _, name := range names {
		_, _ = h.Write([]byte(name + "\x00")) // it never fails
	}
	return h.Sum32()
}

// pickTargets returns the addresses that self probes. In a large cluster each server has its own sample, of living servers first.
func pickTargets(self string, hosts []host) (targets []probeTarget) {
	peers := slices.DeleteFunc(slices.Clone(hosts), func(h host) bool { return h.name == self })
	rank := func(h host) uint64 {
		if h.isUp {
			return uint64(hashNames(h.name, self))
		}
		return 1<<32 + uint64(hashNames(h.name, self))
	}
	slices.SortFunc(peers, func(a, b host) int { return cmp.Compare(rank(a), rank(b)) })
	for _, h := range peers[:min(len(peers), maxProbed)] {
		for _, addr := range h.addrs {
			targets = append(targets, probeTarget{h.name, addr})
		}
	}
	return targets
}

// probePeers asks the other servers at their public addresses. Without a name, it forgets them.
func (m *Monitor) probePeers(ctx context.Context, name string, hosts []host) {
	if name == "" {
		clear(m.probed)
		return
	}
	ctx, cancel := context.WithTimeout(ctx, answerTimeout)
	defer cancel()
	targets, members := pickTargets(m.opts.Cluster.Node, hosts), m.opts.Cluster.Members()
	states := make([]probeState, len(targets))
	var wg sync.WaitGroup
	for i, t := range targets {
		s := &states[i]
		*s = m.probed[t]
		wg.Go(func() {
			state, err := nameserver.Probe(ctx, t.addr, name, t.node, m.opts.Keys())
			switch {
			case err == nil:
				*s = probeState{State: state, heardAt: time.Now()}
			case !members[t.node].Status.Up():
				s.silentSince = time.Time{}
			case s.silentSince.IsZero():
				s.silentSince = time.Now()
			}
		})
	}
	wg.Wait()
	clear(m.probed)
	for i, t := range targets {
		m.probed[t] = states[i]
	}
}

// listHeard returns the probed servers that answer at some address, and the others.
func (m *Monitor) listHeard(now time.Time) (heard, silent []string) {
	isHeard := make(map[string]bool)
	for t, s := range m.probed {
		isHeard[t.node] = isHeard[t.node] || s.isHeard(now)
	}
	for _, node := range slices.Sorted(maps.Keys(isHeard)) {
		if isHeard[node] {
			heard = append(heard, node)
		} else {
			silent = append(silent, node)
		}
	}
	return heard, silent
}

func (m *Monitor) listProbedReports(now time.Time) (reports []api.VisitorReport) {
	for _, s := range m.probed {
		if s.isHeard(now) {
			reports = append(reports, api.VisitorReport{Score: s.Score, Apps: s.Apps, Index: s.Index})
		}
	}
	return reports
}

// askPeers asks a few permanent servers on the peer port, and returns the recent reports.
func (m *Monitor) askPeers(ctx context.Context, ownScore uint32) (reports []api.VisitorReport) {
	ctx, cancel := context.WithTimeout(ctx, answerTimeout)
	defer cancel()
	view := m.opts.Cluster
	peers := view.PermanentPeers()
	rand.Shuffle(len(peers), func(i, j int) { peers[i], peers[j] = peers[j], peers[i] })
	// Those that were better come first, so that the verdict rests neither on an old report nor on the luck of the draw.
	rank := func(peer mesh.Member) uint32 {
		r, isKnown := m.asked[peer.Name]
		if !isKnown {
			return ownScore
		}
		return min(r.Score, ownScore)
	}
	slices.SortStableFunc(peers, func(a, b mesh.Member) int { return cmp.Compare(rank(a), rank(b)) })
	peers = peers[:min(len(peers), maxAsked)]
	answers := make([]askedReport, len(peers))
	var wg sync.WaitGroup
	for i, peer := range peers {
		wg.Go(func() {
			report, err := api.Ask(ctx, view.Client(peer), api.OpVisitorReport, api.None{})
			if err == nil {
				answers[i] = askedReport{report, time.Now()}
			}
		})
	}
	wg.Wait()
	for i, answer := range answers {
		if !answer.at.IsZero() {
			m.asked[peers[i].Name] = answer
		}
	}
	maps.DeleteFunc(m.asked, func(_ string, r askedReport) bool { return time.Since(r.at) >= silenceTimeout })
	for _, r := range m.asked {
		reports = append(reports, r.VisitorReport)
	}
	return reports
}
