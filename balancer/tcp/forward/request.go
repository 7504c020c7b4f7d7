package forward

import (
	"errors"
	"slices"
	"sync"
	"time"

	"meshnode/balancer/tcp/handshake"
)

// ResponseTimeout is how long a peer may take to respond to a dial or a request, apart from the time for the way.
const ResponseTimeout = 250 * time.Millisecond

// Errors that end a request. ErrRefused and ErrCongested do not mean that the peer is unhealthy.
var (
	ErrRefused    = errors.New("the peer refused the connection")
	ErrCongested  = errors.New("too many pending connections to the peer")
	errNoResponse = errors.New("the peer does not answer")
	errBroken     = errors.New("the stream broke before an answer")
)

// Peeker inspects a client's data without removing it from the socket.
type Peeker interface {
	// FirstWords copies the client's first bytes to buf and returns them, if they are safe to send twice.
	FirstWords(buf []byte) []byte
	// HasRequest reports whether the client has sent a complete request.
	HasRequest() bool
}

// Client is a connection that a peer is asked to take.
type Client interface {
	Peeker
	Preamble() handshake.Preamble
	// Slow is called when the peer takes longer than usual. unsent means that the request is still waiting for a stream.
	Slow(unsent bool)
	// Heard is called on the peer's first response.
	Heard()
	// Answers reports whether the peer has responded to other requests since it was picked.
	Answers() bool
	// Ended is called once, with the stream on which the peer accepted the connection, or with an error.
	Ended(s Stream, err error)
}

type requestState uint8

const (
	stateWaiting requestState = iota // for a stream, or for permission to dial
	stateDialing
	stateSent
	stateOverdue // sent, and Client.Slow was called
	stateQueued  // the connection waits for a worker of the peer
	stateEnded
)

// Request asks a peer to take a connection.
type Request struct {
	pool        *Pool
	peer        string
	maxDeadline time.Time // limit for extensions of deadline
	slowAfter   time.Duration
	timeout     time.Duration
	client      Client

	mu        sync.Mutex // guards all below
	state     requestState
	deadline  time.Time
	responded bool // possibly after the request ended
	timerOff  bool // the timer is suspended while waiting for a stream
	stream    canceller
	sentAt    time.Time
	timer     *time.Timer
}

// NewRequest prepares a request to a peer, which counts as slow after slowAfter and the time for the way.
func (p *Pool) NewRequest(peer string, d Deadline, slowAfter time.Duration, c Client) *Request {
	travel := p.findTravelTime(peer)
	return &Request{pool: p, peer: peer, deadline: d.Until, maxDeadline: d.Limit, slowAfter: slowAfter + travel,
		timeout: ResponseTimeout + travel, client: c}
}

func (p *Pool) findTravelTime(peer string) time.Duration {
	if p.opts.TravelTime == nil {
		return 0
	}
	return p.opts.TravelTime(peer)
}

// canceller is the stream that a request was sent on.
type canceller interface{ cancelRequest(*Request) bool }

// SendOnIdle sends the request on an idle stream without blocking. It returns false if no stream is idle.
func (r *Request) SendOnIdle() bool {
	for s := r.pool.takeStream(r.peer); s != nil; s = r.pool.takeStream(r.peer) {
		if s.sendRequest(r) {
			return true
		}
	}
	return false
}

// SendOnNew sends the request on a new stream, or on a stream that becomes free meanwhile. It blocks.
func (r *Request) SendOnNew() {
	for r.setStateUnlessEnded(stateWaiting, nil) {
		free, deadline, err := r.pool.wait(r.peer, Deadline{r.Deadline(), r.maxDeadline}, r)
		r.mu.Lock()
		r.deadline = deadline
		r.mu.Unlock()
		s := free
		if free == nil && err == nil {
			r.setStateUnlessEnded(stateDialing, nil)
			s, err = r.pool.openStream(r.peer)
		}
		if err != nil {
			r.deliverResult(nil, err)
		} else if s.sendRequest(r) {
			return
		}
	}
}

// Deadline returns when the client stops waiting. Time spent waiting for a stream during a burst extends it.
func (r *Request) Deadline() time.Time {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.deadline
}

func (r *Request) setStateUnlessEnded(state requestState, s canceller) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.state == stateEnded {
		return false
	}
	if r.timer == nil {
		r.timer = time.AfterFunc(r.slowAfter, r.checkTimeout)
	} else if r.state >= stateOverdue || r.timerOff { // retrying after a broken stream, or done waiting for one
		r.timer.Reset(r.slowAfter)
	}
	r.state, r.stream, r.sentAt, r.timerOff = state, s, time.Now(), false
	return true
}

func (r *Request) hasRequest() bool { return r.client.HasRequest() }

// peerFailed is called when the peer becomes unreachable. It fires the suspended timer, so that the client is notified.
func (r *Request) peerFailed() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.timerOff {
		r.timerOff = false
		r.timer.Reset(0)
	}
}

func (r *Request) checkTimeout() {
	r.mu.Lock()
	// Check under the lock to avoid a race with peerFailed.
	unreachable := r.state == stateWaiting && slices.Contains(r.pool.Unreachable(), r.peer)
	state, stream, left := r.state, r.stream, time.Until(r.deadline)
	var slow, expired bool
	switch {
	case state == stateWaiting && !unreachable: // nothing was sent yet; thousands may be waiting, so avoid their timers
		r.timerOff = true
	case state == stateWaiting || state == stateDialing:
		slow = true
		r.timer.Reset(r.timeout)
	case state == stateSent:
		slow, r.state = true, stateOverdue
		r.timer.Reset(time.Until(r.sentAt.Add(r.timeout)))
	case state == stateOverdue && left > 0 && r.client.Answers(): // the peer is only short of CPU; a retry would add load
		r.timer.Reset(r.timeout)
	default:
		expired = state == stateOverdue || (state == stateQueued && left <= 0)
	}
	r.mu.Unlock()
	if slow {
		r.client.Slow(state == stateWaiting)
	} else if expired && stream.cancelRequest(r) {
		r.deliverResult(nil, errNoResponse)
	}
}

// recordResponse records a response from the peer. A queued connection may wait until the client's deadline.
func (r *Request) recordResponse(status byte) {
	r.mu.Lock()
	first := !r.responded
	if r.responded = true; status == handshake.Queued && r.state < stateQueued {
		r.state = stateQueued
		r.timer.Reset(time.Until(r.deadline))
	}
	r.mu.Unlock()
	if first {
		r.client.Heard()
	}
}

// deliverResult ends the request and notifies the client. It returns false if the request had already ended.
func (r *Request) deliverResult(s Stream, err error) bool {
	r.mu.Lock()
	prev := r.state
	r.state = stateEnded
	r.timer.Stop()
	r.mu.Unlock()
	if prev == stateQueued && err != nil {
		err = ErrRefused // the peer is healthy; its worker is stuck or gone
	}
	if prev != stateEnded {
		r.client.Ended(s, err)
	}
	return prev != stateEnded
}
