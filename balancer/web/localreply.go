package web

import (
	"time"

	"meshnode/balancer/web/http1"
)

func refuseTooLarge() *http1.StatusError {
	return &http1.StatusError{Status: 413, Reason: "the body is larger than this site takes"}
}

func refuseBusy() *http1.StatusError { return &http1.StatusError{Status: 503, Reason: textBusy} }

func refuseNoneFree() *http1.StatusError {
	return &http1.StatusError{Status: 503, Reason: textNoneFree}
}

// localReply describes a response that the proxy generates itself, such as a redirect. Unlike a refusal, it allows connection reuse.
type localReply struct {
	status     int
	location   string
	text       string
	retryAfter time.Duration // 0 omits the header
}

// sendRefusal sends an error response and closes the connection, because further input cannot be trusted. rules and id may be nil.
func (c *client) sendRefusal(refusal *http1.StatusError, isHEAD bool, rules *Rules, id []byte) {
	resp := localResponse{status: refusal.Status, body: refusal.Page, contentType: "text/html; charset=utf-8", closeAfter: true,
		isHEAD: isHEAD, minor: 1}
	if refusal.Page == nil {
		resp.body, resp.contentType = rules.errorBody(refusal.Status, refusal.Reason)
	}
	switch refusal.Status {
	case 503:
		resp.addHeader("Retry-After", "1")
	case 405: // the app may support more methods
		resp.addHeader("Allow", "GET, HEAD, POST, PUT, PATCH, DELETE, OPTIONS")
	}
	if c.conn.Peer != "" {
		resp.addHeader(headerError, refusal.Reason)
	}
	resp.headers = c.appendRequestID(resp.headers, id)
	if c.sock.Write(c.shard.encodeResponse(&resp, rules)) != nil {
		c.sock.Close(true)
		return
	}
	c.close(false)
}

// declineForwarded notifies a peer that no local worker can take its request. reusable means that no body bytes are in flight.
func (c *client) declineForwarded(reusable bool, reason string) {
	header := "HTTP/1.1 503 Service Unavailable\r\n" + headerRefused + ": " + reason + "\r\nContent-Length: 0\r\n"
	if !reusable { // otherwise the peer could send another request before the reset arrives
		header += "Connection: close\r\n"
	}
	if c.sock.Write([]byte(header+"\r\n")) != nil || !reusable {
		c.sock.Close(true)
	}
	c.waitStart = c.shard.now()
}

// sendLocalReply responds to r without a worker. b holds the bytes read after the request headers.
func (c *client) sendLocalReply(r *http1.Request, rt *routeResult, b []byte) {
	reply, rules := rt.reply, c.rulesFor(rt.site)
	resp := localResponse{status: reply.status, body: []byte(reply.text), contentType: contentTypeText, isHEAD: isHead(r), minor: r.Minor,
		closeAfter: r.Close ||
			(r.Body != http1.NoBody && r.Size != 0) ||
			r.Body == http1.Chunked}
	if reply.status >= 400 {
		resp.body, resp.contentType = rules.errorBody(reply.status, reply.text)
	}
	if reply.location != "" {
		resp.addHeader("Location", reply.location)
	}
	if reply.retryAfter > 0 {
		resp.addHeader("Retry-After", string(appendCeilSeconds(nil, reply.retryAfter)))
	}
	resp.headers = c.appendRequestID(resp.headers, rt.id)
	if c.sock.Write(c.shard.encodeResponse(&resp, rules)) != nil {
		c.sock.Close(true)
		return
	}
	c.served++
	if resp.closeAfter {
		c.close(false)
		return
	}
	c.setPending(b)
	c.unscanned = len(b) > 0
}

const contentTypeText = "text/plain; charset=utf-8"

type localResponse struct {
	status      int
	headers     []http1.Header
	contentType string
	body        []byte
	minor       byte // the client's HTTP/1.x minor version
	closeAfter  bool
	isHEAD      bool
}

func (r *localResponse) addHeader(name, value string) {
	r.headers = append(r.headers, http1.Header{Name: []byte(name), Value: []byte(value)})
}

func (s *shard) encodeResponse(resp *localResponse, rules *Rules) []byte {
	resp.addHeader("Content-Type", resp.contentType)
	resp.headers = append(resp.headers, s.dateHeader())
	if resp.status == 401 && rules != nil && rules.Auth != nil {
		resp.addHeader("WWW-Authenticate", rules.Auth.challenge)
	}
	if rules != nil {
		if c := rules.editsFor(resp.status); c != nil {
			resp.headers = c.apply(resp.headers)
		}
	}
	header := http1.Response{Status: resp.status, Reason: []byte(http1.StatusText(resp.status)),
		Message: http1.Message{Headers: resp.headers, Body: http1.FixedLength, Size: int64(len(resp.body))}}
	out := header.Append(s.writeBuf[:0], resp.minor, resp.closeAfter, noExtraHeaders)
	if !resp.isHEAD {
		out = append(out, resp.body...)
	}
	return out
}
