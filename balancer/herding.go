package balancer

import (
	"math"
	"time"
)

// A node that sends a small part of its peers' load hardly sees the effect of its own choices. If hundreds of such nodes took the peer with
// the best report, they would all overload that one until its next report. So they choose by chance, in proportion to the peers' capacity,
// and a queue only tilts the odds (Dahlin, "Interpreting Stale Load Information", IEEE TPDS 2000).

// tiltTime is the wait at which a peer's odds fall to 1/e. It is longer than the time between the slowest reports, or the correction
// would overshoot.
const tiltTime = 750 * time.Millisecond

// drawCandidates returns the peers of the list that least_load compares. The result holds until the next draw.
func (v *view) drawCandidates(list []*peerApp) []*peerApp {
	if !v.mayHerd(list) {
		return v.draw(list)
	}
	var c contest
	for _, p := range list {
		if v.usable(p) {
			c.add(p, -math.Log(v.unit())/v.findOdds(p), v.rankOf(p))
		}
	}
	v.drawn = v.drawn[:0]
	if c.isFound {
		v.drawn = append(v.drawn, c.best)
	}
	return v.drawn
}

// mayHerd reports whether this node has no workers, in a large cluster, and others send most of what the peers have.
func (v *view) mayHerd(list []*peerApp) bool {
	const maxSenders = 3 // so few cannot herd
	if v.peers.hosts == nil || v.peers.hasLocalWorkers {
		return false
	}
	own, all := 0, 0
	for _, p := range list {
		own, all = own+p.flow.own, all+p.report.Outstanding
	}
	return maxSenders*own <= all
}

func (v *view) findOdds(p *peerApp) float64 {
	const leastTilt = 1e-3
	load := v.load(p)
	load.Open = float64(p.report.Outstanding) // the mean lags, and would make the queues swing
	wait := v.cost(load) - smoothService(load.Service, v.median)
	tilt := max(math.Exp(-float64(wait)/float64(tiltTime)), leastTilt)
	return tilt * load.Workers / float64(max(load.Service, v.median))
}
