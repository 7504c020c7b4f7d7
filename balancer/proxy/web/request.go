package web

import (
	"bytes"
	"net/netip"

	"meshnode/balancer/proxy/nonblock"
	"meshnode/balancer/proxy/web/http1"
)

// requestInfo are what is to be known of a request beyond its bytes.
type requestInfo struct {
	client   netip.AddrPort
	minor    byte
	headOnly bool // its head alone is asked for
	ends     bool // the client's connection ends with it
	safe     bool // it may be sent twice
	readOnly bool // it is a GET, HEAD or OPTIONS without a body
	queue    queueNote
	upgrade  []byte // the protocols that the client offers to change to; nil = none
	holds    bool   // a peer holds the body back until there is a worker
	trailers bool   // fields behind a body in chunks are taken
	encoding acceptedEncoding
	repeats  int // how often it was given to another target though the one before may have read it (count)
	sticky   stickiness
	local    netip.AddrPort // that the client has connected to, if the workers are told of it
	port     int            // of the worker; 0 = the usual one
	rules    *Rules         // nil = there are none, or the peer before this node has applied them
	sources  sources
}

// acceptedEncoding is what a request says about compressed answers.
type acceptedEncoding struct {
	gzip     bool // a compressed answer is taken
	weakTags bool // the client asks whether a compressed answer is still valid
}

// describe notes what has to be known of a request when its head is gone.
func (x *exchange) describe(r *http1.Request, m *routing) {
	c, fromPeer := x.c, x.c.arrival.Peer != ""
	x.about = requestInfo{client: m.client, minor: r.Minor, headOnly: isHead(r), ends: r.Ends, safe: r.Safe(), upgrade: bytes.Clone(r.Switch),
		holds: fromPeer && field(&r.Head, fieldWaits) != nil, port: m.port, rules: c.rules(m.site), sources: m.sources}
	if fromPeer {
		x.about.queue = parseQueueNote(field(&r.Head, fieldQueue))
		x.record.label.set(r, field(&r.Head, "x-request-id"))
	} else {
		x.record.label.set(r, m.id)
	}
	grpc := x.hasGRPCWorkers()
	x.about.trailers = r.Rest || grpc && (fromPeer || c.isStream()) // not every gRPC client sends TE
	if m.site.Cookie {
		x.about.sticky = c.stickinessOf(r, m)
	}
	if m.site.SendsProxy {
		x.about.local = c.localAddress(r)
	}
	if holder := m.site.inner.canary; holder != nil && !fromPeer {
		if canary := holder.Load(); canary != nil {
			x.about.sticky.canary = canary.startVisit(c.s, r, m)
		}
	}
	if !fromPeer {
		x.about.encoding.gzip = m.site.Compress && r.Minor > 0 && takesGzip(r)
		x.about.encoding.weakTags = x.about.encoding.gzip && bytes.Contains(field(&r.Head, "if-none-match"), []byte(`W/"`))
		if x.record.begun = c.s.now(); m.site.Log != nil {
			x.record.line = m.open(x.record.line[:0], r)
		}
	}
	r.Underscores = grpc || fromPeer // the site's own request_headers may have them
	x.request.begin(&r.Head, r.Body, true)
	x.about.readOnly = x.request.over && x.about.safe && string(r.Method) != "PUT" && string(r.Method) != "DELETE"
	if r.Body == http1.Chunked && !fromPeer {
		x.request.skipTrailers(isForgedTrailer)
	}
	x.request.moved, x.request.grpc = c.s.now(), x.about.trailers && isCall(r)
}

// localAddress is the address that the client of a request has connected to.
func (c *client) localAddress(r *http1.Request) netip.AddrPort {
	switch {
	case c.arrival.Peer != "":
		local, _ := netip.ParseAddrPort(string(field(&r.Head, fieldLocal))) // an older server names none
		return local
	case c.arrival.Local.IsValid():
		return c.arrival.Local
	}
	return nonblock.Local(c.arrival.Side.FD)
}
