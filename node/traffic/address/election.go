package address

import (
	"cmp"
	"maps"
	"time"
)

const (
	tick          = 50 * time.Millisecond  // between election steps, and thus between probes
	renewInterval = 250 * time.Millisecond // each renewal also sends a heartbeat
	addrLifetime  = 2 * time.Second        // the kernel removes an address that is not renewed in time
	// upgradeLifetime bridges the gap between the old and the new node process during an upgrade.
	upgradeLifetime = 10 * time.Second
	// heartbeatTimeout is how long a standby waits before starting an election. Shorter network faults cause no failover.
	heartbeatTimeout = addrLifetime + 200*time.Millisecond
	// messageTTL is how long a bid, claim or reply stays valid. It tolerates one lost heartbeat.
	messageTTL = 2*renewInterval + 2*tick
	// foreignInterval is the probe interval while a machine outside the cluster has the address.
	foreignInterval = time.Second
)

// Numbers of probes (ARP or NDP requests for the address) that must go unanswered before a server advances to its next role.
const (
	bidProbes   = 3
	firstProbes = 10 // for a new address: servers learn of it at different times, and a non-cluster host may reply slowly
	extraProbes = 6  // added while another bidder is preferred
	claimProbes = 3
)

// maxBidders limits the table of bidders. Further bidders take part with their claims only.
const maxBidders = 256

// role is a server's state in an election. Candidates send bids, which spread the addresses over the servers. Claimants send claims, which
// keep two servers from taking the same address.
type role int

const (
	standby role = iota
	candidate
	claimant
	owner
)

type sighting struct {
	from mac // sender of the last message of some kind
	at   time.Time
}

func (s sighting) isWithin(d time.Duration, now time.Time) bool {
	return !s.at.IsZero() && now.Sub(s.at) < d
}

type bidder struct {
	at      time.Time
	penalty penalty // grows with the apps that the bidder cannot serve
}

// election is this server's state machine for electing the owner of one floating address. An owner is leaving when it shuts down, degraded
// while it has a penalty, yielding once a better server has offered to take over, and isolated just after a network outage.
type election struct {
	self          mac
	role          role
	probes        int       // sent in this role
	waitUntil     time.Time // a standby does not bid before this time
	heartbeat     sighting  // the last one from another server
	leaving       sighting  // from an owner that wants a successor
	reply         sighting  // from any other machine that has the address
	claim         sighting
	bidders       map[mac]bidder
	ownerPenalty  penalty   // the owner's, if reported since the last step
	penaltyToBeat penalty   // a yielding owner's penalty; its successor needs a lower one
	ownership     ownership // valid only in the owner role
}

type stepInput struct {
	now       time.Time
	renewDue  bool // also means that present was just refreshed
	present   bool // the kernel has the address, and a node process has added it
	carrier   bool // the interface's link is up
	isolated  bool // until recently the interface received almost nothing
	eligible  bool // this server may take an address
	leaving   bool // this server is shutting down
	preferred bool // chosen by spreadAddresses
	warmedUp  bool // this process has had time to find its peers
	penalty   penalty
}

// actions are the result of a step. The kernel is changed before packets are sent.
type actions struct {
	renew        bool
	removeReason string // non-empty if the address must be removed
	send         []messageKind
}

// handleMessage applies a received message. It returns false if the bidder table is full.
func (e *election) handleMessage(m message, now time.Time) bool {
	if e.role == owner {
		e.handleAsOwner(m, now)
		return true
	}
	seen := sighting{m.from, now}
	switch m.kind {
	case kindOwner, kindIsolated:
		*e = election{self: e.self, heartbeat: seen, reply: seen, waitUntil: now.Add(heartbeatTimeout)}
	case kindLeaving, kindYielding, kindReleased:
		if e.heartbeat.from != m.from && e.heartbeat.isWithin(messageTTL, now) {
			break // the sender already has a successor
		}
		e.heartbeat, e.waitUntil, e.ownerPenalty, e.penaltyToBeat = seen, now, m.penalty, m.penalty
		if m.kind != kindReleased {
			e.leaving, e.reply = seen, seen
		}
	case kindDegraded:
		e.ownerPenalty = m.penalty
	case kindOffer:
		if b, ok := e.bidders[m.from]; ok {
			e.bidders[m.from] = bidder{b.at, m.penalty}
		}
	case kindReply:
		e.handleReply(seen)
	case kindClaim:
		e.claim = seen
		if e.role == claimant && m.from.less(e.self) {
			e.setRole(candidate)
		}
	case kindBid:
		if e.bidders == nil {
			e.bidders = make(map[mac]bidder)
		}
		if len(e.bidders) >= maxBidders {
			return false
		}
		e.bidders[m.from] = bidder{now, e.bidders[m.from].penalty}
	}
	return true
}

