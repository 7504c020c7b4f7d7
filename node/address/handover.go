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
	// Names lists some of these apps for the status output.
	Names []string
	// Minority is true if most servers are unreachable and may have promoted another database primary.
	Minority bool
	// IsDrained is true during the server's maintenance.
	IsDrained bool
}

// penalty packs a Reach for the wire, so it must not change: Unserved in bits 8-15, Impaired in 1-7, Minority or IsDrained in 0.
// Lower is better.
type penalty uint16

func (r Reach) toPenalty() penalty {
	packed := penalty(min(r.Unserved, math.MaxUint8)<<8 | min(r.Impaired, math.MaxInt8)<<1)
	if r.Minority || r.IsDrained {
		packed++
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
	return h.offered < h.own && now.Sub(h.lastOffer) < messageTTL && h.lastOffer.Sub(h.firstOffer) >= minOfferDuration &&
		now.Sub(h.worsenedAt) >= yieldDelay
}
