package web

import (
	"net/netip"
	"slices"
	"time"

	"meshnode/balancer/relay"
	"meshnode/balancer/web/http1"
	"meshnode/balancer/web/http2"
)

const (
	sessionIdleTimeout = 30 * time.Second
	// maxReplaySize is how many bytes of a call are kept so that it can be retried on another worker if refused.
	maxReplaySize = 64 << 10
)

type http2State struct {
	shared  http2.LoopState
	workers map[target]*sessionPool
}

// sessionPool holds the connections to one gRPC worker. Servers limit memory, resets and metadata by connection, and end the
// whole connection beyond a limit. So a connection carries the calls of one client at a time, as it does without a proxy.
type sessionPool struct {
	byClient map[netip.AddrPort][]*workerSession
	idle     []*workerSession // available to any client; most recently used last
	limits   http2.PeerLimits // most recently advertised by the worker
}

// workerSession is an HTTP/2 connection to a gRPC worker.
type workerSession struct {
	shard  *shard
	target target
	pool   *sessionPool
	client netip.AddrPort
	idle   bool // listed in pool.idle
	dialed WorkerConn
	sock   *relay.Socket
	conn   *http2.Conn
}

// hasGRPCWorkers reports whether the request reaches its worker over HTTP/2, which a gRPC app speaks only on its main port (0).
func (x *exchange) hasGRPCWorkers() bool { return x.site.Protocol == GRPC && x.info.port == 0 }

func (s *shard) sessionFor(t target, x *exchange) *workerSession {
	pool := s.http2.workers[t]
	if pool == nil {
		return nil
	}
	for _, w := range pool.byClient[x.info.client] {
		if w.canTakeCall(x) {
			return w
		}
	}
	for _, w := range slices.Backward(pool.idle) {
		if w.canTakeCall(x) {
			w.unassignClient()
			w.assignClient(x.info.client)
			return w
		}
	}
	return nil
}

// canTakeCall also shuts down a connection that was moved to another worker because the original one was not accepting.
func (w *workerSession) canTakeCall(x *exchange) bool {
	if w.dialed.Moved != nil && w.dialed.Moved() {
		w.conn.Shutdown()
	}
	return w.conn.CanTakeRequest(x.rawReq[:x.bodyStart])
}

func (w *workerSession) assignClient(client netip.AddrPort) {
	w.client, w.pool.byClient[client] = client, append(w.pool.byClient[client], w)
}

func (w *workerSession) unassignClient() {
	sessions := w.pool.byClient
	if sessions[w.client] = removeSession(sessions[w.client], w); len(sessions[w.client]) == 0 {
		delete(sessions, w.client)
	}
}

func (w *workerSession) removeFromIdle() {
	if w.idle {
		w.idle, w.pool.idle = false, removeSession(w.pool.idle, w)
	}
}

func removeSession(sessions []*workerSession, w *workerSession) []*workerSession {
	return slices.DeleteFunc(sessions, func(other *workerSession) bool { return other == w })
}

func (s *shard) dialSession(t target, x *exchange) (err error) {
	w, client := &workerSession{shard: s, target: t}, x.info.client
	if !x.site.ProxyProtocol { // report loopback, or the worker would attribute all calls to the first client
		client = netip.AddrPortFrom(netip.AddrFrom4([4]byte{127, 0, 0, 1}), client.Port())
	}
	if w.dialed, err = s.engine.opts.Dialer.DialWorker(Endpoint{t.app, t.ID, t.port, x.info.local}, client, true); err != nil {
		return err
	}
	if w.sock, err = s.loop.Attach(w.dialed.Side, "", w); err != nil {
		return err
	}
	_ = w.sock.Write(w.dialed.Header) // any error recurs when the preface is written
	if w.pool = s.http2.workers[t]; w.pool == nil {
		w.pool = &sessionPool{byClient: make(map[netip.AddrPort][]*workerSession)}
		s.http2.workers[t] = w.pool
	}
	w.conn = http2.NewClient(&s.http2.shared, w.sock, &w.pool.limits)
	w.assignClient(x.info.client)
	x.sendOn(w.openStream())
	return nil
}

func (w *workerSession) openStream() *upstream {
	up := &upstream{shard: w.shard, target: w.target, noReuse: true}
	w.removeFromIdle()
	stream := w.conn.Open(up)
	accepted := func() bool { return !stream.Refused() && (w.dialed.Accepted == nil || w.dialed.Accepted()) }
	up.sock, up.dialed = stream, WorkerConn{Accepted: accepted, Crashed: w.dialed.Crashed}
	return up
}

// Ready implements relay.Handler.
func (w *workerSession) Ready() bool {
	more, ended := w.shard.readFrames(w.sock, w.conn)
	if !w.idle && w.conn.Idle() {
		w.markIdle()
	}
	if ended || w.conn.Err() != nil || w.conn.Done() {
		w.sock.Close(false)
		return false
	}
	return more
}

// markIdle makes the connection available to other clients. It shuts down instead if the connection has reset streams (servers count them),
// if a PROXY header ties it to one client, or if the pool is full.
func (w *workerSession) markIdle() {
	if w.conn.HasCancelled() || w.dialed.Header != nil || len(w.pool.idle) >= maxIdlePerTarget {
		w.conn.Shutdown()
		return
	}
	w.idle, w.pool.idle = true, append(w.pool.idle, w)
}

// Gone implements relay.Handler. It removes the closed connection from its pool.
func (w *workerSession) Gone(relay.Cause) {
	w.removeFromIdle()
	if w.unassignClient(); len(w.pool.byClient) == 0 {
		delete(w.shard.http2.workers, w.target)
	}
	w.conn.Close()
}

// forEachSession calls f for every connection to a gRPC worker. f must not close it.
func (h *http2State) forEachSession(f func(*workerSession)) {
	for _, pool := range h.workers {
		for _, sessions := range pool.byClient {
			for _, w := range sessions {
				f(w)
			}
		}
	}
}

func isGRPCRequest(r *http1.Request) bool {
	return http2.IsGRPC(string(getHeader(&r.Message, "content-type")))
}

// badGateway returns a 502 error, with a hint if the app's protocol setting looks wrong, the usual cause with gRPC.
func (x *exchange) badGateway(up *upstream, reason string) *http1.StatusError {
	if stream, ok := up.sock.(*http2.Stream); ok && stream.WrongProtocol() {
		reason = "the worker does not speak HTTP/2 without TLS; an app with HTTP/1.1 needs protocol: http"
	} else if x.req.isGRPC && !x.hasGRPCWorkers() {
		reason += "; a gRPC app needs protocol: grpc"
	}
	return &http1.StatusError{Status: 502, Reason: reason}
}
