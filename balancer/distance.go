package balancer

import (
	"cmp"
	"math"
	"time"
)

// A count of open requests cannot tell a worker that waits for a database from a busy one. Between near servers that error costs little.
// A distant server is therefore asked only when there is evidence that clients wait at the near ones. See DESIGN.md.
const (
	// MaxDistance is the longest supported round trip between servers.
	MaxDistance = 300 * time.Millisecond
	// minHop is the least that a forward counts for: it costs CPU time on two nodes, and dies with either.
	minHop = time.Millisecond
	// distantHop is how much farther than the nearest server of an app a distant one is. The zones of one region are nearer.
	distantHop = 10 * time.Millisecond
	// dialRoundTrips covers TCP's and TLS's handshakes, and the first response.
	dialRoundTrips = 3
	// rateMemory is over how long the responses of a peer are counted.
	rateMemory = 500 * time.Millisecond
)

// SetDistance records the measured round trip to a peer.
func (b *Balancer) SetDistance(peer string, roundTrip time.Duration) {
	b.links.mu.Lock()
	k := b.links.findOrAdd(peer)
	k.distance = roundTrip
	isNews := (max(roundTrip, minHop) - max(k.announced, minHop)).Abs() > max(k.announced/8, minHop/2)
	if isNews {
		k.announced = roundTrip
	}
	b.links.mu.Unlock()
	if !isNews {
		return
	}
	for _, p := range b.all() {
		p.facts(peer)
	}
}

// TravelTime returns what a time limit for a dial or an answer must allow for the way to a peer.
func (b *Balancer) TravelTime(peer string) time.Duration { return b.links.findTravelTime(peer) }

// TravelTime is Balancer.TravelTime for the claimed target.
func (r PickResult) TravelTime() time.Duration {
	if r.claim == nil || r.claim.peer == nil {
		return 0
	}
	return r.picker.links.findTravelTime(r.Target.ID)
}

// ExtraHold returns how much longer than MaxPeerWait the claimed peer should keep a request that finds its workers busy. Returning it
// costs a round trip.
func (r PickResult) ExtraHold() time.Duration {
	if r.claim == nil {
		return 0
	}
	return r.claim.extraHold
}

// findTravelTime assumes the longest distance if it is not measured, or in doubt because a peer that reports has missed a limit.
func (l *links) findTravelTime(peer string) time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	k := l.peers[peer]
	switch {
	case k == nil:
		return 0
	case !k.wasUp, k.up &&
		(k.failures > 0 || (k.hasMissed && k.distance == 0)): // it has not been measured
		return dialRoundTrips * max(k.distance, MaxDistance)
	}
	return dialRoundTrips * k.distance
}

func (p *peerApp) isDistant() bool { return p.hop >= distantHop }

// updateHops measures from the nearest server of the app, so that a server without workers has near ones too.
func (s *peerSet) updateHops() {
	nearest := time.Duration(math.MaxInt64)
	if s.hasLocalWorkers {
		nearest = 0
	}
	for _, p := range s.byName {
		if p.heard && p.report.Ready > 0 && p.distance > 0 {
			nearest = min(nearest, p.distance)
		}
	}
	s.hop = minHop
	for _, p := range s.byName {
		p.hop = max(p.distance-nearest, minHop)
		if p.heard && p.report.Ready > 0 && !p.isDistant() {
			s.hop = max(s.hop, p.hop)
		}
	}
}

// countArrived estimates how many of this node's short connections are at the peer, and not on their way there or back.
func (p *peerApp) countArrived(service time.Duration) float64 {
	own := float64(p.flow.own)
	if p.distance < distantHop || service == 0 {
		return own
	}
	ratio := float64(p.distance) / float64(service)
	return max(own/(1+ratio), own-ratio*float64(p.report.Ready)) // with idle workers; with busy ones
}

func (p *peerApp) countResponse(now time.Time) {
	if p.distance >= distantHop {
		p.gate.responses, p.gate.respondedAt = p.gate.countResponses(now)+1, now
	}
}

func (g *peerGate) countResponses(now time.Time) float64 {
	return g.responses * math.Exp(-float64(now.Sub(g.respondedAt))/float64(rateMemory))
}

// countInFlight returns how many requests and receipts are on their way at the peer's present rate. They must not close its gate.
// Half as many again may wait at the peer, or its workers would idle in every lull, of which this node learns only a round trip later.
func (p *peerApp) countInFlight(now time.Time) int {
	if p.distance < distantHop {
		return 0
	}
	return int(1.5 * p.gate.countResponses(now) * float64(p.distance) / float64(rateMemory))
}

