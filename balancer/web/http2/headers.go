package http2

import (
	"bytes"
	"cmp"
	"strconv"
	"strings"

	"golang.org/x/net/http/httpguts"
	"golang.org/x/net/http2/hpack"

	"meshnode/balancer/web/http1"
)

type pseudoHeaders struct{ method, scheme, authority, path, protocol, status string }

// decodedHeaders is a decoded header block. Unless malformed is set, it is safe to write as HTTP/1.1 text.
type decodedHeaders struct {
	pseudo      pseudoHeaders
	lines       []byte // regular headers, except cookie, host and content-length
	cookies     []byte
	host        string
	length      int64 // -1 = there is no Content-Length
	grpc        bool
	duplex      bool   // the client may wait for a response before it ends its body
	fixedWindow bool   // keep the window small, to work around a client bug (see addRegular)
	timeout     string // of a gRPC call
	size        int    // as SETTINGS_MAX_HEADER_LIST_SIZE counts it
	sawRegular  bool   // a non-pseudo header has appeared
	malformed   bool
	longPath    bool // :path pushed the block over the size limit
}

// decodeBlock decodes a block into h by way of addField. Refused blocks must be decoded too, because they change the HPACK table.
func (in *receiver) decodeBlock(h *decodedHeaders, block []byte) error {
	d := in.decoder
	*h = decodedHeaders{lines: h.lines[:0], cookies: h.cookies[:0], length: -1}
	d.SetEmitEnabled(true)
	// RFC 7541, 4.2 allows two table size updates, but package hpack accepts one per block, so decode the first separately.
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
	h := &c.loop.decoded
	switch h.size += int(f.Size()); {
	case h.size > c.maxHeaderSize():
		h.longPath = f.Name == ":path"
		c.in.decoder.SetEmitEnabled(false)
	case !httpguts.ValidHeaderFieldValue(f.Value):
		h.malformed = true
	case f.IsPseudo():
		h.malformed = h.malformed || h.sawRegular || !h.pseudo.set(f.Name, f.Value)
	default:
		h.sawRegular = true
		h.malformed = h.malformed || !h.addRegular(f.Name, f.Value)
	}
}

func (p *pseudoHeaders) set(name, value string) (ok bool) {
	var dst *string
	switch name {
	case ":method":
		dst = &p.method
	case ":scheme":
		dst = &p.scheme
	case ":authority":
		dst = &p.authority
	case ":path":
		dst = &p.path
	case ":protocol":
		dst = &p.protocol
	case ":status":
		dst = &p.status
	default:
		return false
	}
	ok = *dst == "" && value != "" && strings.IndexByte(value, ' ') < 0
	*dst = value
	return ok
}

// addRegular adds a non-pseudo header and reports whether it is valid under RFC 9113, 8.2.
func (h *decodedHeaders) addRegular(name, value string) (ok bool) {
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
		h.fixedWindow = strings.HasPrefix(value, "git/2.39.")
	case "grpc-timeout":
		h.timeout = value
	case "sec-websocket-key":
		if h.pseudo.protocol != "" { // appendHandshake generates the key
			return true
		}
	}
	h.lines = appendLine(h.lines, name, value)
	return httpguts.ValidHeaderFieldName(name) && strings.ToLower(name) == name && !isConnectionSpecific(name)
}

func isConnectionSpecific(name string) bool {
	switch name {
	case "connection", "keep-alive", "proxy-connection", "transfer-encoding", "upgrade":
		return true
	}
	return false
}

func appendLine[T string | []byte](b []byte, name string, value T) []byte {
	return append(append(append(append(b, name...), ": "...), value...), "\r\n"...)
}

// isValidRequest applies the rules of RFC 9113, 8.3.1 and 8.5, and of RFC 8441, 4.
func (h *decodedHeaders) isValidRequest() bool {
	switch p := h.pseudo; {
	case h.malformed, p.status != "", p.method == "", h.host != "" && p.authority != "" && !isSameHost(h.host, p.authority, p.scheme):
		return false
	case p.method == "CONNECT" && p.protocol == "":
		return p.scheme == "" && p.path == "" && p.authority != ""
	default:
		return (p.protocol == "" || p.method == "CONNECT") &&
			p.scheme != "" &&
			(strings.HasPrefix(p.path, "/") || p.path == "*")
	}
}

// isSameHost compares two authorities without the default port of their scheme (RFC 9113, 8.3.1).
func isSameHost(a, b, scheme string) bool {
	port := ":80"
	if scheme == "https" {
		port = ":443"
	}
	return strings.EqualFold(strings.TrimSuffix(a, port), strings.TrimSuffix(b, port))
}

