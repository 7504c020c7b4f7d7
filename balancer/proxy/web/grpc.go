package web

import (
	"net/netip"
	"slices"
	"time"

	"meshnode/balancer/proxy/relay"
	"meshnode/balancer/proxy/web/http1"
	"meshnode/balancer/proxy/web/http2"
)

const (
	workerSessionIdle = 30 * time.Second
	// maxReplay limits the beginning of a call that is kept, so that another worker can take a refused call (bytes).
	maxReplay = 64 << 10
)

// http2State is what a shard needs for HTTP/2.
type http2State struct {
	shared  http2.Shared
	workers map[target]*sessionPool
}

// sessionPool holds the connections to one gRPC worker. Servers limit memory, resets and metadata by connection, and end the
// whole connection beyond a limit. So a connection carries the calls of one client at a time, as it does without a proxy.
type sessionPool struct {
	byClient map[netip.AddrPort][]*workerSession
	idle     []*workerSession // may pass to another client; the most recently used is last
	limits   http2.PeerLimits // that the worker has named last
}

// workerSession is an HTTP/2 connection to a gRPC worker.
type workerSession struct {
	s      *shard
	t      target
	pool   *sessionPool
	client netip.AddrPort
	idle   bool // it is in the pool's list
	way    Way
	sock   *relay.Socket
	conn   *http2.Conn
}

// hasGRPCWorkers reports whether the request reaches its worker over HTTP/2. Further ports of a gRPC app speak HTTP/1.1.
func (x *exchange) hasGRPCWorkers() bool { return x.site.Workers == GRPC && x.about.port == 0 }

// sessionFor returns an open connection to a worker that has room for a call, or nil.
func (s *shard) sessionFor(t target, x *exchange) *workerSession {
	pool := s.http2.workers[t]
	if pool == nil {
		return nil
	}
	for _, w := range pool.byClient[x.about.client] {
		if w.takes(x) {
			return w
		}
	}
	for _, w := range slices.Backward(pool.idle) {
		if w.takes(x) {
			w.leaveClient()
			w.joinClient(x.about.client)
			return w
		}
	}
	return nil
}

func (w *workerSession) takes(x *exchange) bool {
	if w.way.Moved != nil && w.way.Moved() {
		w.conn.Shutdown()
	}
	return w.conn.Fits(x.head[:x.body])
}

func (w *workerSession) joinClient(client netip.AddrPort) {
	w.client, w.pool.byClient[client] = client, append(w.pool.byClient[client], w)
}

func (w *workerSession) leaveClient() {
	all := w.pool.byClient
	if all[w.client] = without(all[w.client], w); len(all[w.client]) == 0 {
		delete(all, w.client)
	}
}

func (w *workerSession) leaveIdle() {
	if w.idle {
		w.idle, w.pool.idle = false, without(w.pool.idle, w)
	}
}

func without(all []*workerSession, w *workerSession) []*workerSession {
	return slices.DeleteFunc(all, func(other *workerSession) bool { return other == w })
}

// dialSession opens another connection to a worker, and sends a request on it.
func (s *shard) dialSession(t target, x *exchange) (err error) {
	w, client := &workerSession{s: s, t: t}, x.about.client
	if !x.site.SendsProxy { // the worker must not take the first client's address for that of all calls
		client = netip.AddrPortFrom(netip.AddrFrom4([4]byte{127, 0, 0, 1}), client.Port())
	}
	if w.way, err = s.e.o.Ways.Worker(At{t.app, t.ID, t.port, x.about.local}, client, true); err != nil {
		return err
	}
	if w.sock, err = s.loop.Attach(w.way.Side, "", w); err != nil {
		return err
	}
	_ = w.sock.Write(w.way.Header) // the preface meets the same error
	if w.pool = s.http2.workers[t]; w.pool == nil {
		w.pool = &sessionPool{byClient: make(map[netip.AddrPort][]*workerSession)}
		s.http2.workers[t] = w.pool
	}
	w.conn = http2.NewClient(&s.http2.shared, w.sock, &w.pool.limits)
	w.joinClient(x.about.client)
	x.give(w.open())
	return nil
}

// open returns a new stream as a connection for one request.
func (w *workerSession) open() *upstream {
	up := &upstream{s: w.s, t: w.t, ends: true}
	w.leaveIdle()
	stream := w.conn.Open(up)
	taken := func() bool { return !stream.Refused() && (w.way.Taken == nil || w.way.Taken()) }
	up.sock, up.way = stream, Way{Taken: taken, Crashed: w.way.Crashed}
	return up
}

// Ready implements relay.Handler.
func (w *workerSession) Ready() bool {
	more, ended := w.s.pump(w.sock, w.conn)
	if !w.idle && w.conn.Idle() {
		w.rest()
	}
	if ended || w.conn.Err() != nil || w.conn.Done() {
		w.sock.Close(false)
		return false
	}
	return more
}

// rest offers a connection without calls to other clients. One that the worker may hold against its client is closed instead.
func (w *workerSession) rest() {
	if w.conn.HasCancelled() || w.way.Header != nil || len(w.pool.idle) >= idleMost {
		w.conn.Shutdown()
		return
	}
	w.idle, w.pool.idle = true, append(w.pool.idle, w)
}

// Gone implements relay.Handler.
func (w *workerSession) Gone(relay.Cause) {
	w.leaveIdle()
	if w.leaveClient(); len(w.pool.byClient) == 0 {
		delete(w.s.http2.workers, w.t)
	}
	w.conn.Close()
}

// eachWorker calls f for every connection to a gRPC worker. f must not close it.
func (h *http2State) eachWorker(f func(*workerSession)) {
	for _, pool := range h.workers {
		for _, all := range pool.byClient {
			for _, w := range all {
				f(w)
			}
		}
	}
}

func isCall(r *http1.Request) bool {
	return http2.IsGRPC(string(field(&r.Head, "content-type")))
}

// noAnswer explains a missing answer. The usual cause with gRPC is an app that names the wrong protocol.
func (x *exchange) noAnswer(up *upstream, why string) *http1.Refusal {
	if stream, ok := up.sock.(*http2.Stream); ok && stream.WrongProtocol() {
		why = "the worker does not speak HTTP/2 without TLS; an app with HTTP/1.1 needs protocol: http"
	} else if x.request.grpc && !x.hasGRPCWorkers() {
		why += "; a gRPC app needs protocol: grpc"
	}
	return &http1.Refusal{Status: 502, Why: why}
}
