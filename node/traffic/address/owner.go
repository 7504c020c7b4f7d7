package address

import "time"

// handoverOverlap is how long a leaving owner keeps the address alongside its successor, so that pending responses can be sent.
const handoverOverlap = 500 * time.Millisecond

// ownership is the election state of the server that holds a floating address.
type ownership struct {
	renewedAt     time.Time
	lastSent      messageKind // kind of the last heartbeat
	announceAt    time.Time   // when the next announcement is due
	announcements int         // sent since restartAnnouncing
	lost          bool        // another owner has precedence
	replacedAt    time.Time   // when a leaving owner first heard from its successor
	conflictSince time.Time   // when another machine began to reply for the address too
	handover      handover    // decides when to yield to a server with a lower penalty (fewer unserved apps)
}

func (o *ownership) wantsSuccessor() bool {
	return o.lastSent == kindLeaving || o.lastSent == kindYielding
}

// announcementGap returns the delay after the n-th announcement (gratuitous ARP or neighbour advertisement). Announcements never stop,
// because a switch forgets a silent port sooner than a router forgets an ARP entry.
func announcementGap(n int) time.Duration {
	const ms = time.Millisecond
	gaps := [...]time.Duration{100 * ms, 400 * ms, 500 * ms, 4 * time.Second, 30 * time.Second}
	return gaps[min(n, len(gaps)-1)]
}

func (o *ownership) restartAnnouncing() { o.announceAt, o.announcements = time.Time{}, 0 }

func (e *election) takeOwnership(in stepInput) actions {
	*e = election{self: e.self, role: owner, ownership: ownership{renewedAt: in.now}}
	in.renewDue = true
	return e.stepAsOwner(in)
}

func (e *election) releaseOwnership(reason string, now time.Time) actions {
	*e = election{self: e.self, heartbeat: e.heartbeat, reply: e.heartbeat, waitUntil: now.Add(tick)}
	return actions{removeReason: reason, send: []messageKind{kindReleased}}
}

func (e *election) handleAsOwner(m message, now time.Time) {
	o := &e.ownership
	switch m.kind {
	case kindOwner, kindIsolated:
		e.heartbeat = sighting{m.from, now}
		switch {
		case o.wantsSuccessor():
			if o.replacedAt.IsZero() {
				o.replacedAt = now
			}
		// Of two owners, a recently isolated one loses. Otherwise the lower MAC wins.
		case m.kind == o.lastSent && m.from.less(e.self), m.kind == kindOwner && o.lastSent == kindIsolated:
			o.lost = true
		default:
			o.restartAnnouncing()
		}
	case kindOffer:
		o.handover.recordOffer(m.penalty, now)
	case kindReleased: // clients may have cached the sender's MAC
		o.restartAnnouncing()
	case kindReply:
		e.reply = sighting{m.from, now}
		if o.conflictSince.IsZero() {
			o.conflictSince = now
		}
	}
}

func (e *election) stepAsOwner(in stepInput) actions {
	o := &e.ownership
	o.handover.setOwnPenalty(in.penalty, in.now)
	expired := in.now.Sub(o.renewedAt) >= addrLifetime
	switch {
	case o.lost:
		return e.releaseOwnership("another server has it too", in.now)
	case !o.replacedAt.IsZero() && in.now.Sub(o.replacedAt) >= handoverOverlap:
		return e.releaseOwnership("another server has taken over", in.now)
	case !o.replacedAt.IsZero():
		return actions{}
	case expired && !in.carrier:
		return e.releaseOwnership("the interface has no carrier", in.now)
	case expired && !in.present:
		return e.releaseOwnership("it expired while this process did not run", in.now)
	case !in.carrier:
		o.restartAnnouncing()
		return actions{}
	}
	if !o.conflictSince.IsZero() && !e.reply.isWithin(messageTTL, in.now) { // clients may still send to the other machine
		o.conflictSince = time.Time{}
		o.restartAnnouncing()
	}
	var a actions
	if in.renewDue {
		if !in.present || (o.lastSent == kindIsolated && !in.isolated) {
			o.restartAnnouncing()
		}
		o.renewedAt, o.lastSent = in.now, o.heartbeatKind(in)
		a = actions{renew: true, send: []messageKind{o.lastSent}}
		if in.penalty > 0 && !o.wantsSuccessor() {
			a.send = append(a.send, kindDegraded)
		}
	}
	if !in.leaving && !o.wantsSuccessor() && !in.now.Before(o.announceAt) {
		o.announceAt = in.now.Add(announcementGap(o.announcements))
		o.announcements++
		a.send = append(a.send, kindReply)
	}
	return a
}

func (o *ownership) heartbeatKind(in stepInput) messageKind {
	switch {
	case in.leaving:
		return kindLeaving
	case in.warmedUp && o.handover.shouldYield(in.now):
		return kindYielding
	case in.isolated:
		return kindIsolated
	}
	return kindOwner
}

// rxMonitor watches an interface's received-packet counter to detect an outage that leaves the carrier up.
type rxMonitor struct {
	counts        [6]uint64 // one per renewal, oldest first; spans less time than electing a second owner takes
	isolatedUntil time.Time
}

// maxIdlePackets is how many packets of its own (STP, LLDP) a switch may send within the window of rxMonitor.
const maxIdlePackets = 4

func (r *rxMonitor) addSample(packets uint64, now time.Time) {
	if packets-r.counts[0] <= maxIdlePackets {
		r.isolatedUntil = now.Add(time.Second) // long enough for two owners to detect each other after the outage
	}
	r.counts = [6]uint64(append(r.counts[1:], packets))
}
