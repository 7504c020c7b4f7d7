package balancer

import (
	"cmp"
	"errors"
	"slices"

	"meshnode/balancer/confine"
)

// ErrConfined is returned for a request that harms others, when the workers that it may use have no room.
var ErrConfined = errors.New("requests like this one harm others, and their workers have no room")

// confiner keeps the requests of one app that harm others on a few workers. Its pointers are to parts of the app's picker, whose lock
// guards it.
type confiner struct {
	self    string
	tracker *confine.Tracker
	set     *Settings
	ledger  *ledger
	peers   *peerSet
}

// classify adds what the tracker knows to info.
func (c *confiner) classify(info *PickInfo) {
	if c.tracker.Check(info.Now) {
		c.updateReserved()
	}
	info.Subject.IsStable = c.set.Canary.Nodes != "" &&
		(info.Side == StableSide || (info.LocalOnly && !c.set.Canary.Here))
	info.class = c.tracker.Classify(info.Subject)
	a := info.attempt
	if a != nil && !a.isCounted && !a.Forwarded {
		a.isCounted = true
		c.tracker.NoteArrival(info.Subject, info.Now)
	}
}

func (w *workerState) slot() string { return cmp.Or(w.Name, w.ID) }

func (c *confiner) addSlots() {
	for _, w := range c.ledger.order {
		c.tracker.AddSlot(w.slot())
	}
}

func (c *confiner) updateReserved() {
	for _, w := range c.ledger.order {
		w.reserved = c.tracker.IsReserved(w.slot(), w.ID)
	}
}

func (c *confiner) hasReserved() bool {
	return slices.ContainsFunc(c.ledger.order, func(w *workerState) bool { return w.reserved })
}

func newServer(name string, r Report) confine.Server {
	if r.Hung {
		r.Ready = 0
	}
	return confine.Server{Name: name, Ready: r.Ready}
}

// plan returns the servers that take fatal requests, and the number of all workers.
func (c *confiner) plan(v *view) (servers []confine.Server, total int) {
	if v.releaseRank(nil) == 0 {
		servers = append(servers, newServer(c.self, Report{Ready: c.ledger.able(), Hung: c.ledger.hung()}))
	}
	servers = append(servers, c.listServers(v)...)
	total = c.tracker.Plan(servers)
	return slices.DeleteFunc(servers, func(s confine.Server) bool { return s.Share == 0 }), total
}

// placeConfined sends a fatal request to one of the planned servers, where it waits for one of the planned workers.
func (p *Picker) placeConfined(v *view) (*workerState, *peerApp, error) {
	share, peer, err := p.confiner.chooseServer(v)
	if share == 0 {
		return nil, peer, err
	}
	if p.mustQueue(v, nil) {
		return nil, nil, ErrFull
	}
	w, err := p.confiner.findWorker(v, share)
	return w, nil, err
}

// chooseServer returns how many workers here a fatal request may use or, if that is none, the peer that gets it.
func (c *confiner) chooseServer(v *view) (int, *peerApp, error) {
	info, a := &v.info, v.info.attempt
	v.look.Why, v.key.targets = WhyConfined, targetSet{confined: info.class.Key, isFatal: true}
	v.gated, v.suspects = c.set.hasWorkerGates(), false
	if info.class.SparesCanary && !info.LocalOnly {
		v.meant = StableSide
	}
	servers, total := c.plan(v)
	if len(servers) == 0 && v.meant != AnySide {
		v.meant = AnySide
		servers, total = c.plan(v)
	}
	if c.tracker.IsPaused(info.Subject, total, info.Now) {
		return 0, nil, ErrConfined
	}
	v.isApart = total > 1
	chosen, share, sum := "", 0, 0
	for _, s := range servers {
		if s.Name == c.self {
			share = s.Share
		}
		sum += s.Share
		if below(v.next(), sum) < s.Share {
			chosen = s.Name
		}
	}
	waitsHere := share > 0 &&
		a != nil &&
		a.isInLine() &&
		a.queue.key.targets == v.key.targets
	switch {
	case info.LocalOnly && len(c.tracker.ListSlots(1)) == 0, !info.LocalOnly && chosen == "":
		v.key = queueKey{}
		return 0, nil, ErrNoTarget
	case info.LocalOnly, waitsHere, chosen == c.self:
		// A peer that hears other servers may send the request to a server without a share.
		return max(share, 1), nil, nil
	}
	v.gated = false
	return 0, c.peers.findPeer(chosen), nil
}

// findWorker takes the first worker that has room, so that few requests reserve few workers.
func (c *confiner) findWorker(v *view, share int) (*workerState, error) {
	info := &v.info
	for _, slot := range slices.Backward(c.tracker.ListSlots(share)) {
		if v.isApart {
			c.tracker.Reserve(slot, info.Now)
		}
		for _, w := range c.ledger.order {
			if w.slot() != slot || w.hung || slices.Contains(info.Tried, w.ID) {
				continue
			}
			w.reserved = w.reserved || v.isApart
			if v.isFull(w) || v.isAtLimit(w) {
				continue
			}
			if v.isApart && info.attempt != nil && c.tracker.HasBystanders(w.ID, info.Now.Sub(info.attempt.ArrivedAt), info.Now) {
				return nil, ErrFull
			}
			return w, nil
		}
	}
	return nil, ErrFull
}

// isFull reports whether a worker has all the work that it may have.
func (v *view) isFull(w *workerState) bool {
	return (v.set.MaxConnections > 0 && w.load() >= v.set.MaxConnections) ||
		(v.gated && w.isGateClosed(v.set, v.info.Now))
}

// isKeptForLight reports whether a heavy request leaves a worker to light ones. It leaves the last worker here that has no heavy request,
// for as long as it will take itself.
func (v *view) isKeptForLight(w *workerState, l *ledger) bool {
	if v.info.Now.Sub(v.info.attempt.ArrivedAt) >= v.info.class.Cost {
		return false
	}
	return l.heavy > 0 && !slices.ContainsFunc(l.order, func(other *workerState) bool {
		return other != w && other.heavy == 0 && !other.avoided()
	})
}

// isAtLimit reports whether a worker has all the confined requests that it bears.
func (v *view) isAtLimit(w *workerState) bool {
	return v.info.class.Harm != "" && !v.tracker.HasRoom(v.info.Subject, w.ID, v.info.Now)
}
