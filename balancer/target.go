package balancer

import (
	"errors"
	"net/netip"
	"time"

	"meshnode/balancer/confine"
)

// Kind says what a Target is.
type Kind uint8

// The kinds of targets.
const (
	KindWorker Kind = iota + 1 // KindWorker is a process on this node.
	KindPeer                   // KindPeer is another node, which serves the connection with a worker of its own.
)

// Target is what a connection may be sent to. ID is a worker's ID, or a peer's node name.
type Target struct {
	Kind Kind
	ID   string
}

// PickInfo describes the connection to be placed.
type PickInfo struct {
	Now       time.Time  // Now is the moment of the decision, on the caller's monotonic clock.
	Rand      uint64     // Rand is entropy for this one decision.
	Client    netip.Addr // Client is the client's address, for PolicyHash; it may be unknown.
	LocalOnly bool       // LocalOnly is set for a forwarded connection: it is never forwarded again.
	Tried     []string   // Tried holds IDs of targets that have refused this connection; they are not chosen.
	// Belongs tells whether the client belongs to a target, a worker by its Name: that one is chosen while it can be. nil = to nobody.
	Belongs func(Target) bool
	// ByAddress places this client by PolicyHash, whatever the policy of the app.
	ByAddress bool
	// Patient tells that such a client can wait for a peer that is not heard at this moment: ErrBusy then.
	Patient bool
	// Early tells that this node has begun a moment ago and may not have heard of all peers yet.
	Early bool
	// Side is the release that the client is to stay with while one is a canary. With AnySide it is drawn.
	Side Side
	// Request is set for an HTTP request, whose answer is reported with PickResult.RecordResponse.
	Request bool
	// IsStream tells that the request will probably open a WebSocket or an event stream.
	IsStream bool
	// Repeatable tells that the request can be given to another target if this one fails it.
	Repeatable bool
	// Ungated has a forwarded request go to a worker however busy it is: the peer would not wait and ask again.
	Ungated bool
	// Subject describes the request, so that its cost and harm are tracked. It may be nil.
	Subject *confine.Request

	class   confine.Class
	attempt *Attempt // nil for a client that cannot wait
}

// PickResult is a claimed target. The holder calls Taken when the target took the connection over, and Done exactly once when
// the connection is over or the target did not take it; further calls of either do nothing.
type PickResult struct {
	Target Target
	// Gated tells a peer that it may return the request if its workers are busy.
	Gated bool
	// WantsReceipt asks the target for a receipt, which is passed to RecordReceipt. Call that at once if the target cannot give one.
	WantsReceipt bool
	// HideFailure tells that the target is a suspect, and that another one is to get the request if this one fails it.
	HideFailure bool
	// IsConfined tells that the request runs apart from the others, so the client must not become tied to its worker.
	IsConfined bool

	picker *Picker
	claim  *claim
}

// Taken notes that the target took the connection over.
func (r PickResult) Taken() {
	if r.claim != nil {
		r.picker.taken(r.claim)
	}
}

// Ended notes that the target has sent all it will: it serves the connection no more, and the claim counts neither as load nor against a limit from
// here on. It is still to be given back with Done.
func (r PickResult) Ended(now time.Time) {
	if r.claim != nil {
		r.picker.ended(r.claim, now)
	}
}

// Answers tells that the target is a peer which has answered others since it was claimed, or since the last call.
func (r PickResult) Answers() bool {
	if r.claim == nil || r.claim.peer == nil {
		return false
	}
	r.picker.mu.Lock()
	defer r.picker.mu.Unlock()
	before := r.claim.answers
	r.claim.answers = r.picker.links.answersOf(r.Target.ID)
	return r.claim.answers != before
}

// Done gives the claim back.
func (r PickResult) Done(d DoneInfo) {
	if r.claim != nil {
		r.picker.release(r.claim, d)
	}
}

// DoneInfo says how a claim ended.
type DoneInfo struct {
	Now      time.Time // Now is the moment of the end, on the same clock as PickInfo.Now.
	Refused  bool      // Refused means that the target never took the connection; its time says nothing about service.
	Failed   bool      // Failed means that the target could not be reached at all: a peer is ejected at once.
	Busy     bool      // Busy means that a peer has returned a request because its workers had no room.
	IsUnsent bool      // IsUnsent, beside Refused, means that the peer was never asked, so nothing is learned about it.
}

// Worker is a local worker that may be chosen. Window is the number of connections that may be offered to it and not yet
// taken (count, 0 = no bound); an offer to a Node worker cannot be revoked, so the window bounds what waits behind a blocked event loop.
type Worker struct {
	ID      string
	Name    string // Name is the same for the process that takes its place; empty = ID.
	Window  int
	Release uint64
	// LastResort workers fail a check. They are chosen only where nobody else can be, here or on a peer.
	LastResort bool
}

// Report is what a peer says about one app.
type Report struct {
	Ready       int           // Ready is the number of workers that serve the app; those that accept nothing do not, unless that are all (count).
	Hung        bool          // Hung: all of them accept nothing at this moment.
	Coming      bool          // Coming: none serves, and one is being started or replaced.
	IsUpgrading bool          // IsUpgrading: its workers run on, and serve again when the next process of its node has started.
	Outstanding int           // Outstanding is the number of short connections claimed there (count).
	Long        int           // Long is the number of long-lived connections there (count).
	Service     time.Duration // Service is the smoothed time a short connection takes there; 0 = not known.
	Streams     StreamReport
}

// ErrNoTarget is returned when no worker and no peer can serve the app at this moment.
var ErrNoTarget = errors.New("no worker is ready for this app, here or on any reachable peer")

// ErrBusy is returned when workers are ready but none has room for another connection.
var ErrBusy = errors.New("every worker of this app has its window full")

// ErrFull is returned when every worker has as many connections as the app's settings allow or has its gate closed,
// or when waiting for a faster one is expected to take less time than the slow one that has room.
var ErrFull = errors.New("every worker of this app has all the connections that it may have, or can serve")

// ErrQueueFull is returned when no more connections may wait.
var ErrQueueFull = errors.New("every worker of this app has all the connections that it may have, or can serve, and no more may wait")
