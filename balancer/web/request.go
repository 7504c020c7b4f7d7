package web

import (
	"bytes"
	"net/netip"
	"slices"

	"meshnode/balancer/relay/nonblock"
	"meshnode/balancer/web/cache"
	"meshnode/balancer/web/http1"
)

// requestInfo holds the properties of a request that are still needed after its parsed headers have been overwritten.
type requestInfo struct {
	client     netip.AddrPort
	minor      byte // HTTP/1.x minor version
	isHEAD     bool
	closeAfter bool      // close the client connection after the response
	isSafe     bool      // GET, HEAD or OPTIONS
	isStream   bool      // it will probably get a WebSocket or an event stream
	subscribes bool      // it asks for events, and will reconnect
	readOnly   bool      // GET, HEAD or OPTIONS without a body
	queue      queueInfo // flow control state from a forwarding peer
	upgrade    []byte    // protocols offered in the Upgrade header, or nil
	bodyHeld   bool      // the forwarding peer sends the body once a worker is found
	trailers   bool      // the client accepts trailers
	encoding   acceptedEncoding
	replays    int            // retries after a target may already have read the request
	sticky     stickiness     // sticky and canary cookies
	session    appSession     // Engine.IO or MCP
	local      netip.AddrPort // address the client connected to; only for the PROXY protocol
	port       int            // worker port; 0 for the main port
	rules      *Rules         // nil if there are none or the forwarding peer applied them
	usesStore  bool
	hashedKey  []byte  // see storeLookup
	sources    sources // whether static files, workers or both may serve the request
}

type acceptedEncoding struct {
	gzip     bool
	weakTags bool            // If-None-Match has a weak ETag, as compressed responses do
	withheld cache.Encodings // the client accepts them, but the worker is not told
}

func (x *exchange) initFromRequest(r *http1.Request, rt *routeResult) {
	c, fromPeer := x.client, x.client.conn.Peer != ""
	x.info = requestInfo{client: rt.client, minor: r.Minor, isHEAD: isHead(r), closeAfter: r.Close, isSafe: r.IsSafe(),
		upgrade:  bytes.Clone(r.Upgrade),
		bodyHeld: fromPeer && getHeader(&r.Message, headerBodyHeld) != nil, port: rt.port, rules: c.rulesFor(rt.site), sources: rt.sources}
	x.info.usesStore = rt.usesStore
	if fromPeer {
		x.info.queue = parseQueueInfo(getHeader(&r.Message, headerQueue))
		x.info.queue.extraHold = parseHold(getHeader(&r.Message, headerHold))
		x.rec.label.set(r, getHeader(&r.Message, "x-request-id"))
	} else {
		x.rec.label.set(r, rt.id)
	}
	grpc := x.hasGRPCWorkers()
	x.info.trailers = r.AcceptsTrailers ||
		(grpc && (fromPeer || c.speaksHTTP2())) // not every gRPC client sends TE
	if rt.site.Cookie {
		x.info.sticky = c.stickinessOf(r, rt)
	}
	if rt.site.ProxyProtocol {
		x.info.local = c.clientDialedAddr(r)
	}
	if holder := rt.site.derived.canary; holder != nil && !fromPeer {
		if canary := holder.Load(); canary != nil {
			x.info.sticky.canary = canary.newVisit(c.shard, r, rt)
		}
	}
	if !fromPeer {
		mayCompress := rt.site.Compress || rt.file != Absent || rt.hashedKey != nil
		x.info.encoding.gzip = mayCompress && r.Minor > 0 && acceptsGzip(r)
		x.info.encoding.weakTags = x.info.encoding.gzip && bytes.Contains(getHeader(&r.Message, "if-none-match"), []byte(`W/"`))
		if x.rec.start = c.shard.now(); rt.site.Log != nil {
			x.rec.line = rt.startLogLine(x.rec.line[:0], r)
		}
	}
	if rt.site.CompressesPages &&
		x.info.encoding.gzip &&
		rt.hashedKey == nil &&
		rt.file == Absent {
		x.info.encoding.withheld = parseEncodings(getHeader(&r.Message, "accept-encoding"))
		r.Headers = slices.DeleteFunc(r.Headers, func(f http1.Header) bool { return http1.Is(f.Name, "accept-encoding") })
	}
	x.subject.SetHost(r.Host)
	if !rt.isUnchecked {
		x.info.session.unwrapRequest(r, fromPeer)
	}
	x.info.subscribes = subscribes(r)
	x.info.isStream = x.opensStream(r)
	r.KeepUnderscores = grpc || fromPeer // the site's request_headers may have added names with underscores
	x.req.reset(&r.Message, r.Body, true)
	x.info.readOnly = x.req.done && x.info.isSafe
	if r.Body == http1.Chunked && !fromPeer {
		x.req.skipTrailers(isForgedTrailer)
	}
	x.req.lastRead, x.req.isGRPC = c.shard.now(), x.info.trailers && isGRPCRequest(r)
}

// reparseRequest returns the request as a worker gets it, or nil. It is valid until the next request is read.
func (x *exchange) reparseRequest() *http1.Request {
	r := &x.client.shard.req
	if x.rawReq == nil || r.ParseWithLimit(x.rawReq[:x.bodyStart], http1.MaxInternal) != nil {
		return nil
	}
	r.Minor = x.info.minor
	return r
}

func (c *client) clientDialedAddr(r *http1.Request) netip.AddrPort {
	switch {
	case c.conn.Peer != "":
		local, _ := netip.ParseAddrPort(string(getHeader(&r.Message, headerLocal)))
		return local
	case c.conn.Local.IsValid():
		return c.conn.Local
	}
	return nonblock.LocalAddr(c.conn.Side.FD)
}
