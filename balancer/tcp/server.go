package tcp

import (
	"cmp"
	"context"
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"meshnode/balancer"
	"meshnode/balancer/relay"
	"meshnode/balancer/shares"
	"meshnode/balancer/tcp/forward"
	"meshnode/balancer/tcp/sockdiag"
)

// Times of the data path.
const (
	dialLimit    = time.Second           // how long a local worker may take to accept
	keepAlive    = 15 * time.Second      // TCP keep-alive of relayed connections
	releaseLimit = time.Second           // how long a stopped listener may take to free its port
	acceptPause  = 50 * time.Millisecond // pause of accepting after an error such as no free descriptor
	// ingressPatience is how long a forwarded connection waits for a worker with room before the peer is refused, and queuedAfter how long
	// one that was offered waits until the peer is told so. Together they stay below forward.ResponseTimeout: a busy node says that it is
	// busy, and is not mistaken for a dead one.
	ingressPatience = 150 * time.Millisecond
	queuedAfter     = 50 * time.Millisecond
)

// Options are what a Server needs.
type Options struct {
	Balancer *balancer.Balancer
	// DialPeer opens a stream to the node with that name.
	DialPeer func(ctx context.Context, node string) (net.Conn, error)
	// PeerOf names the node that a stream came from, "" if that is not known; nil = it never is.
	PeerOf func(stream net.Conn) string
	Logger hclog.Logger
	// Keep keeps listening sockets open while no node runs; nil = nobody does.
	Keep Keep
	// Direct lets workers accept by themselves, where the kernel can choose among them.
	Direct bool
	// Coming reports whether a worker of an app is on its way here, so that a client is better off waiting; nil = it is not known.
	Coming func(app string) bool
	// Stalled reports whether a server of the app has just fallen silent, and may come back; nil = it is not known.
	Stalled func(app string) bool
	// Runs reports whether a worker of an app runs here, also one that may not be chosen now; nil = it is not known.
	Runs func(app string) bool
	// PeerPort is the port on which the streams of peers come in. 0 = workers have none of them.
	PeerPort uint16
	// Requests serves the connections on which each request is placed for itself; nil = there are none.
	Requests RequestHandler
	// Callers routes the local clients of ports that several apps listen on; nil = there are none.
	Callers CallerRouter
	// Relay carries bytes, and is the server's from now on.
	Relay *relay.Engine
	// Relays bounds the connections whose bytes cross this node (count); 0 = by the limit on descriptors.
	Relays int

	// Tests lengthen these times, so that the speed of the machine does not decide their result.
	ingressPatience time.Duration // 0 = the constant
	minRetryDelay   time.Duration // until a waiting connection looks for a target without being woken

	headersAwaited int // tests lower this limit; 0 = the constant
}

// Server is the data path of one node.
type Server struct {
	Listeners *ListenerSet
	Workers   *WorkerRegistry

	o   Options
	log hclog.Logger
	localWorkers
	limits
	transport  transport
	wg         sync.WaitGroup
	closing    chan struct{}
	stats      counters
	limitedLog logLimiter

	mu      sync.Mutex        // guards all below
	headers map[net.Conn]bool // clients whose PROXY protocol header is awaited
	closed  bool
}

// localWorkers is what the data path has to do with the node's own workers.
type localWorkers struct {
	tracker  *sockdiag.Tracker
	backlogs *backlogWatcher
	direct   atomic.Bool // workers may accept by themselves
}

// limits is what bounds connections.
type limits struct {
	gates   gates
	relays  chan struct{} // one token for each relay
	awaited chan struct{} // one token for each connection whose header is awaited

	relayShares, headerShares shares.Table // which clients hold these tokens
	relayEvictedAt            atomic.Pointer[time.Time]

	shortages shortages
}

