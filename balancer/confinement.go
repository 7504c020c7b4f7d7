package balancer

import (
	"cmp"
	"errors"
	"slices"

	"meshnode/balancer/confine"
)

// ErrConfined is returned for a request that harms others, when the workers that it may use have no room.
var ErrConfined = errors.New("requests like this one harm others, and their workers have no room")

// classifyRequest adds what the tracker knows to info, and gives a new attempt its priority.
func (p *Picker) classifyRequest(info *PickInfo) {
	if p.tracker.Check(info.Now) {
		p.updateReserved()
	}
	info.Subject.IsStable = p.set.Trial.Nodes != "" && (info.Side == StableSide || info.LocalOnly && !p.set.Trial.Here)
	info.class = p.tracker.Classify(info.Subject)
	a, meter := info.attempt, p.queues.findMeter(info.Now)
	if a != nil && !a.isCounted && !a.Forwarded {
		a.isCounted = true
		p.tracker.NoteArrival(info.Subject, info.Now)
	}
	if a != nil && !a.isMetered && meter != nil {
		a.isMetered, a.priority = true, meter.AddRequest(info.Client, info.class.Route, info.class.Cost, info.Now)
	}
	if a != nil && info.class.Harm == confine.Slows { // they keep their order, or those of a peak would wait behind all later ones
		a.priority = 0
	}
}

func (w *workerState) slot() string { return cmp.Or(w.Name, w.ID) }

func (p *Picker) updateReserved() {
	for _, w := range p.ledger.order {
		w.reserved = p.tracker.IsReserved(w.slot(), w.ID)
	}
}

func (p *Picker) hasReserved() bool {
	return slices.ContainsFunc(p.ledger.order, func(w *workerState) bool { return w.reserved })
}

func newServer(name string, r Report) confine.Server {
	if r.Hung {
		r.Ready = 0
	}
	return confine.Server{Name: name, Ready: r.Ready}
}

// planConfinement returns the servers that take fatal requests, and the number of all workers.
func (p *Picker) planConfinement(v *view) (servers []confine.Server, total int) {
	if v.releaseRank(nil) == 0 {
		servers = append(servers, newServer(p.self, Report{Ready: p.ledger.able(), Hung: p.ledger.hung()}))
	}
	servers = append(servers, p.listConfineServers(v)...)
	total = p.tracker.Plan(servers)
	return slices.DeleteFunc(servers, func(s confine.Server) bool { return s.Share == 0 }), total
}

// placeConfined sends a fatal request to one of the planned servers, where it waits for one of the planned workers.
func (p *Picker) placeConfined(v *view) (*workerState, *peerApp, error) {
	info, a := &v.info, v.info.attempt
	v.look.Why, v.key.targets = WhyConfined, targetSet{confined: info.class.Key, isFatal: true}
	v.gated, v.suspects = p.set.hasWorkerGates(), false
	if info.class.SparesCanary && !info.LocalOnly {
		v.meant = StableSide
	}
	servers, total := p.planConfinement(v)
	if len(servers) == 0 && v.meant != AnySide {
		v.meant = AnySide
		servers, total = p.planConfinement(v)
	}
	if p.tracker.IsPaused(info.Subject, total, info.Now) {
		return nil, nil, ErrConfined
	}
	v.isApart = total > 1
	chosen, share, sum := "", 0, 0
	for _, s := range servers {
		if s.Name == p.self {
			share = s.Share
		}
		sum += s.Share
		if below(v.next(), sum) < s.Share {
			chosen = s.Name
		}
	}
	waitsHere := share > 0 && a != nil && a.isInLine() && a.queue.key.targets == v.key.targets
	switch {
	case info.LocalOnly && len(p.tracker.ListSlots(1)) == 0, !info.LocalOnly && chosen == "":
		v.key = queueKey{}
		return nil, nil, ErrNoTarget
	case info.LocalOnly, waitsHere, chosen == p.self:
		// A peer that hears other servers may send the request to a server without a share.
		w, err := p.findConfinedWorker(v, max(share, 1))
		return w, nil, err
	}
	v.gated = false
	return nil, p.peers.findPeer(chosen), nil
}

// findConfinedWorker takes the first worker that has room, so that few requests reserve few workers.
func (p *Picker) findConfinedWorker(v *view, share int) (*workerState, error) {
	info := &v.info
	if p.mustQueue(v, nil) {
		return nil, ErrFull
	}
	for _, slot := range slices.Backward(p.tracker.ListSlots(share)) {
		if v.isApart {
			p.tracker.Reserve(slot, info.Now)
		}
		for _, w := range p.ledger.order {
			if w.slot() != slot || w.hung || slices.Contains(info.Tried, w.ID) {
				continue
			}
			w.reserved = w.reserved || v.isApart
			if v.isFull(w) || v.isAtLimit(w) {
				continue
			}
			if v.isApart && info.attempt != nil && p.tracker.HasBystanders(w.ID, info.Now.Sub(info.attempt.ArrivedAt), info.Now) {
				return nil, ErrFull
			}
			return w, nil
		}
	}
	return nil, ErrFull
}

// isFull reports whether a worker has all the work that it may have.
func (v *view) isFull(w *workerState) bool {
	return v.set.MaxConnections > 0 && w.load() >= v.set.MaxConnections || v.gated && w.isGateClosed(v.set, v.info.Now)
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
