package http2

import (
	"bytes"
	"cmp"
	"strconv"
	"strings"

	"golang.org/x/net/http/httpguts"
	"golang.org/x/net/http2/hpack"

	"meshnode/balancer/proxy/web/http1"
)

// pseudoFields are the fields whose names begin with a colon.
type pseudoFields struct{ method, scheme, authority, path, protocol, status string }

// decodedHead is a header block whose fields are safe to write as HTTP/1.1 text, unless it is malformed.
type decodedHead struct {
	pseudo    pseudoFields
	lines     []byte // all other fields, except the next three
	cookies   []byte
	host      string
	length    int64 // -1 = there is no Content-Length
	grpc      bool
	duplex    bool   // the client may wait for an answer before it ends its body
	fragile   bool   // the client corrupts its body if its window is large
	timeout   string // of a gRPC call
	size      int    // as SETTINGS_MAX_HEADER_LIST_SIZE counts it
	regular   bool   // a field without a colon has appeared
	malformed bool
	longPath  bool // the head became too large with its path
}

// decode decodes a block into h, the head that addField fills. Refused blocks are decoded too, because they change the HPACK table.
func (in *receiver) decode(h *decodedHead, block []byte) error {
	d := in.decoder
	*h = decodedHead{lines: h.lines[:0], cookies: h.cookies[:0], length: -1}
	d.SetEmitEnabled(true)
	// RFC 7541, 4.2 allows two table size updates. The library takes one for each block, so the first is a block of its own.
	n := sizeUpdateLength(block)
	for _, part := range [...][]byte{block[:n], block[n:]} {
		if _, err := d.Write(part); err != nil {
			return err
		}
		if err := d.Close(); err != nil {
			return err
		}
	}
	return nil
}

// sizeUpdateLength is the length of the table size update that a block begins with, or 0 (RFC 7541, 5.1 and 6.3).
func sizeUpdateLength(block []byte) int {
	if len(block) == 0 || block[0]&0xe0 != 0x20 {
		return 0
	}
	n := 1
	for more := block[0] == 0x3f; more && n < len(block); n++ {
		more = block[n]&0x80 != 0
	}
	return n
}

func (c *Conn) addField(f hpack.HeaderField) {
	h := &c.loop.head
	switch h.size += int(f.Size()); {
	case h.size > c.maxHead():
		h.longPath = f.Name == ":path"
		c.in.decoder.SetEmitEnabled(false)
	case !httpguts.ValidHeaderFieldValue(f.Value):
		h.malformed = true
	case f.IsPseudo():
		h.malformed = h.malformed || h.regular || !h.pseudo.set(f.Name, f.Value)
	default:
		h.regular = true
		h.malformed = h.malformed || !h.add(f.Name, f.Value)
	}
}

func (p *pseudoFields) set(name, value string) (ok bool) {
	var to *string
	switch name {
	case ":method":
		to = &p.method
	case ":scheme":
		to = &p.scheme
	case ":authority":
		to = &p.authority
	case ":path":
		to = &p.path
	case ":protocol":
		to = &p.protocol
	case ":status":
		to = &p.status
	default:
		return false
	}
	ok = *to == "" && value != "" && strings.IndexByte(value, ' ') < 0
	*to = value
	return ok
}

