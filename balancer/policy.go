package balancer

import (
	"math"
	"math/bits"
)

// policy is a way to choose. Implementations keep no state of their own; what they need is in the view and what it points to.
type policy interface {
	// peer returns where the connection goes: nil = to this node, which it returns only if there is a worker here (v.here). It may also be
	// nil where nobody can take it at all.
	peer(v *view) *peerApp
	// before tells that local worker a is to be chosen rather than b.
	before(v *view, a, b *workerState) bool
	// stays tells that a connection is served here whichever peers are drawn and whoever the client is, on any worker.
	stays(v *view) bool
	// chosen notes that a connection went to a peer, or to this node (nil).
	chosen(v *view, p *peerApp)
}

// policyOf returns the policy of that name.
func policyOf(name string) policy {
	switch name {
	case PolicyRoundRobin:
		return roundRobin{}
	case PolicyLeastConnections:
		return leastConnections{}
	case PolicyRandom:
		return chance{}
	case PolicyHash:
		return byAddress{}
	}
	return leastLoad{}
}

// contest keeps the node with the least score, of those with the lowest rank.
type contest struct {
	best    *peerApp // nil = this node, or no node at all
	score   float64
	rank    rank
	isFound bool
}

func (c *contest) add(p *peerApp, score float64, r rank) {
	if !c.isFound || r < c.rank || r == c.rank && score < c.score {
		*c = contest{p, score, r, true}
	}
}

// least returns the winner among this node and the followed peers.
func least(v *view, why Reason, score func(p *peerApp, workers float64) float64) *peerApp {
	return v.announceWinner(v.runContest(score), why)
}

func (v *view) runContest(score func(p *peerApp, workers float64) float64) (c contest) {
	if v.here != nil {
		v.look.Considered[0].Score = score(nil, v.self.Workers)
		c.add(nil, v.look.Considered[0].Score, v.rank)
	}
	for p := range v.others {
		l := v.load(p)
		s := score(p, l.Workers)
		c.add(p, s, v.rankOf(p))
		v.noteScore(p, l, s)
	}
	return c
}

func (v *view) announceWinner(c contest, why Reason) *peerApp {
	v.look.Why = why
	if c.best != nil {
		v.include(c.best, c.score)
	}
	return c.best
}

// roundRobin goes round all workers of the cluster: next is the node whose turn comes first when its turns are spaced by one over its
// number of workers (earliest deadline first, as in Envoy), and on it the worker that is unused for longest.
type roundRobin struct{}

func (roundRobin) peer(v *view) *peerApp {
	return least(v, WhyTurn, func(p *peerApp, _ float64) float64 { return v.turn(p) - v.turns.now })
}

func (roundRobin) before(_ *view, a, b *workerState) bool { return a.unused(b) }

func (roundRobin) stays(*view) bool { return false }

func (roundRobin) chosen(v *view, p *peerApp) {
	if v.info.LocalOnly { // it had its turn where it came in
		return
	}
	workers, turn := v.self.Workers, &v.turns.self
	if p != nil {
		workers, turn = v.load(p).Workers, &p.turn
	}
	v.turns.now = v.turn(p)
	*turn = v.turns.now + 1/workers
}

// turns is the state of roundRobin: the present turn, and this node's next.
type turns struct{ now, self float64 }

// leastConnections compares how many connections per worker this node has open on each node, as a proxy does that knows only its own.
type leastConnections struct{}

func (leastConnections) peer(v *view) *peerApp {
	return least(v, WhyFewest, func(p *peerApp, workers float64) float64 {
		open := v.door
		if p != nil {
			open = p.flow.open
		}
		return float64(open+1) / workers * (1 + tie*v.unit())
	})
}

// tie is so little that it decides among equals only.
const tie = 1e-9

func (leastConnections) before(_ *view, a, b *workerState) bool {
	if a.load() != b.load() {
		return a.load() < b.load()
	}
	return a.unused(b)
}

func (leastConnections) stays(v *view) bool { return v.alone() }

func (leastConnections) chosen(*view, *peerApp) {}

// chance chooses any worker.
type chance struct{}

func (chance) peer(v *view) *peerApp {
	return least(v, WhyChance, func(_ *peerApp, workers float64) float64 { return -math.Log(v.unit()) / workers })
}

func (chance) before(v *view, a, b *workerState) bool {
	x, y := mix(v.info.Rand^a.hash), mix(v.info.Rand^b.hash)
	return x < y || x == y && a.ID < b.ID
}

func (chance) stays(v *view) bool { return v.alone() }

func (chance) chosen(*view, *peerApp) {}

// byAddress chooses by the client's address: every node chooses the same, and a node or worker that comes or goes moves no clients but its own.
// Source: weighted rendezvous hashing, Schindelhauer and Schomaker, SPAA 2005.
type byAddress struct{}

func (byAddress) peer(v *view) *peerApp {
	client := v.client()
	score := func(name uint64, workers float64) float64 { return -math.Log(unit(mix(client^name))) / workers }
	c := v.runContest(func(p *peerApp, workers float64) float64 {
		if p == nil {
			return score(v.selfHash, workers)
		}
		return score(p.hash, workers)
	})
	hosts := v.peers.hosts.all() // all nodes must compare the same servers, whichever they follow
	if len(v.info.Tried) >= maxGuesses {
		hosts = nil
	}
	for _, host := range hosts {
		s := score(host.hash, float64(host.Workers)*Node{Weight: host.Weight}.weight())
		if c.isFound && c.rank == 0 && s >= c.score {
			continue
		}
		p := v.findStandIn(host)
		if p != nil && !v.info.Now.Before(p.emptyUntil) && v.usable(p) {
			c.add(p, s, v.rankOf(p))
		}
	}
	return v.announceWinner(c, WhyAddress)
}

func (byAddress) before(v *view, a, b *workerState) bool {
	x, y := mix(v.client()^a.hash), mix(v.client()^b.hash)
	return x < y || x == y && a.ID < b.ID
}

func (byAddress) stays(*view) bool { return false }

func (byAddress) chosen(*view, *peerApp) {}

// hashName is FNV-1a.
func hashName(s string) uint64 {
	h := uint64(0xcbf29ce484222325)
	for i := range len(s) {
		h = (h ^ uint64(s[i])) * 0x100000001b3
	}
	return mix(h)
}

// mix is the finalizer of SplitMix64 (Steele, Lea and Flood, OOPSLA 2014).
func mix(x uint64) uint64 {
	x = (x ^ x>>30) * 0xbf58476d1ce4e5b9
	x = (x ^ x>>27) * 0x94d049bb133111eb
	return x ^ x>>31
}

// unit maps x to (0,1).
func unit(x uint64) float64 { return (float64(x>>11) + 0.5) / (1 << 53) }

// below maps x to [0,n) without a bias that matters.
func below(x uint64, n int) int {
	hi, _ := bits.Mul64(x, uint64(n))
	return int(hi)
}
