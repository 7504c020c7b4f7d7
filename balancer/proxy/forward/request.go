package forward

import (
	"errors"
	"slices"
	"sync"
	"time"

	"meshnode/balancer/proxy/handshake"
)

// AnswerLimit is how long a peer may take to answer a dial or a request.
const AnswerLimit = 250 * time.Millisecond

// Errors of a request. With ErrRefused and ErrCrowd the peer is healthy.
var (
	ErrRefused = errors.New("the peer refused the connection")
	ErrCrowd   = errors.New("too many connections are on their way to the peer")
	errSilent  = errors.New("the peer does not answer")
	errBroken  = errors.New("the stream broke before an answer")
)

// Peeker looks at what a client has sent, and leaves it in the socket.
type Peeker interface {
	// FirstWords copies the client's first bytes to buf and returns them, if they are safe to send twice.
	FirstWords(buf []byte) []byte
	// HasRequest reports whether the client has sent all that a server needs to respond.
	HasRequest() bool
}

// Client is a connection that a peer is asked to take.
type Client interface {
	Peeker
	Preamble() handshake.Preamble
	// Slow is called when the peer takes longer than usual. unasked means that the request still waits for a stream.
	Slow(unasked bool)
	// Heard is called with the peer's first answer. bare means that no bytes of the client went with the request.
	Heard(bare bool, took time.Duration)
	// Answers reports whether the peer has answered other requests since it was chosen.
	Answers() bool
	// Ended is called once, with the stream on which the peer accepted the connection, or with an error.
	Ended(to Stream, err error)
}

type requestState uint8

const (
	waiting requestState = iota // for a stream, or for the permission to dial
	dialing
	asked
	overdue // asked, and Client.Slow was called
	queued  // the connection waits for a worker of the peer
	ended
)

// Request asks a peer to take a connection.
type Request struct {
	pool   *Pool
	peer   string
	limit  time.Time // of until
	slow   time.Duration
	client Client

	mu        sync.Mutex // guards all below
	state     requestState
	until     time.Time
	heard     bool // the peer has answered, perhaps after the request ended
	unwatched bool // the timer is not set
	stream    Stream
	sent      time.Time
	timer     *time.Timer
}

// Request prepares a request. A peer counts as slow after the given duration.
func (p *Pool) Request(peer string, d Deadline, slow time.Duration, c Client) *Request {
	return &Request{pool: p, peer: peer, until: d.Until, limit: d.Limit, slow: slow, client: c}
}

// OverIdle sends the request on an idle stream and does not block; false means that no stream is idle.
func (q *Request) OverIdle() bool {
	for s := q.pool.take(q.peer); s != nil; s = q.pool.take(q.peer) {
		if s.ask(q) {
			return true
		}
	}
	return false
}

// OverNew sends the request on a new stream, or on a stream that becomes free meanwhile. It blocks.
func (q *Request) OverNew() {
	for q.enter(waiting, nil) {
		free, until, err := q.pool.wait(q.peer, Deadline{q.Until(), q.limit}, q)
		q.mu.Lock()
		q.until = until
		q.mu.Unlock()
		var s Stream = free
		if free == nil && err == nil {
			q.enter(dialing, nil)
			s, err = q.pool.open(q.peer)
		}
		if err != nil {
			q.end(nil, err)
		} else if s.ask(q) {
			return
		}
	}
}

// Until returns how long the client waits. It moves by the time that the request has waited for a stream in a burst.
func (q *Request) Until() time.Time {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.until
}

// enter changes the state; false means that the request has ended.
func (q *Request) enter(state requestState, on Stream) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.state == ended {
		return false
	}
	if q.timer == nil {
		q.timer = time.AfterFunc(q.slow, q.checkTime)
	} else if q.state >= overdue || q.unwatched { // the stream broke, and the request begins again; or its wait is over
		q.timer.Reset(q.slow)
	}
	q.state, q.stream, q.sent, q.unwatched = state, on, time.Now(), false
	return true
}

func (q *Request) hasRequest() bool { return q.client.HasRequest() }

func (q *Request) peerFailed() {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.unwatched {
		q.unwatched = false
		q.timer.Reset(0)
	}
}

// checkTime applies the time limit of the current state.
func (q *Request) checkTime() {
	q.mu.Lock()
	// Under the lock, so that peerFailed cannot come in between.
	unreachable := q.state == waiting && slices.Contains(q.pool.Unreachable(), q.peer)
	state, stream, left := q.state, q.stream, time.Until(q.until)
	var slow, expired bool
	switch {
	case state == waiting && !unreachable: // the peer knows nothing of the request yet; thousands may wait so, and need no timer
		q.unwatched = true
	case state == waiting || state == dialing:
		slow = true
		q.timer.Reset(AnswerLimit)
	case state == asked:
		slow, q.state = true, overdue
		q.timer.Reset(time.Until(q.sent.Add(AnswerLimit)))
	case state == overdue && left > 0 && q.client.Answers(): // the peer is only short of CPU; asking again would cost it more
		q.timer.Reset(AnswerLimit)
	default:
		expired = state == overdue || state == queued && left <= 0
	}
	q.mu.Unlock()
	if slow {
		q.client.Slow(state == waiting)
	} else if expired && stream.cancel(q) {
		q.end(nil, errSilent)
	}
}

// answered notes an answer of the peer. A queued connection may wait as long as its client does.
func (q *Request) answered(answer byte, bare bool) {
	q.mu.Lock()
	first, sent := !q.heard, q.sent
	if q.heard = true; answer == handshake.Queued && q.state < queued {
		q.state = queued
		q.timer.Reset(time.Until(q.until))
	}
	q.mu.Unlock()
	if first {
		q.client.Heard(bare, time.Since(sent))
	}
}

// end gives the client the result; false means that the request had ended before.
func (q *Request) end(to Stream, err error) bool {
	q.mu.Lock()
	was := q.state
	q.state = ended
	q.timer.Stop()
	q.mu.Unlock()
	if was == queued && err != nil {
		err = ErrRefused // the peer is healthy; its worker is stuck or gone
	}
	if was != ended {
		q.client.Ended(to, err)
	}
	return was != ended
}
