package web

import (
	"encoding/base64"
	"encoding/json"
	"net/netip"
	"time"

	"golang.org/x/sys/unix"

	"meshnode/balancer"
	"meshnode/balancer/relay"
	"meshnode/balancer/web/http1"
)

// This file passes requests from a process that an upgrade has replaced (the predecessor) to the current one (the successor).

// successorTimeout is how long a request waits for the successor to open its socket. The keeper gives up a successor after as long.
const successorTimeout = time.Minute

// DialFunc opens a connection to the successor's engine, for one request. It may block.
type DialFunc func() (relay.Side, error)

// visitor is what the successor must know of a client's connection. Versions exchange it, so fields are only ever added.
type visitor struct {
	Client      netip.AddrPort `json:"client"`
	Local       netip.AddrPort `json:"local"`
	App         string         `json:"app,omitempty"`
	Secure      bool           `json:"secure,omitempty"`
	ServerName  string         `json:"server_name,omitempty"`
	ClientCerts [][]byte       `json:"client_certs,omitempty"`
	IsHTTP2     bool           `json:"http2,omitempty"`
}

// HandOver passes all requests that have no target yet to the successor, and closes each connection after its next response.
func (e *Engine) HandOver(dial DialFunc) {
	e.successor.Store(&dial)
	e.draining.Store(true)

	for _, s := range e.shards {
		s.loop.Run(func() { s.forEachClient((*client).dispatchQueued) })
	}
}

func (c *client) dispatchQueued() {
	if c.exch != nil && c.exch.queued {
		c.exch.dispatch()
		c.wake()
	}
}

func (e *Engine) isHandedOver() bool { return e.successor.Load() != nil }

// routeToSuccessor gives a request a site without rules, files or limits, because this process's own may be outdated. As gRPC, its
// trailers and headers with underscores pass, and it may be idle.
func (c *client) routeToSuccessor(r *http1.Request, rt *routeResult) {
	rt.site = &Site{Policy: Policy{Protocol: GRPC, ProxyProtocol: true}}
	if c.conn.Peer == "" {
		rt.isUnchecked = true
		return
	}

	rt.readPeerHeaders(r)
	rt.site.App = string(getHeader(&r.Message, headerSite))
	rt.site.Cookie = getHeader(&r.Message, headerCookie) != nil
	rt.sources.noFiles = getHeader(&r.Message, headerNoFiles) != nil
}

// appendVisitor adds the header by which the successor treats a request as if it had accepted the client itself.
func (x *exchange) appendVisitor(b []byte) []byte {
	in := x.client.conn
	text, _ := json.Marshal(visitor{ //nolint:errchkjson // addresses always have a text
		Client: in.Client, Local: x.info.local, App: in.App,
		Secure: in.Secure, ServerName: in.ServerName, ClientCerts: in.ClientCerts,
		IsHTTP2: x.client.speaksHTTP2(),
	})

	b = append(b, headerVisitor+": "...)
	b = base64.StdEncoding.AppendEncode(b, text)
	return append(b, '\r', '\n')
}

// isPredecessor reports whether the connection comes from an earlier process of this server.
func (c *client) isPredecessor() bool {
	return c.conn.Peer != "" && c.conn.Peer == c.shard.engine.opts.Node
}

// adoptVisitor turns a predecessor's connection into that of the client which the request names, if it names one.
func (c *client) adoptVisitor(r *http1.Request) *http1.StatusError {
	header := getHeader(&r.Message, headerVisitor)
	if header == nil {
		return nil
	}

	var v visitor
	text, err := base64.StdEncoding.AppendDecode(nil, header)
	if err != nil || json.Unmarshal(text, &v) != nil {
		return &http1.StatusError{Status: 502, Reason: "the node's previous process has sent an invalid " + headerVisitor}
	}

	c.conn = &Incoming{
		Side: c.conn.Side, OnClose: c.conn.OnClose,
		Client: v.Client, Local: v.Local, App: v.App,
		Secure: v.Secure, ServerName: v.ServerName, ClientCerts: v.ClientCerts,
		isHTTP2: v.IsHTTP2,
	}
	r.Close = true
	return nil
}

// passToSuccessor takes the place of a pick.
func (x *exchange) passToSuccessor() {
	x.releaseClaim(balancer.DoneInfo{Now: time.Now(), Refused: true}) // leaves the queue
	x.claim, x.isPassed = balancer.PickResult{}, true
	x.page.end()

	c, gen, e := x.client, x.gen, x.client.shard.engine
	isStarted := e.tryGo(func() {
		side, err := e.awaitSuccessor()
		isOpen := c.shard.loop.Run(func() { x.sendToSuccessor(gen, side, err) })
		if !isOpen && err == nil {
			unix.Close(side.FD)
		}
	})
	if !isStarted {
		x.fail(refuseNoneFree())
	}
}

// awaitSuccessor dials until the successor has started. A process that is stopping tries only once.
func (e *Engine) awaitSuccessor() (relay.Side, error) {
	dial, deadline := *e.successor.Load(), time.Now().Add(successorTimeout)
	for {
		side, err := dial()
		if err == nil || e.closeIdle.Load() || time.Now().After(deadline) {
			return side, err
		}

		select {
		case <-time.After(redialInterval):
		case <-e.done:
			return side, err
		}
	}
}

// sendToSuccessor handles the result of awaitSuccessor on the event loop.
func (x *exchange) sendToSuccessor(gen int, side relay.Side, err error) {
	if x.gen != gen { // the client has left
		if err == nil {
			unix.Close(side.FD)
		}
		return
	}

	c := x.client
	if err == nil {
		successor := balancer.Target{Kind: balancer.KindPeer, ID: c.shard.engine.opts.Node}
		err = x.sendOnNewConn(target{app: x.site.App, Target: successor}, WorkerConn{Side: side, OneRequest: true})
	}
	if err != nil {
		c.shard.engine.log.Debug("the node's current process cannot be reached", "err", err)
		x.fail(refuseNoneFree())
	}
	c.wake()
}
