package forward

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"slices"
	"time"
)

// The reasons for these figures are in ../DESIGN.md, under "Bursts".
const (
	initialDials = 8                     // concurrent dials to one peer at first
	maxDials     = 32                    // half of the handshakes that a peer allows one host
	slowDial     = 4                     // a dial that takes so many times the fastest one halves the limit
	fastDial     = 10 * time.Millisecond // a shorter dial is never slow
	dialDrift    = 1.01                  // each dial raises the fastest time by this factor, so that an old record fades
	burstGap     = 5 * time.Millisecond  // in a burst, streams become free within this time of each other,
	burstPart    = 4                     // or within this part of the last dial's time
	freedPerDial = 8                     // in a burst, so many reused streams earn one dial
	requestDelay = 2 * time.Millisecond  // a client's first bytes usually come within this time after its handshake
	recheckLimit = time.Second           // the longest time between two checks for a request that comes later
	stallLimit   = time.Second           // without a new or a free stream for so long, the queue does not move
)

// BurstLimit is how long a burst may take. A queue that has not been empty for so long is overload.
const BurstLimit = 15 * time.Second

// Deadline says how long a client waits. Waiting for a stream in a burst moves Until, at most to Limit.
type Deadline struct{ Until, Limit time.Time }

// dialLimit adapts the number of concurrent dials to one peer.
type dialLimit struct {
	dialing, limit int
	fastest, last  time.Duration
	credit         int           // streams that became free and have not paid for a dial yet
	unreachable    bool          // the last dial failed, and no stream has become free since
	failed         chan struct{} // closed when it becomes unreachable; may be nil
	lastFreed      time.Time
	lastOpened     time.Time
	queuedSince    time.Time   // when the last waiter came that found no other
	recheck        *time.Timer // runs while waiters wait for the end of a burst
}

func (d *dialLimit) streamFreed() {
	d.lastFreed, d.unreachable = time.Now(), false
	d.credit = min(d.credit+1, freedPerDial*maxDials)
}

// dialEnded adapts the limit. A dial within fast is never slow.
func (d *dialLimit) dialEnded(took, fast time.Duration, ok bool) {
	d.dialing--
	if !ok && !d.unreachable && d.failed != nil {
		close(d.failed)
		d.failed = nil
	}
	d.last, d.unreachable = took, !ok
	if ok {
		d.lastOpened = time.Now()
		d.fastest = min(took, cmp.Or(time.Duration(dialDrift*float64(d.fastest)), took))
	}
	if ok && took <= max(fast, slowDial*d.fastest) {
		d.limit = min(d.limit+1, maxDials)
	} else {
		d.limit = max(d.limit/2, 1)
	}
}

// nextFailure returns a channel that is closed the next time that the peer becomes unreachable.
func (d *dialLimit) nextFailure() <-chan struct{} {
	if d.failed == nil {
		d.failed = make(chan struct{})
	}
	return d.failed
}

// lastMoved returns when the queue last moved, or began.
func (d *dialLimit) lastMoved() time.Time {
	return slices.MaxFunc([]time.Time{d.lastOpened, d.lastFreed, d.queuedSince}, time.Time.Compare)
}

// waiter is a client that waits for a stream.
type waiter interface {
	hasRequest() bool
	// peerFailed is called when the peer has become unreachable.
	peerFailed()
}