// delayMeter tells whether connections wait inside the near workers, as for a thread or a pool. It asks whether most of the last ones took
// twice the service time, because a latency tail or a slow route would raise a mean.
type delayMeter struct {
	share     float64 // of the recent connections that were delayed
	sampledAt time.Time
}

func (m *delayMeter) isKnown(now time.Time) bool { return now.Sub(m.sampledAt) <= serviceAge }

func (m *delayMeter) showsDelays(now time.Time) bool { return m.share > 0.5 && m.isKnown(now) }

// noteDelay takes in a connection that was served.
func (l *ledger) noteDelay(c *claim, now time.Time) {
	const weight = 1.0 / 8
	took, service := now.Sub(c.since), l.service.alone.value
	if c.peer != nil {
		took, service = took-c.peer.distance, c.peer.report.Service
	}
	service = max(service, l.usual) // a worker that is rarely idle may know only its quickest route, which a peer then corrects
	if service == 0 ||
		took > max(serviceMax, longFactor*service) ||
		(c.peer != nil && c.peer.isDistant()) {
		return
	}
	isDelayed := 0.0
	if took > 2*service+minHop {
		isDelayed = 1
	}
	l.delays.share, l.delays.sampledAt = l.delays.share+weight*(isDelayed-l.delays.share), now
}

// hasTimeNear reports whether this node or the best near peer, which may be nil, can take the client without making it wait.
func (v *view) hasTimeNear(best *peerApp) bool {
	isHereFit := v.here != nil && v.rank == 0
	switch {
	case !isHereFit &&
		(best == nil || best.isDistant() || v.rankOf(best) > 0), v.ledger.delays.showsDelays(v.info.Now):
		return false
	case isHereFit && v.here.gate.loop.cost > 0: // an open gate shows that the loop has time; connections have no gate
		return v.gated || !v.here.gate.loop.isSaturated()
	}
	return v.ledger.delays.isKnown(v.info.Now)
}

// findDistantCost returns the wait and service at a distant peer. If the app's workers have gates and nothing waits inside them, an open
// gate means that there is no wait, however many requests are open.
func (v *view) findDistantCost(p *peerApp) time.Duration {
	if v.findLoopCost() > 0 && !v.ledger.delays.showsDelays(v.info.Now) {
		return smoothService(p.report.Service, v.median)
	}
	return v.cost(v.load(p))
}

// findLoopCost returns a request's time in the event loop of a worker here, or 0 if that is not known or gates do not apply.
func (v *view) findLoopCost() time.Duration {
	if !v.gated || len(v.ledger.order) == 0 {
		return 0
	}
	return v.ledger.order[0].gate.loop.cost
}

// weighDistance decides between waiting for a nearer target, which is full, and a distant peer that has room.
func (v *view) weighDistance(q *queue, peer *peerApp) (*peerApp, error) {
	a, now := v.info.attempt, v.info.Now
	detour := v.findDistantCost(peer) + peer.hop - v.median
	ahead := q.countAhead(a)
	position, waited := ahead, time.Duration(0)
	if ahead == 0 { // only the head of the line polls, so it decides for the tail too
		position = max(q.line.n-1, 0)
	}
	if a != nil && !a.waitStart.IsZero() {
		waited = now.Sub(a.waitStart)
	}
	switch {
	case waited < detour && float64(position+1) < v.countNearRate(peer)*detour.Seconds():
		v.look.Why = WhyFaster
		return nil, ErrFull
	case ahead > 0 && now.Sub(q.line.first.waitStart) >= detour: // the head wants this place too
		v.look.Why = WhyLine
		return nil, ErrFull
	}
	return peer, nil
}

// countNearRate estimates how many clients a second the targets take that are clearly nearer than a peer.
func (v *view) countNearRate(distant *peerApp) (rate float64) {
	loopCost := v.findLoopCost() // a gate opens again when the loop has time, not when the response is complete
	add := func(workers float64, service time.Duration) {
		each := smoothService(service, v.median) / time.Duration(v.set.concurrency())
		rate += workers / cmp.Or(loopCost, each, serviceMin).Seconds()
	}
	if !v.ledger.hung() && v.releaseRank(nil) == 0 {
		add(v.self.Workers, v.self.Service)
	}
	for peer := range v.peers.serving {
		if (peer.distance+distantHop > distant.distance && peer.isDistant()) || v.rankOf(peer) >= rankSuspect {
			continue
		}
		state := v.state(peer, false)
		if state == StateFree || state == StateFull {
			add(v.load(peer).Workers, peer.report.Service)
		}
	}
	return rate
}
