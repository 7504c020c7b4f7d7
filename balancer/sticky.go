package balancer

import (
	"slices"
	"time"
)

// chooseTarget tries the client's own worker, and then any. A request that would end its worker goes only to the workers for such
// requests, because its own has the sessions of other clients too.
func (p *Picker) chooseTarget(info *PickInfo, look *Decision) (w *workerState, peer *peerApp, err error) {
	v, harm := &p.view, info.class.Harm
	if harm.IsFatal() {
		v.begin(p, info, look)
		return p.placeConfined(v)
	}
	if info.Belongs != nil {
		v.begin(p, info, look)
		v.gated, v.isSticky, v.key = false, true, queueKey{}
		w, peer, err = v.findStickyTarget(&p.ledger)
	}
	switch {
	case w != nil || peer != nil || err != nil:
	case harm != "" && info.attempt.findHome() != nil: // it must not change queues at each look
		v.begin(p, info, look)
		w, v.gated = info.attempt.findHome(), false
	default:
		w, peer, err = p.decide(info, look)
	}
	// A confined request that cannot wait for any worker, as under another policy, waits for the chosen one.
	if (v.isSticky || (harm != "" && !v.gated)) &&
		err == nil &&
		peer == nil &&
		info.Request &&
		info.attempt != nil &&
		p.set.hasWorkerGates() {
		err = p.checkHome(v, w)
	}
	return w, peer, err
}

// findHome returns the ready worker for which an attempt waits, or nil.
func (a *Attempt) findHome() *workerState {
	if a == nil || a.queue == nil {
		return nil
	}
	w := a.queue.key.targets.home
	if w == nil ||
		!w.ready ||
		w.avoided() ||
		w.failures.suspect {
		return nil
	}
	return w
}

// checkHome returns ErrFull if a request has to wait for the worker that has its session.
func (p *Picker) checkHome(v *view, w *workerState) error {
	info := &v.info
	v.gated, v.key = true, queueKey{targetSet{home: w, confined: info.class.Key}, info.attempt.priority}
	if v.isFull(w) || p.mustQueue(v, w) || v.isAtLimit(w) {
		v.look.Why = WhyFull
		return ErrFull
	}
	return nil
}

// mustQueue reports whether others come before a request whose targets are fixed.
func (p *Picker) mustQueue(v *view, w *workerState) bool {
	return p.findQueue(v.key).countAhead(v.info.attempt) > 0 || p.isOutranked(v.key, w)
}

// findStickyTarget returns the ready local worker (l.order) or the peer that holds a client's session, as told by info.Belongs. All results
// are nil if that target is gone; the client is then balanced like any other. If the peer may be only briefly unreachable, as during a node
// restart, a client that can wait (info.Patient) gets ErrBusy, because no other worker has its session.
func (v *view) findStickyTarget(l *ledger) (*workerState, *peerApp, error) {
	info, decision := v.info, v.look
	for _, w := range l.order {
		avoided := w.hung ||
			(w.LastResort && v.peers.accepts()) ||
			v.shouldAvoid(&w.failures) ||
			w.reserved
		if !avoided && !slices.Contains(info.Tried, w.ID) && info.Belongs(Target{KindWorker, w.Name}) {
			decision.Why = WhyCookie
			return w, nil, nil
		}
	}
	if info.LocalOnly {
		return nil, nil, nil
	}
	mayReturn := info.Early // this node has just started, and may not know all peers
	peer := v.findStickyPeer()
	switch {
	case peer == nil:
	case !peer.heard, peer.report.IsUpgrading:
		mayReturn = true
	case slices.Contains(info.Tried, peer.name), v.shouldAvoid(&peer.failures):
	case peer.report.Hung &&
		((len(l.order) > 0 && !l.hung()) || v.peers.accepts()):
	case v.links.usable(peer.name, info.Now, peer.isStandIn): // no link tells when a stand-in is back
		decision.Why = WhyCookie
		return nil, peer, nil
	default:
		mayReturn = true
	}
	if info.Patient && mayReturn {
		decision.Why = WhyBlocked
		return nil, nil, ErrBusy
	}
	return nil, nil, nil
}

// findStickyPeer returns the peer that holds a client's session, be it heard, silent, upgrading or not followed, or nil.
func (v *view) findStickyPeer() *peerApp {
	for _, list := range [...][]*peerApp{v.peers.near, v.peers.far, v.peers.distant, v.peers.mute} {
		for _, peer := range list {
			if v.info.Belongs(Target{KindPeer, peer.name}) {
				return peer
			}
		}
	}
	for _, peer := range v.peers.byName {
		if peer.report.IsUpgrading && v.info.Belongs(Target{KindPeer, peer.name}) {
			return peer
		}
	}
	for _, host := range v.peers.hosts.all() {
		if v.info.Belongs(Target{KindPeer, host.Name}) {
			return v.findStandIn(host)
		}
	}
	return nil
}

// ExpectSessions records that workers of the app hold sessions, so that their clients wait for a busy one as with Settings.Homes.
func (p *Picker) ExpectSessions() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.hasSessions = true
}

// Tie is how long clients wait for a worker that takes nothing, rather than go to another one; 0 = no longer than it takes to see that.
func (p *Picker) Tie() time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.set.waits() || p.hasSessions {
		return tiedFor
	}
	return 0
}