// wait returns a free stream. If it returns neither a stream nor an error, the caller must call dial. It also returns the
// client's new deadline: the time in which the queue moved does not count against it.
func (p *Pool) wait(node string, d Deadline, w waiter) (*stream, time.Time, error) {
	turn, begun := make(chan *stream, 1), time.Now()
	requested := w.hasRequest()
	p.mu.Lock()
	defer p.mu.Unlock()
	to := p.ensurePeer(node)
	if to.waiters.isEmpty() {
		to.queuedSince = begun
	}
	limit := slices.MinFunc([]time.Time{d.Limit, to.queuedSince.Add(BurstLimit)}, time.Time.Compare)
	movedDeadline := func(now time.Time) time.Time { return d.Until.Add(max(0, min(now.Sub(begun), limit.Sub(d.Until)))) }
	to.waiters.add(turn, requested)
	p.serveWaiters(to)
	var recheck <-chan time.Time
	if !requested && len(turn) == 0 {
		recheck = time.After(requestDelay)
	}
	for due, closing, failed := d.Until, false, to.nextFailure(); ; {
		p.mu.Unlock()
		select {
		case <-recheck:
			if !p.promote(to, turn, w) {
				recheck = time.After(min(3*time.Since(begun), recheckLimit)) // thousands of half-open clients must cost few checks
			}
			p.mu.Lock()
			continue
		case <-failed:
			p.mu.Lock()
			failed = to.nextFailure() // first, so that none is missed
			p.mu.Unlock()
			w.peerFailed()
			p.mu.Lock()
			continue
		case s := <-turn:
			p.mu.Lock()
			return s, movedDeadline(time.Now()), nil
		case <-time.After(time.Until(due)):
		case <-p.opts.Closing:
			closing = true
		}
		p.mu.Lock()
		due = slices.MinFunc([]time.Time{to.lastMoved().Add(stallLimit), limit}, time.Time.Compare)
		if time.Now().Before(due) && !closing {
			continue
		}
		if to.waiters.remove(turn) {
			return nil, movedDeadline(to.lastMoved()), ErrCongested
		}
		return <-turn, movedDeadline(time.Now()), nil // its turn came at the same moment
	}
}

// promote moves a waiter among those with a request. It reports false if its client has sent none yet.
func (p *Pool) promote(to *peer, turn chan *stream, w waiter) bool {
	if !w.hasRequest() {
		return false
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if to.waiters.remove(turn) {
		to.waiters.add(turn, true)
		p.serveWaiters(to)
	}
	return true
}

// serveWaiters hands out idle streams and permissions to dial. The lock is held.
func (p *Pool) serveWaiters(to *peer) {
	for !to.waiters.isEmpty() {
		switch burst := max(burstGap, to.last/burstPart) - time.Since(to.lastFreed); {
		case to.waiters.canTakeStream(len(to.idle)):
			turn := to.waiters.popForStream(len(to.idle))
			turn <- to.takeIdle()
			continue
		case to.dialing >= to.limit:
			return
		case burst <= 0:
			to.dialing++
		case to.credit >= freedPerDial:
			to.credit -= freedPerDial
			to.dialing++
		default:
			p.recheckAfter(to, burst)
			return
		}
		to.waiters.popNext() <- nil
	}
}

func (p *Pool) recheckAfter(to *peer, d time.Duration) {
	if to.recheck == nil {
		to.recheck = time.AfterFunc(d, func() {
			p.mu.Lock()
			defer p.mu.Unlock()
			to.recheck = nil
			p.serveWaiters(to)
		})
	}
}

// dial uses the permission that wait gave.
func (p *Pool) dial(node string) (c net.Conn, err error) {
	begun := time.Now()
	ctx, cancel := context.WithTimeout(context.Background(), ResponseTimeout+p.findTravelTime(node))
	defer cancel()
	if c, err = p.opts.Dial(ctx, node); err != nil {
		err = fmt.Errorf("dial %s: %w", node, err)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	to := p.peers[node]
	fast := fastDial
	if to.waiters.hasOnlySilent() { // their handshakes must not queue for the CPU ahead of requests
		fast = 0
	}
	to.dialEnded(time.Since(begun), fast, err == nil)
	p.serveWaiters(to)
	p.prunePeer(to)
	return c, err
}

// Unreachable lists the peers whose last dial failed.
func (p *Pool) Unreachable() (nodes []string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, to := range p.peers {
		if to.unreachable {
			nodes = append(nodes, to.name)
		}
	}
	return nodes
}
