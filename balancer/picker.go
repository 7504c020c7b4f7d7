package balancer

import (
	"time"

	"meshnode/balancer/confine"
)

// Counts prove that claims taken equal claims given back.
type Counts struct {
	Taken     uint64 // Taken is the number of claims ever made (count).
	Returned  uint64 // Returned is the number of claims given back (count).
	Forwarded uint64 // Forwarded is the number of claims made on peers (count).
}

// Picker places the connections of one app. Get one from Balancer.Picker.
type Picker struct {
	links  *links
	totals *totals
	used   activity

	mu     dirtyMutex // guards all below
	set    Settings
	policy policy
	ledger ledger
	peers  peerSet
	queue  queue
	queues queueSet
	record record
	view   view // of the present pick
	turns  turns
	picks  uint64 // that have found a target
	// mayHaveSuspects spares the picks of an app without failures a walk over its targets.
	mayHaveSuspects bool
	usual           float64       // smoothed short connections per worker of this node, as of its reports
	changed         chan struct{} // closed at the next change, nil while no watcher waits

	hashed      Settings // set with PolicyHash, for PickInfo.ByAddress
	hasSessions bool

	streams  streamManager
	confiner confiner

	missedAt time.Time // when a client last found no worker here or on a followed peer
}

func newPicker(self string, l *links, t *totals) *Picker {
	tracker := confine.NewTracker(self, t.signalHarm)
	p := &Picker{links: l, totals: t, ledger: newLedger(), peers: newPeerSet()}
	p.confiner = confiner{self: self, tracker: tracker, set: &p.set, ledger: &p.ledger, peers: &p.peers}
	p.streams = streamManager{totals: t, used: &p.used, mu: &p.mu, set: &p.set, ledger: &p.ledger, peers: &p.peers, tracker: tracker}
	p.view.scratch = scratch{selfHash: hashName(self), turns: &p.turns, tracker: tracker}
	p.Configure(DefaultSettings())
	return p
}

// Configure changes the settings, from the next pick on.
func (p *Picker) Configure(s Settings) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if s == p.set {
		return
	}
	p.set, p.policy = s, policyOf(s.Policy)
	p.confiner.tracker.Configure(confine.Settings{Off: s.NoConfine, Release: s.Release, Concurrency: s.Concurrency, Canary: s.Canary.Nodes,
		IsReplacing: s.Rolling && !s.Held})
	p.hashed = s
	p.hashed.Policy = PolicyHash
	p.wakeWaitersLocked() // a limit may be gone
}

// Settings returns the present settings.
func (p *Picker) Settings() Settings {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.set
}

// Pick chooses a target and claims it, for a client that cannot wait; others use Next. Errors: ErrNoTarget, ErrBusy, ErrFull.
func (p *Picker) Pick(info PickInfo) (PickResult, error) {
	p.notePlacing(&info)
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.pick(&info)
}

func (p *Picker) notePlacing(info *PickInfo) {
	if !info.LocalOnly {
		p.totals.placing.markActive(info.Now)
	}
	p.used.markActive(info.Now)
}

func (p *Picker) pick(info *PickInfo) (PickResult, error) {
	p.ledger.begin(info.Now)
	p.ledger.age(info.Now)
	p.queue.endOverload(info.Now)
	for _, q := range p.queues.all {
		q.endOverload(info.Now)
	}
	if info.Subject != nil {
		p.confiner.classify(info)
		p.queues.prioritize(info)
	}
	look := p.record.open()
	w, peer, err := p.chooseTarget(info, look)
	if err != nil {
		p.noteMiss(info)
		if info.attempt == nil || !info.attempt.HasWaited() { // a client that waits asks again and again
			p.record.keep()
		}
		return PickResult{}, err
	}
	p.record.keep()
	p.policy.chosen(&p.view, peer)
	p.picks++
	p.totals.taken.Add(1)
	var c *claim
	if peer == nil {
		c = p.ledger.claimWorker(w, info.Now, !info.LocalOnly, p.set.concurrency())
	} else {
		p.totals.forwarded.Add(1)
		c = p.ledger.claimPeer(peer, p.links.sent(peer.name, info.Now), info.Now)
	}
	if look.Target = c.target; info.Request {
		return p.claimRequest(c), nil
	}
	return p.result(c), nil
}