// onHeaderBlock handles a request, response or trailers. Wasteful blocks add flood points; an ignored block costs one more per KiB.
func (c *Conn) onHeaderBlock(f frame) {
	if err := c.in.decodeBlock(&c.loop.decoded, f.payload); err != nil {
		c.failWithGoAway(codeCompression, "invalid header compression")
		return
	}
	h, s, endStream := &c.loop.decoded, c.streams[f.stream], f.flags&flagEndStream != 0
	c.addFloodPoints(expansionCost(len(f.payload), h.size))
	switch {
	case c.isServer() && f.stream > c.lastID && f.stream%2 == 1:
		c.onRequest(f.stream, endStream)
	case c.isUnopenedStream(f.stream), s == nil && h.pseudo.method != "":
		c.failWithGoAway(codeProtocol, "invalid stream ID")
	case s == nil: // the block was in flight when we reset the stream
		c.addFloodPoints(costFrame + len(f.payload)>>10)
	case s.in.phase == phaseEnded:
		s.resetWithPenalty(codeStreamClosed)
	case h.size > c.maxHeaderSize():
		s.injectStatus(grpcResourceExhausted, "the worker's metadata is larger than 1 MiB")
		s.resetWithPenalty(codeProtocol)
	case h.malformed:
		s.resetWithPenalty(codeProtocol)
	case s.in.phase == phaseHeaders:
		s.receiveResponse(h, endStream)
	case !endStream || h.pseudo != pseudoHeaders{}:
		s.resetWithPenalty(codeProtocol)
	default:
		s.in.trailers = bytes.Clone(h.linesWithCookies())
		s.receiveBody(nil, true)
	}
}

func (c *Conn) onRequest(id uint32, endStream bool) {
	c.lastID = id
	h, s := &c.loop.decoded, c.newStream(id)
	if c.state >= connDraining || len(c.streams) > MaxStreams {
		s.refuseRequest()
		return
	}
	c.lastAccepted = id
	switch {
	case h.size > http1.MaxHeaderBytes:
		c.addFloodPoints(costTooLarge)
		s.state, s.in.phase = streamDetached, phaseBody
		s.receiveBody(nil, endStream)
		s.refuseLargeRequest(h)
	case !h.isValidRequest():
		s.resetWithPenalty(codeProtocol)
	default:
		s.receiveRequest(h, endStream)
	}
}

func (s *Stream) refuseLargeRequest(h *decodedHeaders) {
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

func (h *decodedHeaders) linesWithCookies() []byte {
	if len(h.cookies) > 0 {
		h.lines, h.cookies = appendLine(h.lines, "cookie", h.cookies), h.cookies[:0]
	}
	return h.lines
}

func (s *Stream) receiveRequest(h *decodedHeaders, endStream bool) {
	p := h.pseudo
	switch {
	case strings.EqualFold(p.protocol, "websocket"):
		s.kind, p.method, h.length = kindWSHandshake, "GET", -1
		h.lines, s.wantAccept = appendHandshake(h.lines)
	case p.method == "HEAD":
		s.kind = kindHead
	case h.grpc:
		s.kind, s.deadline = kindGRPC, parseDeadline(s.conn.loop.Now(), h.timeout)
	}
	s.in.fixedWindow = h.fixedWindow
	text := s.conn.loop.ensureBuffer(&s.in.text)
	b := append(append(text.AvailableBuffer(), p.method...), ' ')
	b = append(append(b, cmp.Or(p.path, p.authority)...), " HTTP/1.1\r\n"...)
	if host := cmp.Or(p.authority, h.host); host != "" {
		b = appendLine(b, "host", host)
	}
	if len(h.cookies) > 0 {
		b = appendLine(b, "cookie", h.cookies)
	}
	b, s.in.phase, s.in.remaining = append(b, h.lines...), phaseBody, h.length
	if unknown := h.length < 0 && s.kind != kindWSHandshake; unknown && !h.duplex {
		s.state, s.in.needsLength = streamMeasuring, p.method == "POST" || p.method == "PUT" || p.method == "PATCH"
	} else {
		s.in.chunked = unknown && !endStream
		b = appendFraming(b, s.in.chunked, h.length)
	}
	text.Write(b)
	s.receiveBody(nil, endStream)
}

func (s *Stream) receiveResponse(h *decodedHeaders, endStream bool) {
	status, text := h.pseudo.status, s.conn.loop.ensureBuffer(&s.in.text)
	if len(status) != 3 ||
		h.pseudo != (pseudoHeaders{status: status}) ||
		status == "101" ||
		(status[0] == '1' && endStream) ||
		text.Len() > http1.MaxHeaderBytes {
		s.resetWithPenalty(codeProtocol)
		return
	}
	switch {
	case status[0] == '1':
		h.length = -1
	case endStream && (s.kind == kindHead || status == "304"):
		s.in.phase = phaseBody
	case endStream:
		s.in.phase, h.length = phaseBody, max(h.length, 0)
	default: // only chunks can carry trailers
		s.in.phase, s.in.chunked, s.in.remaining = phaseBody, true, h.length
	}
	if s.kind == kindGRPC && status[0] != '1' && !h.grpc { // gRPC trailers would make a truncated plain body look complete
		s.kind = kindPlain
	}
	if s.kind == kindHead || status == "304" { // the length describes a body that is not sent
		s.in.remaining = -1
	}
	b := append(append(append(text.AvailableBuffer(), "HTTP/1.1 "...), status...), " \r\n"...)
	text.Write(appendFraming(append(b, h.linesWithCookies()...), s.in.chunked, h.length))
	s.receiveBody(nil, endStream)
}

func appendFraming(b []byte, chunked bool, length int64) []byte {
	if chunked {
		b = appendLine(b, "transfer-encoding", "chunked")
	} else if length >= 0 {
		b = append(strconv.AppendInt(append(b, "content-length: "...), length, 10), "\r\n"...)
	}
	return append(b, "\r\n"...)
}
