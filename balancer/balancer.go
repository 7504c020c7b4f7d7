package balancer

import (
	"sync"
	"sync/atomic"
	"time"
)

// Balancer holds one Picker for each app, and what all of them share: which peers can be reached.
type Balancer struct {
	self   string
	links  *links
	totals *totals

	mu      sync.Mutex
	pickers map[string]*Picker
}

// New returns the Balancer of the node with that name.
func New(self string) *Balancer {
	t := &totals{harmChanged: make(chan struct{}, 1), targetMissed: make(chan struct{}, 1), streamsChanged: make(chan struct{}, 1)}
	return &Balancer{self: self, links: newLinks(), totals: t, pickers: make(map[string]*Picker)}
}

// Picker returns the app's picker, made at the first call.
func (b *Balancer) Picker(app string) *Picker {
	b.mu.Lock()
	defer b.mu.Unlock()
	p := b.pickers[app]
	if p == nil {
		p = newPicker(b.self, b.links, b.totals)
		b.pickers[app] = p
	}
	return p
}

// Lookup returns the app's picker, or nil if this node has none.
func (b *Balancer) Lookup(app string) *Picker {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.pickers[app]
}

// Coming reports whether a peer starts or replaces a worker of an app: clients may wait for it, if no other worker serves.
func (b *Balancer) Coming(app string, now time.Time) bool {
	p := b.Lookup(app)
	if p == nil {
		return false
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, o := range p.peers.byName {
		within := arrival
		if !o.heard {
			within = silence
		}
		if o.heard && o.report.Coming || now.Sub(o.coming) < within {
			return true
		}
	}
	return false
}

// silence is how long a peer that is not heard any more is believed: a busy server is silent for a moment, a dead one for good.
const silence = 3 * time.Second

// arrival is the longest time between two reports of which the first calls a worker on its way, and the second ready: one between them may say neither.
const arrival = time.Second

// Drop forgets an app that is gone from this node, once its listeners are closed and its workers have ended: a picker made for the
// same name later knows nothing of the claims still open on this one. They are given back as usual, and the totals of Counts keep both.
func (b *Balancer) Drop(app string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.totals.direct.Delete(b.pickers[app])
	delete(b.pickers, app)
}

// SetLink says whether a peer is heard at this moment. A link that comes back ends the peer's ejection and wakes who waits for a target.
func (b *Balancer) SetLink(peer string, up bool) {
	changed, back := b.links.set(peer, up)
	if !changed {
		return
	}
	for _, p := range b.all() {
		p.facts(peer)
		if back {
			p.wakeWaiters()
		}
	}
}

// SetNode tells the zone and the weight of a peer, or of this node where peer is empty.
func (b *Balancer) SetNode(peer string, n Node) {
	if !b.links.setNode(peer, n) {
		return
	}
	for _, p := range b.all() {
		p.facts(peer)
	}
}

// Ejected lists the peers that get no connections at this moment because they did not answer.
func (b *Balancer) Ejected(now time.Time) []Ejection { return b.links.out(now) }

// Forget drops a peer that has left the cluster.
func (b *Balancer) Forget(peer string) {
	b.links.forgetNode(peer)
	b.Unfollow(peer)
}

// Unfollow drops the reports of a peer whose load this node no longer follows. It can still be reached as one of an app's Hosts.
func (b *Balancer) Unfollow(peer string) {
	b.links.forgetLink(peer)
	for _, p := range b.all() {
		p.Forget(peer)
	}
}

// Counts returns the totals over all apps since the start, those that were dropped included.
func (b *Balancer) Counts() Counts { return b.totals.load() }

// Held lists the workers of this node that connections given here are open on, those that have left the routing too.
func (b *Balancer) Held() (workers []string) {
	for _, p := range b.all() {
		p.mu.Lock()
		for id, w := range p.ledger.workers {
			if w.open+w.ending > 0 {
				workers = append(workers, id)
			}
		}
		p.mu.Unlock()
	}
	return workers
}

// Direct is how many of the connections open here were accepted by workers themselves, and are no claims (count).
func (b *Balancer) Direct() int {
	n := 0
	for p := range b.totals.direct.Range {
		n += p.(*Picker).direct()
	}
	return n
}

func (b *Balancer) all() []*Picker {
	b.mu.Lock()
	defer b.mu.Unlock()
	out := make([]*Picker, 0, len(b.pickers))
	for _, p := range b.pickers {
		out = append(out, p)
	}
	return out
}

// totals are the Counts of all pickers there ever were.
type totals struct {
	taken, returned, forwarded atomic.Uint64
	refused, timedOut          atomic.Uint64
	waiting                    atomic.Int64
	placing                    activity
	harmChanged, targetMissed  chan struct{}
	direct                     sync.Map // the pickers with workers that may hold connections which they accepted by themselves

	streaming                    sync.Map // the streamManagers with open streams
	streamsChanged               chan struct{}
	drainedStreams, movedStreams atomic.Uint64
	heldReads                    atomic.Uint64
	keepsStreams                 atomic.Bool // see StopMovingStreams
}

// load reads returned first, so that it never exceeds taken.
func (t *totals) load() Counts {
	c := Counts{Returned: t.returned.Load(), Forwarded: t.forwarded.Load()}
	c.Taken = t.taken.Load()
	return c
}

// Waits returns the totals over all apps of connections that found no room.
func (b *Balancer) Waits() Waits {
	t := b.totals
	return Waits{Waiting: int(t.waiting.Load()), Refused: t.refused.Load(), TimedOut: t.timedOut.Load()}
}

// Ejections returns how often a peer was ejected, and how often one was not because as many as may be were out already (counts).
func (b *Balancer) Ejections() (done, spared uint64) {
	return b.links.ejections.Load(), b.links.spare.Load()
}
