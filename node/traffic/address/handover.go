package address

import (
	"math"
	"time"
)

const (
	// yieldDelay is how long an owner waits after its penalty rises. A move resets client connections; a short fault does not.
	yieldDelay = 2 * time.Second
	// minOfferDuration is how long better servers must keep offering to take over: servers notice a change at different times.
	minOfferDuration = renewInterval + 3*tick
	// warmUp is how long a new node process has to find its peers before it yields an address or offers to take one over.
	warmUp = 3 * time.Second
)

// Reach describes the apps that a server cannot serve. The zero value means that it can serve all of them.
type Reach struct {
	// Unserved counts the public apps that have no ready worker here or on a reachable peer.
	Unserved int
	// Impaired counts the internal apps without a ready worker, and the apps whose workers all fail their checks.
	Impaired int
	// WithoutDatabase counts the public apps whose project has a database without a ready worker.
	WithoutDatabase int
	// Names lists some of these apps for the status output.
	Names []string
	// ServesNone is true if there are public apps, and each lacks a worker or a database that it may need.
	ServesNone bool
	// IsUseless is true if that holds even without the databases that belong to no project.
	IsUseless bool
	// IsMinority is true while the server has no contact with a majority.
	IsMinority bool
	// MayHaveOldPrimary is true if the majority may have promoted another database primary.
	MayHaveOldPrimary bool
	// IsDrained is true during the server's maintenance.
	IsDrained bool
	// HasLostLink is true if visitors do not reach the server.
	HasLostLink bool
}

// penalty packs a Reach for the wire: ServesNone in bit 15, IsMinority in 14, Unserved and
// WithoutDatabase in 8-13, Impaired in 1-7, MayHaveOldPrimary or IsDrained in 0. Lower is better.
type penalty uint16

// MinorityPenalty is above the penalty of every server that serves and has contact with a majority.
const MinorityPenalty = 1 << 14

const (
	servesNonePenalty = 1 << 15
	lostLinkPenalty   = 0xff << 8
	maxUnserved       = 62 // one more, with the bits above it, would be a lost link
)

func (r Reach) toPenalty() penalty {
	packed := penalty(min(r.Unserved+r.WithoutDatabase, maxUnserved)<<8 | min(r.Impaired, math.MaxInt8)<<1)
	if r.MayHaveOldPrimary || r.IsDrained {
		packed++
	}
	if r.IsMinority {
		packed |= MinorityPenalty
	}
	if r.ServesNone {
		packed |= servesNonePenalty
	}
	if r.HasLostLink {
		packed |= lostLinkPenalty
	}
	return packed
}

// Penalty orders servers by their reach. Lower is better.
func (r Reach) Penalty() uint16 { return uint16(r.toPenalty()) }

// handover tracks whether the owner of a floating address should yield it to a server with a lower penalty.
type handover struct {
	own                   penalty
	worsenedAt            time.Time // when own last rose
	offered               penalty   // penalty in the latest better offer
	firstOffer, lastOffer time.Time // of an unbroken series of better offers
}

func (h *handover) setOwnPenalty(own penalty, now time.Time) {
	if own > h.own {
		h.worsenedAt = now
	}
	h.own = own
}

func (h *handover) recordOffer(offered penalty, now time.Time) {
	if offered >= h.own {
		return
	}
	if now.Sub(h.lastOffer) >= messageTTL {
		h.firstOffer = now
	}
	h.offered, h.lastOffer = offered, now
}

func (h *handover) shouldYield(now time.Time) bool {
	if h.own == MinorityPenalty { // it serves every app, and a stall of the peer network must reset no connection
		return false
	}
	return h.offered < h.own && now.Sub(h.lastOffer) < messageTTL && h.lastOffer.Sub(h.firstOffer) >= minOfferDuration &&
		now.Sub(h.worsenedAt) >= yieldDelay
}
