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
	workers map[target][]*workerSession
}

// workerSession is an HTTP/2 connection to a gRPC worker. It carries the calls of many clients.
type workerSession struct {
	s    *shard
	t    target
	way  Way
	sock *relay.Socket
	conn *http2.Conn
}

// sessionTo returns an open connection to a worker that has room for a call, or nil.
func (s *shard) sessionTo(t target) *workerSession {
	for _, w := range s.http2.workers[t] {
		if w.way.Moved != nil && w.way.Moved() {
			w.conn.Shutdown()
		}
		if w.conn.CanOpen() {
			return w
		}
	}
	return nil
}

// dialSession opens another connection to a worker, and sends a request on it.
func (s *shard) dialSession(t target, x *exchange) (err error) {
	w := &workerSession{s: s, t: t}
	// The worker must not take the first client's address for that of all calls.
	local := netip.AddrPortFrom(netip.AddrFrom4([4]byte{127, 0, 0, 1}), x.about.client.Port())
	if w.way, err = s.e.o.Ways.Worker(At{t.app, t.ID, t.port}, local, true); err != nil {
		return err
	}
	if w.sock, err = s.loop.Attach(w.way.Side, "", w); err != nil {
		return err
	}
	var sibling *http2.Conn
	if others := s.http2.workers[t]; len(others) > 0 {
		sibling = others[0].conn
	}
	w.conn = http2.NewClient(&s.http2.shared, w.sock, sibling)
	s.http2.workers[t] = append(s.http2.workers[t], w)
	x.give(w.open())
	return nil
}

// open returns a new stream as a connection for one request.
func (w *workerSession) open() *upstream {
	up := &upstream{s: w.s, t: w.t, ends: true}
	stream := w.conn.Open(up)
	taken := func() bool { return !stream.Refused() && (w.way.Taken == nil || w.way.Taken()) }
	up.sock, up.way = stream, Way{Taken: taken, Crashed: w.way.Crashed}
	return up
}

// Ready implements relay.Handler.
func (w *workerSession) Ready() bool {
	more, ended := w.s.pump(w.sock, w.conn)
	if ended || w.conn.Err() != nil || w.conn.Done() {
		w.sock.Close(false)
		return false
	}
	return more
}

// Gone implements relay.Handler.
func (w *workerSession) Gone(relay.Cause) {
	all := w.s.http2.workers
	if all[w.t] = slices.DeleteFunc(all[w.t], func(o *workerSession) bool { return o == w }); len(all[w.t]) == 0 {
		delete(all, w.t)
	}
	w.conn.Close()
}

// eachWorker calls f for every connection to a gRPC worker. f must not close it.
func (h *http2State) eachWorker(f func(*workerSession)) {
	for _, all := range h.workers {
		for _, w := range all {
			f(w)
		}
	}
}

func isCall(r *http1.Request) bool {
	return r.Rest && http2.IsGRPC(string(field(&r.Head, "content-type")))
}

// noAnswer explains a missing answer. The usual cause with gRPC is an app that names the wrong protocol.
func noAnswer(x *exchange, up *upstream, why string) *http1.Refusal {
	if stream, ok := up.sock.(*http2.Stream); ok && stream.WrongProtocol() {
		why = "the worker does not speak HTTP/2 without TLS; an app with HTTP/1.1 needs protocol: http"
	} else if x.request.grpc && x.site.Workers != GRPC {
		why += "; a gRPC app needs protocol: grpc"
	}
	return &http1.Refusal{Status: 502, Why: why}
}