// add applies the rules of RFC 9113, 8.2.
func (h *decodedHead) add(name, value string) (ok bool) {
	switch name {
	case "te":
		if !strings.EqualFold(value, "trailers") {
			return false
		}
	case "cookie": // browsers send one field for each cookie
		if len(h.cookies) > 0 {
			h.cookies = append(h.cookies, "; "...)
		}
		h.cookies = append(h.cookies, value...)
		return true
	case "host":
		ok, h.host = h.host == "", value
		return ok
	case "content-length":
		n, err := strconv.ParseUint(value, 10, 63)
		ok, h.length = err == nil && h.length < 0, int64(n)
		return ok
	case "content-type":
		h.grpc = IsGRPC(value)
		h.duplex = h.duplex || strings.HasPrefix(value, "application/grpc") || strings.HasPrefix(value, "application/connect+")
	case "expect":
		h.duplex = true
	case "user-agent": // Debian 12's git uses libcurl 7.88 with GnuTLS, which sends data twice when its socket is full
		h.fragile = strings.HasPrefix(value, "git/2.39.")
	case "grpc-timeout":
		h.timeout = value
	case "sec-websocket-key":
		if h.pseudo.protocol != "" { // the stream makes its own key
			return true
		}
	}
	h.lines = appendLine(h.lines, name, value)
	return httpguts.ValidHeaderFieldName(name) && strings.ToLower(name) == name && !connectionSpecific(name)
}

func connectionSpecific(name string) bool {
	switch name {
	case "connection", "keep-alive", "proxy-connection", "transfer-encoding", "upgrade":
		return true
	}
	return false
}

func appendLine[T string | []byte](b []byte, name string, value T) []byte {
	return append(append(append(append(b, name...), ": "...), value...), "\r\n"...)
}

// validRequest applies the rules of RFC 9113, 8.3.1 and 8.5, and of RFC 8441, 4.
func (h *decodedHead) validRequest() bool {
	switch p := h.pseudo; {
	case h.malformed, p.status != "", p.method == "", h.host != "" && p.authority != "" && !sameHost(h.host, p.authority, p.scheme):
		return false
	case p.method == "CONNECT" && p.protocol == "":
		return p.scheme == "" && p.path == "" && p.authority != ""
	default:
		return (p.protocol == "" || p.method == "CONNECT") && p.scheme != "" && (strings.HasPrefix(p.path, "/") || p.path == "*")
	}
}

// sameHost compares two authorities without the default port of their scheme (RFC 9113, 8.3.1).
func sameHost(a, b, scheme string) bool {
	port := ":80"
	if scheme == "https" {
		port = ":443"
	}
	return strings.EqualFold(strings.TrimSuffix(a, port), strings.TrimSuffix(b, port))
}

func (c *Conn) onHeaderBlock(f frame) {
	if err := c.in.decode(&c.loop.head, f.payload); err != nil {
		c.fail(codeCompression, "invalid header compression")
		return
	}
	h, s, last := &c.loop.head, c.streams[f.stream], f.flags&flagEndStream != 0
	c.charge(expansionCost(len(f.payload), h.size))
	switch {
	case c.isServer() && f.stream > c.lastID && f.stream%2 == 1:
		c.onRequest(f.stream, last)
	case c.isIdle(f.stream), s == nil && h.pseudo.method != "":
		c.fail(codeProtocol, "invalid stream ID")
	case s == nil: // the block was on its way when we reset the stream
		c.charge(costFrame + len(f.payload)>>10)
	case s.in.phase == phaseEnded:
		s.reject(codeStreamClosed)
	case h.size > c.maxHead():
		s.endCall(grpcResourceExhausted, "the worker's metadata is larger than 1 MiB")
		s.reject(codeProtocol)
	case h.malformed:
		s.reject(codeProtocol)
	case s.in.phase == phaseHead:
		s.receiveAnswer(h, last)
	case !last || h.pseudo != pseudoFields{}:
		s.reject(codeProtocol)
	default:
		s.in.trailers = bytes.Clone(h.withCookies())
		s.receive(nil, true)
	}
}

func (c *Conn) onRequest(id uint32, last bool) {
	c.lastID = id
	h, s := &c.loop.head, c.newStream(id)
	if c.state >= connDraining || len(c.streams) > MaxStreams {
		s.refuse()
		return
	}
	c.served = id
	switch {
	case h.size > http1.MaxHead:
		c.charge(costTooLarge)
		s.state, s.in.phase = streamDetached, phaseBody
		s.receive(nil, last)
		s.refuseLargeRequest(h)
	case !h.validRequest():
		s.reject(codeProtocol)
	default:
		s.receiveRequest(h, last)
	}
}