// decide chooses a worker here, or a peer, and notes in look how that came about. It changes nothing that a later pick depends on.
func (p *Picker) decide(info *PickInfo, look *Decision) (*workerState, *peerApp, error) {
	v := &p.view
	v.begin(p, info, look)
	policy := p.policy
	if info.ByAddress {
		policy, look.Policy = byAddress{}, PolicyHash
		v.set, v.gated, v.isSticky, v.key = &p.hashed, false, true, queueKey{}
	}
	here := p.ledger.best(v, policy)
	v.settle(here)
	look.add(v.own(here))
	var peer *peerApp
	if info.LocalOnly {
		look.Why = WhyForwarded
	} else {
		peer = policy.peer(v)
	}
	switch {
	case v.here == nil && peer == nil && v.full, v.waitsForBetter(peer):
		look.Why = WhyFull
		return nil, nil, ErrFull
	case v.here == nil && peer == nil && here.stalled:
		look.Why = WhyBlocked
		return nil, nil, v.blockedError()
	case v.here == nil && peer == nil:
		look.Why = WhyNobody
		return nil, nil, ErrNoTarget
	}
	peer, err := p.enforceOrder(v, peer)
	if err == nil && peer == nil && v.here.full() {
		look.Why = WhyBlocked
		err = v.blockedError() // it will take something in a moment, or count as stalled
	}
	return v.here, peer, err
}

// begin makes the view that of a new pick.
func (v *view) begin(p *Picker, info *PickInfo, look *Decision) {
	l := &p.ledger
	service := l.service.measured(info.Now)
	l.usual = p.peers.usual()
	ramp := p.set.ramp(l.since, info.Now)
	// Field by field, because copying a whole view shows in the cost of a request.
	v.info, v.set, v.links, v.peers, v.ledger, v.look = *info, &p.set, p.links, &p.peers, l, look
	v.signs = signs{whole: ramp == 1, over: !info.LocalOnly && p.queue.isOverloaded(&p.set, info.Now)}
	v.median, v.hop, v.door = p.peers.median(service), p.peers.hop, l.door
	v.here, v.rank, v.meant, v.key = nil, 0, AnySide, queueKey{}
	v.rand, v.info.Repeatable = info.Rand, info.Repeatable && !p.set.NoRetry
	v.chooseSide()
	v.gated = info.Request && !info.Ungated && !info.class.Harm.IsFatal() && p.set.hasGates()
	if v.gated && info.attempt != nil {
		v.key = queueKey{targetSet{side: v.meant, isHeavy: info.class.IsHeavy, confined: info.class.Key}, info.attempt.priority}
	}
	v.isSticky = p.set.tied()
	v.suspects, v.picks = info.Request && p.canAvoidSuspects(!info.LocalOnly) && p.set.findsSuspects(), p.picks
	v.self = Load{Workers: float64(l.able()) * p.links.facts().weight() * ramp, Open: float64(l.allShort()), Long: float64(l.allLong()), Service: service}
	streams := StreamReport{Open: l.countIdleStreams()}
	if info.IsStream {
		streams, v.usualWeight = p.streams.report(), p.streams.findUsualWeight()
	}
	v.self = v.adjustForStreams(v.self, streams, l.able())
	look.At, look.Client, look.Policy = info.Now, info.Client, p.set.Policy
	look.Median, look.Hop, look.Margin, look.ZoneMargin = v.median, v.hop, v.times(p.set.Margin), v.times(p.set.ZoneMargin)
	look.Waiting, look.Peers = p.queue.line.n, p.peers.count()
}

// own is this node as a candidate.
func (v *view) own(here local) Candidate {
	c := Candidate{Load: v.self, Free: -1, Cost: v.cost(v.self)}
	switch {
	case here.best != nil && here.rank == rankHung:
		c.State = StateHung
	case here.best != nil && here.rank == rankSuspect:
		c.State = StateSuspect
	case here.best != nil:
	case here.limited:
		c.State = StateFull
	case here.stalled:
		c.State = StateBlocked
	case len(v.info.Tried) > 0:
		c.State = StateTried
	default:
		c.State = StateIdle
	}
	return c
}

func (p *Picker) result(c *claim) PickResult {
	return PickResult{Target: c.target, picker: p, claim: c}
}

