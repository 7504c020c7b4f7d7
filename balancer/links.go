package balancer

import (
	"cmp"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// Bounds of the back-off after a peer could not be reached.
const (
	ejectFirst = time.Second
	ejectMax   = 30 * time.Second
	// ejectShare is the largest part of the peers that are heard that may be ejected at a time; of one, it is that one.
	ejectShare = 0.5
	// probeEvery is the least time between two connections sent to a peer that is ejected, or was and has not answered since.
	probeEvery = 500 * time.Millisecond
)

// link is what is known about the way to one peer.
type link struct {
	up        bool
	wasUp     bool          // since this node began to follow the peer
	distance  time.Duration // the round trip; 0 = not known
	announced time.Duration // the distance that the pickers have
	shutUntil time.Time     // nothing is sent there before
	tried     time.Time     // when the last connection was sent there that it did not answer
	failures  int           // in a row, each of which led to an ejection
	hasMissed bool          // a time limit, since its link came up
	probe     bool          // one connection is on its way to see whether the peer answers again
	answers   uint64        // how often it has answered (count)
	recordAt  time.Time     // when its last load record came
	heardAt   time.Time     // the same while the link was up; gossip brings records also while it is down
	stalledAt time.Time     // when it last missed a time limit and answered nobody, or was heard after a gap
}

// shut tells that the peer is ejected at now.
func (k *link) shut(now time.Time) bool { return k.failures > 0 && now.Before(k.shutUntil) }

// links is shared by the pickers of all apps: a peer that cannot be reached for one cannot be reached for any. Its lock is the innermost.
type links struct {
	ejections, spare atomic.Uint64

	mu    sync.Mutex
	peers map[string]*link
	nodes map[string]Node
	self  atomic.Pointer[Node] // every pick reads it
}

func newLinks() *links {
	return &links{peers: make(map[string]*link), nodes: make(map[string]Node)}
}

// set reports whether that is new, and whether the peer has come back.
func (l *links) set(peer string, up bool) (changed, back bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.peers[peer] == nil && !up {
		return false, false
	}
	k := l.findOrAdd(peer)
	if back = up && !k.up; back {
		*k = link{wasUp: true, distance: k.distance, announced: k.announced, answers: k.answers, heardAt: k.heardAt, stalledAt: k.stalledAt}
	}
	changed = k.up != up || back
	k.up = up
	return changed, back
}

// findOrAdd returns the link to a peer. The caller holds l.mu.
func (l *links) findOrAdd(peer string) *link {
	if l.peers[peer] == nil {
		l.peers[peer] = &link{}
	}
	return l.peers[peer]
}

// setNode notes the facts of a peer, or of this node where peer is empty; false means that they are known already.
func (l *links) setNode(peer string, n Node) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if peer == "" {
		changed := l.facts() != n
		l.self.Store(&n)
		return changed
	}
	old, known := l.nodes[peer]
	l.nodes[peer] = n
	return !known || old != n
}

// facts returns this node's facts.
func (l *links) facts() Node {
	self := l.self.Load()
	if self == nil {
		return Node{}
	}
	return *self
}

// linkFacts is what a picker keeps of a link, so that a pick need not ask.
type linkFacts struct {
	node       Node
	heard      bool // its link is up: the last word of a dead peer must not steer
	isFollowed bool // its link is or was up
	distance   time.Duration
}

// of returns the facts of a peer.
func (l *links) of(peer string) linkFacts {
	l.mu.Lock()
	defer l.mu.Unlock()
	k := l.peers[peer]
	if k == nil {
		return linkFacts{node: l.nodes[peer]}
	}
	return linkFacts{node: l.nodes[peer], heard: k.up, isFollowed: k.wasUp, distance: k.distance}
}

// usable tells whether connections may be sent to the peer now. Where there is nobody else (last), an ejected one is asked too, one
// connection at a time: it may have come back.
func (l *links) usable(peer string, now time.Time, last bool) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	k := l.peers[peer]
	switch {
	case k == nil, k.failures == 0:
		return true
	case last:
		return now.Sub(k.tried) >= probeEvery
	}
	return !now.Before(k.shutUntil)
}

// sent notes a connection on its way to the peer, and returns how often that has answered. After an ejection one at a time goes, until the peer has answered one.
func (l *links) sent(peer string, now time.Time) (answers uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	k := l.findOrAdd(peer)
	if k.failures == 0 {
		return k.answers
	}
	k.tried = now
	if !now.Before(k.shutUntil) {
		k.probe, k.shutUntil = true, now.Add(probeEvery)
	}
	return k.answers
}

// heardAt returns when the link to a peer was last known to work.
func (l *links) heardAt(peer string) time.Time {
	l.mu.Lock()
	defer l.mu.Unlock()
	if k := l.peers[peer]; k != nil {
		return k.heardAt
	}
	return time.Time{}
}

// answersOf is how often the peer has answered.
func (l *links) answersOf(peer string) uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	if k := l.peers[peer]; k != nil {
		return k.answers
	}
	return 0
}

// answered notes that the peer answered, be it with a refusal.
func (l *links) answered(peer string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if k := l.peers[peer]; k != nil {
		k.shutUntil, k.tried, k.failures, k.probe, k.answers = time.Time{}, time.Time{}, 0, false, k.answers+1
	}
}

// eject keeps a peer out for a time that doubles with each failure in a row. Failures of connections that were sent before the
// ejection belong to the same one. A peer that has answered others meanwhile, beyond the given number, is there, if short of a processor. When as many are out as may be, this
// one stays: it is likelier that this node fails.
func (l *links) eject(peer string, answers uint64, now time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	k := l.peers[peer]
	if k == nil || k.answers != answers {
		return
	}
	k.stalledAt = now
	if now.Before(k.shutUntil) && !k.probe {
		return
	}
	heard, out := 0, 0
	for name, o := range l.peers {
		if o.up {
			heard++
			if name != peer && o.failures > 0 {
				out++
			}
		}
	}
	if k.failures == 0 && k.up && out > 0 && float64(out+1) > ejectShare*float64(heard) {
		l.spare.Add(1)
		return
	}
	d := min(ejectFirst<<min(k.failures, 10), ejectMax)
	k.failures, k.hasMissed = k.failures+1, true
	k.probe, k.tried, k.shutUntil = false, now, now.Add(d)
	l.ejections.Add(1)
}

func (l *links) forgetLink(peer string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.peers, peer)
}

func (l *links) forgetNode(peer string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.nodes, peer)
}

// Ejection is a peer that gets no connections because it did not answer.
type Ejection struct {
	Peer     string
	Until    time.Time // Until is when one connection tries it again.
	Failures int       // Failures in a row (count)
}

// out lists who is ejected at now, by name.
func (l *links) out(now time.Time) []Ejection {
	l.mu.Lock()
	defer l.mu.Unlock()
	var all []Ejection
	for name, k := range l.peers {
		if (k.up || !k.wasUp) && k.shut(now) {
			all = append(all, Ejection{Peer: name, Until: k.shutUntil, Failures: k.failures})
		}
	}
	slices.SortFunc(all, func(a, b Ejection) int { return cmp.Compare(a.Peer, b.Peer) })
	return all
}