func (s *Stream) refuseLargeRequest(h *decodedHead) {
	switch {
	case h.grpc:
		s.kind = kindGRPC
		s.failCall(grpcResourceExhausted, "the metadata is larger than 64 KiB")
	case h.longPath:
		s.sendStatus("414")
	default:
		s.sendStatus("431")
	}
}

// withCookies returns the lines of all fields but host and content-length.
func (h *decodedHead) withCookies() []byte {
	if len(h.cookies) > 0 {
		h.lines, h.cookies = appendLine(h.lines, "cookie", h.cookies), h.cookies[:0]
	}
	return h.lines
}

func (s *Stream) receiveRequest(h *decodedHead, last bool) {
	p := h.pseudo
	switch {
	case strings.EqualFold(p.protocol, "websocket"):
		s.kind, p.method, h.length = kindHandshake, "GET", -1
		h.lines, s.accept = appendHandshake(h.lines)
	case p.method == "HEAD":
		s.kind = kindHead
	case h.grpc:
		s.kind, s.deadline = kindGRPC, deadline(s.conn.loop.Now(), h.timeout)
	}
	s.in.fixed = h.fragile
	text := s.conn.loop.buffer(&s.in.text)
	b := append(append(text.AvailableBuffer(), p.method...), ' ')
	b = append(append(b, cmp.Or(p.path, p.authority)...), " HTTP/1.1\r\n"...)
	if host := cmp.Or(p.authority, h.host); host != "" {
		b = appendLine(b, "host", host)
	}
	if len(h.cookies) > 0 {
		b = appendLine(b, "cookie", h.cookies)
	}
	b, s.in.phase, s.in.left = append(b, h.lines...), phaseBody, h.length
	if unknown := h.length < 0 && s.kind != kindHandshake; unknown && !h.duplex {
		s.state, s.in.needsLength = streamMeasuring, p.method == "POST" || p.method == "PUT" || p.method == "PATCH"
	} else {
		s.in.chunked = unknown && !last
		b = appendFraming(b, s.in.chunked, h.length)
	}
	text.Write(b)
	s.receive(nil, last)
}

func (s *Stream) receiveAnswer(h *decodedHead, last bool) {
	status, text := h.pseudo.status, s.conn.loop.buffer(&s.in.text)
	if len(status) != 3 || h.pseudo != (pseudoFields{status: status}) || status == "101" || status[0] == '1' && last || text.Len() > http1.MaxHead {
		s.reject(codeProtocol)
		return
	}
	switch {
	case status[0] == '1':
		h.length = -1
	case last && (s.kind == kindHead || status == "304"):
		s.in.phase = phaseBody
	case last:
		s.in.phase, h.length = phaseBody, max(h.length, 0)
	default: // only chunks can carry trailers
		s.in.phase, s.in.chunked, s.in.left = phaseBody, true, h.length
	}
	if s.kind == kindGRPC && status[0] != '1' && !h.grpc { // trailers would make a part of such a body look like all of it
		s.kind = kindPlain
	}
	if s.kind == kindHead || status == "304" { // the length describes a body that is not sent
		s.in.left = -1
	}
	b := append(append(append(text.AvailableBuffer(), "HTTP/1.1 "...), status...), " \r\n"...)
	text.Write(appendFraming(append(b, h.withCookies()...), s.in.chunked, h.length))
	s.receive(nil, last)
}

// appendFraming appends the field that says where the body ends, and the empty line.
func appendFraming(b []byte, chunked bool, length int64) []byte {
	if chunked {
		b = appendLine(b, "transfer-encoding", "chunked")
	} else if length >= 0 {
		b = append(strconv.AppendInt(append(b, "content-length: "...), length, 10), "\r\n"...)
	}
	return append(b, "\r\n"...)
}