// Claim claims a worker that is known to have a connection already, such as one that was given to it by a former run of the node.
// Taken need not be called. The worker need not be ready.
func (p *Picker) Claim(worker string, now time.Time) PickResult {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.totals.taken.Add(1)
	c := p.ledger.claimWorker(p.ledger.state(worker), now, true, p.set.concurrency())
	p.ledger.taken(c)
	return p.result(c)
}

func (p *Picker) taken(c *claim) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if c.flags.done || !c.flags.pending {
		return
	}
	p.ledger.taken(c)
	if c.peer != nil {
		p.links.answered(c.target.ID)
		c.peer.flow.refused = 0
	}
	p.wakeWaitersLocked()
}

func (p *Picker) ended(c *claim, now time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if c.flags.done || c.flags.ended {
		return
	}
	p.ledger.linger(c)
	p.ledger.release(c, DoneInfo{Now: now})
	p.wakeWaitersLocked()
}

func (p *Picker) release(c *claim, d DoneInfo) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if c.flags.done {
		return
	}
	c.flags.done = true
	p.confiner.finish(c, confine.Abandoned, d.Now)
	if c.flags.ended {
		p.ledger.part(c)
		p.totals.returned.Add(1)
		p.wakeWaitersLocked()
		return
	}
	if c.peer != nil && c.peer.isStandIn && d.Refused && !d.Busy && !d.IsUnsent {
		c.peer.emptyUntil = d.Now.Add(emptyTime)
	}
	switch {
	case d.IsUnsent:
	case c.peer != nil && d.Busy && c.flags.yields:
		c.peer.gate.noHeavyUntil = d.Now.Add(MaxPeerWait)
	case c.peer != nil && d.Busy:
		c.peer.gate.backOff(d.Now)
	case c.peer == nil || !c.flags.pending:
	case d.Failed:
		p.links.eject(c.target.ID, c.answers, d.Now)
	case d.Refused:
		p.links.answered(c.target.ID)
		c.peer.refused(d.Now, p.peers.median(p.ledger.service.measured(d.Now)))
	}
	p.ledger.release(c, d)
	p.totals.returned.Add(1)
	p.wakeWaitersLocked()
}

// SetWorkers replaces the set of local workers that may be chosen. Claims on workers that left the set stay open until Done.
func (p *Picker) SetWorkers(workers []Worker) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.ledger.setReady(workers)
	if p.peers.hasLocalWorkers != (len(workers) > 0) {
		p.peers.hasLocalWorkers = len(workers) > 0
		p.peers.arrange(p.links.facts())
	}
	p.confiner.addSlots()
	p.confiner.updateReserved()
	p.wakeWaitersLocked()
}

// SetHung says whether a local worker accepts nothing at this moment. Such a one is chosen only where nobody else can be, here or on a peer. It does nothing
// for a worker that is not known.
func (p *Picker) SetHung(worker string, hung bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if w := p.ledger.workers[worker]; w != nil && w.hung != hung {
		w.hung = hung
		p.wakeWaitersLocked()
	}
}

// Relief tells whether somebody accepts connections in a worker's place: another worker here, or a peer's.
func (p *Picker) Relief(worker string) (here, elsewhere bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, w := range p.ledger.order {
		here = here || w.ID != worker && !w.avoided()
	}
	return here, p.peers.accepts()
}

// facts follows a change of what is known of the nodes: whether a peer is heard, its zone, its weight; or this node's own.
func (p *Picker) facts(peer string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if s := p.peers.byName[peer]; s != nil {
		s.linkFacts = p.links.of(peer)
	} else if peer != "" {
		return
	}
	p.peers.arrange(p.links.facts())
}

// Forget drops a peer that has left. Claims still open on it are given back as usual.
func (p *Picker) Forget(peer string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.peers.standIns, peer)
	if p.peers.byName[peer] != nil {
		delete(p.peers.byName, peer)
		p.peers.arrange(p.links.facts())
	}
}

func (p *Picker) clusterMean() float64 {
	ready := len(p.ledger.order)
	return p.peers.mean(p.usual, ready > 0)
}

// Open returns the number of connections open on one worker, those that it accepted by itself included (count).
func (p *Picker) Open(worker string) int {
	p.mu.Lock()
	defer p.mu.Unlock()
	if w := p.ledger.workers[worker]; w != nil {
		return w.open + w.ending + w.direct.Open
	}
	return 0
}

// Elsewhere reports whether a peer that is heard has a ready worker.
func (p *Picker) Elsewhere() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.peers.count() > 0
}