func (e *election) handleReply(seen sighting) {
	if e.leaving.isWithin(messageTTL, seen.at) {
		return // ignore the MAC: a leaving owner with two interfaces in the network replies on both
	}
	e.reply = seen
	if e.role == standby {
		return
	}
	e.setRole(standby)
	e.waitUntil = seen.at.Add(foreignInterval)
	if e.hadRecentOwner(seen.at) { // the last owner's kernel is about to remove the address
		e.waitUntil = seen.at.Add(tick / 2)
	}
}

// hadRecentOwner reports whether the kernel of the last owner may still have the address.
func (e *election) hadRecentOwner(now time.Time) bool {
	return e.heartbeat.isWithin(upgradeLifetime+heartbeatTimeout, now)
}

func (e *election) setRole(r role) { e.role, e.probes = r, 0 }

// resetProbes discards the probes sent so far, because their replies may have been lost.
func (e *election) resetProbes() {
	if e.role != owner {
		e.setRole(standby)
	}
}

func (e *election) step(in stepInput) actions {
	maps.DeleteFunc(e.bidders, func(_ mac, b bidder) bool { return in.now.Sub(b.at) >= messageTTL })
	var offer []messageKind
	// An offer tells a degraded owner that this server has a lower penalty and could take over.
	if in.warmedUp && in.penalty < e.ownerPenalty {
		offer = []messageKind{kindOffer}
	}
	e.ownerPenalty = 0
	noBetterThanOwner := e.penaltyToBeat > 0 && in.penalty >= e.penaltyToBeat && e.leaving.isWithin(heartbeatTimeout, in.now)
	switch {
	case e.role == owner:
		return e.stepAsOwner(in)
	case in.renewDue && in.present && in.carrier: // left by the previous node process
		return e.takeOwnership(in)
	case !in.eligible ||
		!in.carrier ||
		in.leaving ||
		noBetterThanOwner:
		e.setRole(standby)
		return actions{}
	case in.now.Before(e.waitUntil):
		e.setRole(standby)
		return actions{send: offer}
	case e.role == standby:
		e.setRole(candidate)
	case e.role == candidate && e.probes >= e.bidsNeeded(in) && !e.claim.isWithin(messageTTL, in.now):
		e.setRole(claimant)
	case e.role == claimant && e.probes >= claimProbes:
		return e.takeOwnership(in)
	}
	e.probes++
	if e.role == claimant {
		return actions{send: append([]messageKind{kindClaim}, offer...)}
	}
	if in.penalty > 0 { // a bid without an offer implies a penalty of zero
		offer = []messageKind{kindOffer}
	}
	return actions{send: append([]messageKind{kindBid}, offer...)}
}

func (e *election) bidsNeeded(in stepInput) int {
	n := firstProbes
	if e.hadRecentOwner(in.now) {
		n = bidProbes
	}
	if !in.preferred {
		n += extraProbes
	}
	return n
}

// spreadAddresses reports for each election whether this server should win it. A vacant address goes to the bidder with the lowest penalty,
// then the fewest addresses, then the lowest MAC. Servers that received the same bids reach the same result.
func spreadAddresses(all []*election, own penalty, now time.Time) []bool {
	count := make(map[mac]int)
	var vacant []int
	for i, e := range all {
		switch {
		case e.role == owner || e.role == claimant:
			count[e.self]++
		case e.claim.isWithin(messageTTL, now):
			count[e.claim.from]++
		case e.role == standby:
			count[e.reply.from]++
		default:
			vacant = append(vacant, i)
		}
	}
	preferred := make([]bool, len(all))
	for _, i := range vacant {
		best, lowest := all[i].self, own
		for other, b := range all[i].bidders {
			order := cmp.Or(cmp.Compare(b.penalty, lowest), cmp.Compare(count[other], count[best]))
			if order < 0 || (order == 0 && other.less(best)) {
				best, lowest = other, b.penalty
			}
		}
		count[best]++
		preferred[i] = best == all[i].self
	}
	return preferred
}
