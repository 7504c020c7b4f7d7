package http1

import (
	"bytes"
	"encoding/binary"
)

// Limits on a header block: the start line, the headers and the empty line.
const (
	MaxHeaderBytes = 64 << 10
	MaxHeaders     = 100 // per request or trailer section; responses come from our workers and are limited only by size
	// MaxInternal is the limit in bytes for peers, which add to a client's headers, and for the metadata of gRPC workers.
	MaxInternal = 1 << 20
)

// StatusError describes why a message is rejected.
type StatusError struct {
	Status int // HTTP status for the client
	Reason string
	Page   []byte // HTML to send instead of the status and reason text; nil = none
}

// Error implements error.
func (r *StatusError) Error() string { return r.Reason }

func badRequest(reason string) *StatusError { return &StatusError{Status: 400, Reason: reason} }

// Header is one header line.
type Header struct{ Name, Value []byte }

// FindHeaderEnd returns the length n of the header block at the start of b, including the empty line, or 0 if it is incomplete. limit is
// the maximum length. Pass 0 as lineStart at first and next afterwards, so that slowly arriving input is not rescanned.
func FindHeaderEnd(b []byte, lineStart, limit int) (n, next int, err *StatusError) {
	for {
		i := bytes.IndexByte(b[lineStart:], '\n')
		if i < 0 {
			if len(b) > limit {
				return 0, lineStart, tooLongError(lineStart)
			}
			return 0, lineStart, nil
		}
		lineEnd := lineStart + i
		if i == 0 || b[lineEnd-1] != '\r' {
			return 0, lineStart, badRequest("a line does not end with CR LF")
		}
		if i == 1 && lineStart > 0 {
			return lineEnd + 1, 0, nil
		}
		if lineEnd >= limit {
			return 0, lineStart, tooLongError(lineStart)
		}
		lineStart = lineEnd + 1
	}
}

// tooLongError returns the error for a header block that exceeds its limit in the line at lineStart (RFC 9112, 3).
func tooLongError(lineStart int) *StatusError {
	if lineStart == 0 {
		return &StatusError{Status: 414, Reason: "the first line is too long"}
	}
	return &StatusError{Status: 431, Reason: "the headers are too long"}
}

// parseHeaders parses up to limit header lines, reusing dst. In a response, whitespace before the colon is removed (RFC 9112, 5.1).
func parseHeaders(b []byte, dst []Header, limit int, isResponse bool) ([]Header, *StatusError) {
	dst = dst[:0]
	for len(b) > 2 {
		i := bytes.IndexByte(b, '\n')
		line := b[:i-1]
		b = b[i+1:]
		colon := bytes.IndexByte(line, ':')
		if colon < 0 {
			return dst, badRequest("a header without a colon")
		}
		name := line[:colon]
		if !isValidToken(name) { // also catches folded lines and whitespace before the colon
			if name = bytes.TrimRight(name, " \t"); !isResponse || !isValidToken(name) {
				return dst, badRequest("an invalid header name")
			}
		}
		if len(dst) == limit {
			return dst, &StatusError{Status: 431, Reason: "too many headers"}
		}
		value := trimSpace(line[colon+1:])
		if !hasNoControlChars(value) {
			return dst, badRequest("a control character in a header")
		}
		dst = append(dst, Header{name, value})
	}
	return dst, nil
}

// trimSpace removes surrounding spaces and tabs. bytes.Trim would rebuild its character set on every call.
func trimSpace(b []byte) []byte {
	for len(b) > 0 && (b[0] == ' ' || b[0] == '\t') {
		b = b[1:]
	}
	for len(b) > 0 && (b[len(b)-1] == ' ' || b[len(b)-1] == '\t') {
		b = b[:len(b)-1]
	}
	return b
}

// tokenChars is indexed by byte, and holds a space for each byte that is invalid in header names and methods (RFC 9110, 5.6.2).
const tokenChars = "" +
	"                                " +
	" ! #$%&'  *+ -. 0123456789      " +
	" ABCDEFGHIJKLMNOPQRSTUVWXYZ   ^_" +
	"`abcdefghijklmnopqrstuvwxyz | ~ "

func isTokenChar(c byte) bool { return int(c) < len(tokenChars) && tokenChars[c] != ' ' }

func isValidToken(b []byte) bool {
	for _, c := range b {
		if !isTokenChar(c) {
			return false
		}
	}
	return len(b) > 0
}

func hasNoControlChars(b []byte) bool {
	// Eight bytes at a time, until a word has a byte below 0x20 or the byte 0x7f.
	const ones, highs = 0x0101010101010101, 0x8080808080808080
	for ; len(b) >= 8; b = b[8:] {
		w := binary.LittleEndian.Uint64(b)
		if del := w ^ ones*0x7f; ((w-ones*0x20)&^w|(del-ones)&^del)&highs != 0 {
			break
		}
	}
	for _, c := range b {
		if (c < ' ' && c != '\t') || c == 0x7f {
			return false
		}
	}
	return true
}

// Is reports whether b equals lower, ignoring ASCII case. lower must be in lower case.
func Is(b []byte, lower string) bool {
	if len(b) != len(lower) {
		return false
	}
	for i, c := range b {
		if c >= 'A' && c <= 'Z' {
			c += 'a' - 'A'
		}
		if c != lower[i] {
			return false
		}
	}
	return true
}

