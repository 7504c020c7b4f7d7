package mesh

import (
	"cmp"
	"context"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// Intervals of the tracker.
const (
	// tickInterval is how often statuses are assessed.
	tickInterval = 250 * time.Millisecond
	// loadGossipInterval is how often our own record is gossiped, as long as at most loadGossipNodes nodes are alive: beyond that gossip has
	// no room for records.
	loadGossipInterval = time.Second
	loadGossipNodes    = 30
	// reconnectInterval is how often a failed member is called.
	reconnectInterval = 2 * time.Second
	// flushInterval is how often gauges are published.
	flushInterval = time.Second
)

// callbacks are what the tracker tells others; each may be nil.
type callbacks struct {
	load      func(peer string, l Load, receivedAt time.Time)
	link      func(peer string, up bool)
	reachable func(peer string, is bool)
	conflict  func(existing, other Member)
	distance  func(peer string, roundTrip time.Duration)
	unfollow  func(peer string)
}

// tracker is the one goroutine that owns the roster, the links and the records, and calls the callbacks.
type tracker struct {
	mesh     *Mesh
	facts    *facts
	inbox    *inbox
	dialLoad Dialer
	call     callbacks
	watchers *watchers
	own      atomic.Pointer[Load]       // written by Report
	width    atomic.Int32               // of the aperture; written by Widen
	groups   atomic.Pointer[[][]string] // written by SetGroups
	farthest atomic.Int64               // see Mesh.Farthest

	sampleSize int
	aperture   aperture
	apertureOf apertureInput
	peerCount  int // when the aperture was chosen

	roster       *roster
	links        map[string]*link
	events       chan linkEvent
	loadsChanged bool
	isJoining    bool // the roster may hold only a part of the cluster
	due          struct {
		gossip, reconnect, flush, link time.Time
		last                           gossipedLoad
	}

	reconnecting atomic.Bool
	wait         sync.WaitGroup // links and the reconnecting goroutine
}

func newTracker(m *Mesh, box *inbox, o Options) *tracker {
	return &tracker{
		mesh: m, facts: m.facts, inbox: box, dialLoad: o.DialLoad,
		call:     callbacks{o.OnLoad, o.OnLink, o.OnReachable, o.OnConflict, o.OnDistance, o.OnUnfollow},
		watchers: newWatchers(), sampleSize: cmp.Or(o.SampleSize, DefaultSampleSize),
		roster: newRoster(o.Self.Name), links: make(map[string]*link), events: make(chan linkEvent, linkEvents),
	}
}

// run owns everything until ctx ends; then it waits for the links.
func (tr *tracker) run(ctx context.Context) {
	defer tr.wait.Wait()
	timer := time.NewTimer(tickInterval)
	defer timer.Stop()
	_, appsChanged := tr.mesh.noApps.get()
	for wasIdle := false; ; {
		wanted, restChanged := tr.mesh.pace.get()
		followed, followersChanged := tr.mesh.report.beats[paceFull].used.get()
		idle := wanted != paceFull && !followed && tr.allStreamsAlive()
		if tr.mesh.idle.set(idle); wasIdle && !idle {
			timer.Reset(tickInterval)
		}
		wasIdle = idle
		select {
		case <-ctx.Done():
			return
		case <-restChanged:
		case <-appsChanged:
			_, appsChanged = tr.mesh.noApps.get()
			tr.settle(ctx) // clients need the links that were put off
		case <-followersChanged:
		case <-tr.inbox.poke:
			tr.read(tr.inbox.take())
			tr.settle(ctx)
		case e := <-tr.events:
			tr.hear(e, time.Now())
			for range len(tr.events) {
				tr.hear(<-tr.events, time.Now())
			}
			tr.settleLoads()
		case <-timer.C:
			tr.settle(ctx)
			tr.tick(time.Now())
			every := tickInterval
			if idle {
				every = flushInterval
			}
			timer.Reset(untilTick(every))
		}
	}
}

// read takes in what memberlist's callbacks left.
func (tr *tracker) read(n notes) {
	now := time.Now()
	tr.isJoining = n.joins > 0
	for _, c := range n.changes {
		if tr.roster.apply(c, now) {
			if l := tr.links[c.member.Name]; l != nil {
				tr.unlink(l)
			}
			tr.loadsChanged = true
		}
	}
	for _, from := range n.leaves {
		// Our own notice is in the queue already, and Leave waits for that copy to be sent.
		if tr.roster.heed(from, now) && from.name != tr.facts.self.Name {
			tr.mesh.gossipMessage("leave/"+from.name, appendMessage(nil, kindLeave, from))
		}
	}
	for _, r := range n.loads {
		tr.gossiped(r, now)
	}
	for _, c := range n.conflicts {
		tr.mesh.log.Debug("two nodes claim the same name", "node", c.existing.Name, "addr", c.existing.Addr, "peer", c.other.Addr)
		if tr.call.conflict != nil {
			tr.call.conflict(c.existing, c.other)
		}
	}
}

// gossiped takes in a record that came by gossip, if it is news, and passes it on.
func (tr *tracker) gossiped(r received, now time.Time) {
	e := tr.roster.entries[r.from.name]
	if e == nil || r.from.name == tr.facts.self.Name || !e.alive {
		return
	}
	if originOf(e.member) != r.from || !e.isNews(r.load, r.from.started) {
		return
	}
	l := r.load
	if e.streaming && l.partial() {
		return // the stream brings the whole record
	}
	slices.SortFunc(l.Apps, byName)
	if l.partial() {
		l.Apps = l.Apps[1:]
		if e.load != nil && e.from == r.from.started {
			l.Apps = overlay(e.load.Apps, l.Apps)
		}
	}
	tr.accept(e, l, r.from.started, now)
	e.partial = r.load.partial()
	tr.announce(e)
	tr.gossipLoad(r.from, r.load)
}

// overlay returns the known apps of a peer updated by a partial record.
func overlay(known, newer []AppLoad) []AppLoad {
	all := slices.Concat(newer, known)
	slices.SortStableFunc(all, byName)
	return fitting(slices.CompactFunc(all, func(a, b AppLoad) bool { return a.App == b.App }))
}

// gossipLoad queues a record for gossip, where the cluster is small enough.
func (tr *tracker) gossipLoad(from origin, l Load) {
	if n := tr.facts.alive.Load(); n < 2 || n > loadGossipNodes {
		return
	}
	tr.mesh.gossipMessage("load/"+from.name, append(appendMessage(nil, kindLoad, from), gossipRecord(l)...))
}

// settle brings statuses, links and snapshots up to date.
func (tr *tracker) settle(ctx context.Context) {
	now := time.Now()
	ours := tr.facts.cluster()
	tr.tend(ctx, now)
	for _, e := range tr.roster.entries {
		tr.announce(e)
	}
	tr.roster.assess(now)
	tr.settleLoads()
	if !tr.roster.changed {
		return
	}
	tr.roster.changed, tr.due.last = false, gossipedLoad{} // a new member has no record yet
	members, left := tr.roster.members(ours), tr.roster.left()
	alive := int64(0)
	for _, m := range members {
		if m.Status == Alive || m.Status == Suspect {
			alive++
		}
	}
	tr.facts.alive.Store(alive)
	tr.facts.members.Store(&members)
	tr.facts.left.Store(&left)
	tr.watchers.poke()
}

// settleLoads publishes the records if one has changed.
func (tr *tracker) settleLoads() {
	if !tr.loadsChanged {
		return
	}
	tr.loadsChanged = false
	loads := tr.roster.loads(tr.facts.cluster())
	tr.facts.loads.Store(&loads)
}

// tick does what is due by the clock.
func (tr *tracker) tick(now time.Time) {
	if !now.Before(tr.due.gossip) {
		tr.due.gossip = now.Add(untilTick(loadGossipInterval))
		tr.gossipOwnLoad(now)
	}
	if !now.Before(tr.due.reconnect) {
		tr.due.reconnect = now.Add(reconnectInterval)
		lost := tr.roster.lost(tr.facts.cluster())
		if len(lost) > 0 && tr.reconnecting.CompareAndSwap(false, true) {
			addr := lost[rand.N(len(lost))]
			tr.wait.Go(func() {
				defer tr.reconnecting.Store(false)
				tr.mesh.reconnect(addr)
			})
		}
	}
	if !now.Before(tr.due.flush) {
		tr.due.flush = now.Add(untilTick(flushInterval))
		up := 0
		for _, e := range tr.roster.entries {
			if e.up {
				up++
			}
		}
		tr.mesh.meter.flush(*tr.facts.members.Load(), up)
	}
}