// New returns a Server with no listeners. Where the kernel cannot tell when a socket has ended (see package sockdiag), a connection
// that was handed off counts as over once the worker took it, and the log says so once.
func New(o Options) *Server {
	if o.PeerOf == nil {
		o.PeerOf = func(net.Conn) string { return "" }
	}
	s := &Server{o: o, log: o.Logger.Named("proxy"), closing: make(chan struct{}), headers: make(map[net.Conn]bool)}
	s.Listeners = &ListenerSet{server: s, listeners: make(map[listenerID]*listener)}
	s.Workers = &WorkerRegistry{onRemove: s.forgetWorker, workers: make(map[string]Worker)}
	if o.Relays == 0 {
		o.Relays = RelayLimit()
	}
	s.relays = make(chan struct{}, o.Relays)
	s.stats.spared.Store(hedgesMost * hedgeShare)
	s.shortages.init()
	s.awaited = make(chan struct{}, cmp.Or(o.headersAwaited, headersAwaited))
	s.headerShares.StaleAfter = staleHeaderAge
	s.backlogs = newBacklogWatcher(s)
	s.transport.engine = o.Relay
	s.transport.peers = forward.New(forward.Options{Relay: o.Relay, Dial: o.DialPeer,
		PeerOf: o.PeerOf, Place: s.placeIncoming, Start: s.start, Closing: s.closing, Logger: s.log, TravelTime: o.Balancer.TravelTime,
		ServeRequests: func(stream net.Conn) {
			if o.Requests == nil {
				stream.Close()
				return
			}
			o.Requests.ServePeer(stream)
		}})
	t, err := sockdiag.NewTracker(s.log)
	if err != nil {
		s.log.Warn("cannot see when handed-off connections end; balancing counts only connections not yet taken", "err", err)
	}
	s.tracker = t
	s.direct.Store(o.Direct)
	return s
}

func (s *Server) forgetWorker(id string) {
	s.Listeners.dropSockets(id)
	s.backlogs.forget(id)
	s.tracker.DropOwner(id)
}

// ErrClosed is returned after Close.
var ErrClosed = errors.New("the data path is closed")

// start runs f in a goroutine that Close waits for; false means that the server is closed, and f does not run.
func (s *Server) start(f func()) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return false
	}
	s.wg.Go(f)
	return true
}

func (s *Server) isClosing() bool {
	select {
	case <-s.closing:
		return true
	default:
		return false
	}
}

// LetGo ends accepting at once, for a successor of this process that has the same sockets: nothing is taken from their backlogs any more.
// Open connections go on.
func (s *Server) LetGo() {
	s.transport.peers.Drain()
	s.backlogs.leave()
	s.Listeners.HandOver(func(string) bool { return true })
}

// drainLook is how often a draining server looks whether all is done.
const drainLook = 20 * time.Millisecond

// Drained blocks until no connection is open, those that peers serve for us included, or the context ends (then it returns the
// context's error). Call it after StopAccepting.
func (s *Server) Drained(ctx context.Context) error {
	t := time.NewTicker(drainLook)
	defer t.Stop()
	for s.Stats().Open > 0 {
		select {
		case <-t.C:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}

// Crossing is the number of connections whose bytes cross this node now, and of those whose first bytes are awaited (count).
func (s *Server) Crossing() int { return len(s.relays) + len(s.awaited) }

// Close stops accepting, cuts every connection whose bytes cross this node, and waits until their claims are given back. Sockets that were
// handed off go on, uncounted. An offer that its worker has not answered ends with the worker: end the workers first.
func (s *Server) Close() error {
	s.Listeners.close()
	s.mu.Lock()
	if s.closed {
		s.mu.Unlock()
		return nil
	}
	s.closed = true
	close(s.closing)
	for c := range s.headers {
		c.Close()
	}
	s.mu.Unlock()
	s.transport.peers.Close()
	s.transport.waiting.close()
	_ = s.transport.engine.Close()
	s.wg.Wait()
	s.tracker.Close()
	s.backlogs.close()
	s.shortages.close()
	return nil
}