func forEachListItem(value []byte, yield func([]byte)) {
	for len(value) > 0 {
		var elem []byte
		elem, value, _ = bytes.Cut(value, []byte{','})
		if elem = trimSpace(elem); len(elem) > 0 {
			yield(elem)
		}
	}
}

// parseLength accepts at most 18 digits, which always fit an int64.
func parseLength(value []byte) (int64, bool) {
	if len(value) == 0 || len(value) > 18 {
		return 0, false
	}
	n := int64(0)
	for _, c := range value {
		if c < '0' || c > '9' {
			return 0, false
		}
		n = n*10 + int64(c-'0')
	}
	return n, true
}

// parseRepeatedLength parses a list of identical Content-Length values, which some middleware sends (RFC 9110, 8.6).
func parseRepeatedLength(value []byte) (n int64, ok bool) {
	first, rest, _ := bytes.Cut(value, []byte{','})
	n, ok = parseLength(trimSpace(first))
	forEachListItem(rest, func(elem []byte) {
		m, valid := parseLength(elem)
		ok = ok && valid && m == n
	})
	return n, ok
}

// isOnlyElement reports whether lower is the list's only element, ignoring case and empty elements (RFC 9110, 5.6.1.2).
func isOnlyElement(value []byte, lower string) bool { return Is(bytes.Trim(value, ", \t"), lower) }

// Framing specifies how the end of a body is determined.
type Framing uint8

// The framings.
const (
	NoBody      Framing = iota
	FixedLength         // Content-Length
	Chunked             // Transfer-Encoding: chunked
	UntilClose          // the body ends with the connection
)

// Message holds the parts common to requests and responses.
type Message struct {
	Headers []Header
	Body    Framing
	Size    int64  // of a FixedLength body, in bytes
	Minor   byte   // minor HTTP version: 0 or 1
	Close   bool   // the connection must not be reused
	Upgrade []byte // the protocol to switch to, if any

	hopByHop []Header // the header names listed in Connection
}

// parseFraming derives the body framing and connection options from the headers. A response may repeat its length, and a response without a
// body may declare both framings, because neither case is ambiguous.
func (m *Message) parseFraming(isResponse, bodiless bool) *StatusError {
	m.Body, m.Size, m.Upgrade, m.hopByHop = NoBody, 0, nil, m.hopByHop[:0]
	var hasLength, chunked, keepAlive, wantsUpgrade bool
	var protocol []byte
	for _, f := range m.Headers {
		switch {
		case Is(f.Name, "content-length"):
			n, ok := parseLength(f.Value)
			if !ok && isResponse {
				n, ok = parseRepeatedLength(f.Value)
			}
			if !ok ||
				(hasLength && (!isResponse || n != m.Size)) {
				return badRequest("invalid or repeated Content-Length header")
			}
			hasLength, m.Size = true, n
		case Is(f.Name, "transfer-encoding"):
			if chunked || !isOnlyElement(f.Value, "chunked") || m.Minor == 0 {
				return badRequest("a transfer coding other than chunked")
			}
			chunked = true
		case Is(f.Name, "connection"):
			forEachListItem(f.Value, func(option []byte) {
				switch {
				case Is(option, "close"):
					m.Close = true
				case Is(option, "keep-alive"):
					keepAlive = true
				case Is(option, "upgrade"):
					wantsUpgrade = true
				default:
					m.hopByHop = append(m.hopByHop, Header{Name: option})
				}
			})
		case Is(f.Name, "upgrade"):
			protocol = f.Value
		}
	}
	switch {
	case hasLength && chunked && !bodiless:
		return badRequest("both Content-Length and Transfer-Encoding are set")
	case chunked:
		m.Body = Chunked
	case hasLength:
		m.Body = FixedLength
	}
	if (wantsUpgrade || isResponse) && m.Minor > 0 {
		m.Upgrade = protocol
	}
	m.Close = m.Close || (m.Minor == 0 && !keepAlive)
	return nil
}

// HopByHopFilter returns a test for hop-by-hop headers that outlives the parsed buffer, or nil if Connection lists no headers.
func (m *Message) HopByHopFilter() func(name []byte) bool {
	if len(m.hopByHop) == 0 {
		return nil
	}
	clone := new(Message)
	for _, f := range m.hopByHop {
		clone.hopByHop = append(clone.hopByHop, Header{Name: bytes.Clone(f.Name)})
	}
	return clone.isHopByHop
}

// isHopByHop reports whether a header applies only to this connection (RFC 9110, 7.6.1) or is regenerated when forwarding. Listing an
// essential header, such as Host, in Connection does not remove it.
func (m *Message) isHopByHop(name []byte) bool {
	if Is(name, "connection") ||
		Is(name, "keep-alive") ||
		Is(name, "proxy-connection") ||
		Is(name, "te") ||
		Is(name, "upgrade") ||
		Is(name, "transfer-encoding") ||
		Is(name, "content-length") {
		return true
	}
	for _, n := range m.hopByHop {
		if bytes.EqualFold(n.Name, name) &&
			!Is(name, "host") &&
			!Is(name, "cookie") &&
			!Is(name, "authorization") &&
			!Is(name, "content-type") {
			return true
		}
	}
	return false
}
