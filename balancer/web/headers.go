package web

import (
	"bytes"
	"slices"
	"time"

	"meshnode/balancer/web/http1"
)

// Headers that pass request metadata to peers and workers. Clients cannot set the internal Meshnode-* headers.
const (
	internalPrefix   = "meshnode-"
	headerClient     = "Meshnode-Client"   // client address
	headerSite       = "Meshnode-Site"     // app name
	headerWorkerPort = "Meshnode-Port"     // set unless the app's main port is meant
	headerBodyHeld   = "Meshnode-Waits"    // the body is withheld; echoed in a 1xx response once a worker is found
	headerRefused    = "Meshnode-Refused"  // no worker on the peer has capacity
	headerError      = "Meshnode-Error"    // message of an error that the peer generated
	headerCookie     = "Meshnode-Cookie"   // the client's sticky cookie or "-"; in a response, the new cookie
	headerSession    = "Meshnode-Session"  // the worker that the envelope of a session ID has named
	headerNoFiles    = "Meshnode-No-Files" // bypass static files
	headerLocal      = "Meshnode-Local"    // address the client connected to
	headerQueue      = "Meshnode-Queue"    // time queued so far; allows a busy peer to return the request
	headerHold       = "Meshnode-Hold"     // how much longer a distant peer keeps the request before it returns it
	headerReceipt    = "Meshnode-Receipt"  // in a 1xx response: the target has started on the request
	headerCache      = "Meshnode-Cache"    // in a worker's response: the node may store it
	headerVisitor    = "Meshnode-Visitor"  // the client's connection to a predecessor, which has applied no rules
	headerFor        = "X-Forwarded-For"
	headerProto      = "X-Forwarded-Proto" // http or https
	headerHost       = "X-Forwarded-Host"
	headerID         = "X-Request-Id"
	headerCert       = "Client-Cert"
	headerRealIP     = "X-Real-Ip" // same as headerFor; common in NGINX configurations
	headerPort       = "X-Forwarded-Port"
	headerPrefix     = "X-Forwarded-Prefix" // prefix stripped from the path
)

// fixedHeaders saves an allocation for each response.
type fixedHeaders struct {
	hit, miss       http1.Header // RFC 9211
	idName, ageName []byte
}

func newFixedHeaders() fixedHeaders {
	status := []byte("Cache-Status")
	return fixedHeaders{hit: http1.Header{Name: status, Value: []byte("meshnode; hit")},
		miss: http1.Header{Name: status, Value: []byte("meshnode; fwd=miss")}, idName: []byte(headerID), ageName: []byte("Age")}
}

// appendRequestID gives a visitor the ID under which the logs have the request, unless the app has sent one.
func (c *client) appendRequestID(headers []http1.Header, id []byte) []http1.Header {
	isID := func(f http1.Header) bool { return http1.Is(f.Name, "x-request-id") }
	if len(id) == 0 || !c.isVisitor() || slices.ContainsFunc(headers, isID) {
		return headers
	}
	return append(headers, http1.Header{Name: c.shard.fixed.idName, Value: id})
}

// shouldDropHeader reports whether a request header is not forwarded: internal headers, and proxy headers sent by a client.
func (c *client) shouldDropHeader(name []byte) bool {
	return isInternalHeader(name) || (c.isVisitor() && isProxyHeader(name))
}

// isVisitor is false for a peer and for the engine itself, whose requests have their forwarding headers already.
func (c *client) isVisitor() bool { return c.conn.Peer == "" && c.conn.ownSite == nil }

func isInternalHeader(name []byte) bool {
	return len(name) > len(internalPrefix) && http1.Is(name[:len(internalPrefix)], internalPrefix)
}

// isCredential reports whether name is a credential header, which is forbidden in trailers (RFC 9110, 6.5.1) except as gRPC metadata.
func isCredential(name []byte) bool {
	return http1.Is(name, "authorization") || http1.Is(name, "set-cookie") || http1.Is(name, "cookie")
}

// isForgedTrailer reports whether a client's trailer must be dropped, because some servers merge trailers into the headers.
func isForgedTrailer(name []byte) bool {
	name = bytes.ReplaceAll(name, []byte{'_'}, []byte{'-'})
	return isCredential(name) || isInternalHeader(name) || isProxyHeader(name)
}

func isProxyHeader(name []byte) bool {
	for _, lower := range [...]string{"x-forwarded-for", "x-forwarded-proto", "x-forwarded-host", "x-forwarded-port", "forwarded",
		"x-real-ip", "x-request-id", "client-cert", "client-cert-chain"} {
		if http1.Is(name, lower) {
			return true
		}
	}
	return false
}

// appendForwarded appends the X-Forwarded-* and related headers, unless a forwarding peer has already added them.
func (c *client) appendForwarded(b []byte, from *origin) []byte {
	if !c.isVisitor() {
		return b
	}
	start := len(b) + len(headerFor+": ")
	b = from.client.Addr().Unmap().AppendTo(append(b, headerFor+": "...))
	client := b[start:]
	b = append(append(b, "\r\n"+headerRealIP+": "...), client...)
	b = append(b, "\r\n"+headerProto+": http"...)
	if from.secure {
		b = append(b, 's')
	}
	b = append(append(b, "\r\n"+headerPort+": "...), from.requestedPort()...)
	b = append(append(b, "\r\n"+headerHost+": "...), from.host...)
	b = append(append(b, "\r\n"+headerID+": "...), from.id...)
	if from.cert != "" {
		b = append(append(b, "\r\n"+headerCert+": "...), from.cert...)
	}
	return append(b, from.via...)
}

// viaHeader returns the Via line for the request's protocol version (RFC 9110, 7.6.3).
func (c *client) viaHeader(r *http1.Request) string {
	switch {
	case c.speaksHTTP2():
		return "\r\nVia: 2 meshnode\r\n"
	case r.Minor == 0:
		return "\r\nVia: 1.0 meshnode\r\n"
	}
	return "\r\nVia: 1.1 meshnode\r\n"
}

// dateHeader returns the current Date header (RFC 9110, 6.6.1), formatted at most once per second.
func (s *shard) dateHeader() http1.Header {
	if now := time.Now(); now.Unix() != s.scratch.dateSecond {
		s.scratch.date, s.scratch.dateSecond = now.UTC().AppendFormat(append(s.scratch.date[:0], "Date: "...), http1.DateLayout), now.Unix()
	}
	return http1.Header{Name: s.scratch.date[:len("Date")], Value: s.scratch.date[len("Date: "):]}
}

// newRequestID returns a random ID. The slice is valid until the next request is read.
func (s *shard) newRequestID() []byte {
	id := randUint64()
	for i := range s.scratch.id {
		s.scratch.id[i] = "0123456789abcdef"[id&15]
		id >>= 4
	}
	return s.scratch.id[:]
}

func getHeader(h *http1.Message, name string) []byte {
	for _, f := range h.Headers {
		if len(f.Name) == len(name) && bytes.EqualFold(f.Name, []byte(name)) {
			return f.Value
		}
	}
	return nil
}

// refusedAfterDrop is the headerRefused value if a worker received the request and closed the connection.
const refusedAfterDrop = "dropped"

// refusedBusy is the headerRefused value if the request carried headerQueue and all workers were busy.
const refusedBusy = "busy"
