package http1

import (
	"bytes"
	"unicode"
)

// Request holds a parsed request line and headers. It can be reused for successive requests.
type Request struct {
	Message
	Method          []byte
	Target          []byte // path and query, or "*"
	Path            []byte // Target without the query
	Host            []byte // includes the port, if given
	ExpectsContinue bool   // Expect: 100-continue
	AcceptsTrailers bool   // TE: trailers
	// KeepUnderscores forwards headers with _ in their names, which are common in gRPC. CGI confuses X_Name with X-Name.
	KeepUnderscores bool
	HTTPS           bool // the target was an absolute https URL
}

// Parse parses a complete header block, as found by FindHeaderEnd.
func (r *Request) Parse(b []byte) *StatusError { return r.ParseWithLimit(b, MaxHeaders) }

// ParseWithLimit is like Parse, but allows up to limit headers.
func (r *Request) ParseWithLimit(b []byte, limit int) *StatusError {
	*r = Request{Message: Message{Headers: r.Headers[:0], hopByHop: r.hopByHop[:0]}}
	first := bytes.IndexByte(b, '\n')
	if err := r.parseRequestLine(b[:first-1]); err != nil {
		return err
	}
	var err *StatusError
	if r.Headers, err = parseHeaders(b[first+1:], r.Headers, limit, false); err != nil {
		return err
	}
	if err = r.parseFraming(false, false); err != nil {
		return err
	}
	forEachListItem(r.Upgrade, func(protocol []byte) {
		if carriesHTTP(protocol) { // its requests would bypass the proxy's checks; such clients also accept HTTP/1.1 (RFC 9113, 3.1)
			r.Upgrade = nil
		}
	})
	return r.scanHeaders()
}

// carriesHTTP reports whether further requests would follow an upgrade to a protocol: h2c and its drafts, HTTP/2.0, or TLS/1.2.
func carriesHTTP(protocol []byte) bool {
	name, _, _ := bytes.Cut(protocol, []byte{'/'})
	name, _, _ = bytes.Cut(name, []byte{'-'})
	return Is(name, "h2c") ||
		Is(name, "h2") ||
		Is(name, "http") ||
		Is(name, "tls")
}

// IsUpgradeOffered reports whether every chosen Upgrade protocol was offered (RFC 9110, 7.8). A missing version matches all versions.
func IsUpgradeOffered(offered, chosen []byte) bool {
	total, found := 0, 0
	forEachListItem(chosen, func(protocol []byte) {
		name, version, _ := bytes.Cut(protocol, []byte{'/'})
		match := false
		forEachListItem(offered, func(offer []byte) {
			n, v, _ := bytes.Cut(offer, []byte{'/'})
			match = match ||
				(bytes.EqualFold(n, name) &&
					(len(v) == 0 || len(version) == 0 || bytes.EqualFold(v, version)))
		})
		if total++; match {
			found++
		}
	})
	return total > 0 && found == total
}

func (r *Request) parseRequestLine(b []byte) *StatusError {
	method, rest, _ := bytes.Cut(b, []byte{' '})
	target, version, ok := bytes.Cut(rest, []byte{' '})
	switch {
	case !ok || !isValidToken(method):
		return badRequest("not a request of HTTP/1.1")
	case bytes.ContainsFunc(method, unicode.IsLower): // workers disagree on whether "get" means GET
		return badRequest("the method must be in upper case")
	case len(version) == 8 &&
		string(version[:7]) == "HTTP/1." &&
		version[7] >= '0' &&
		version[7] <= '9':
		r.Minor = min(version[7]-'0', 1) // RFC 9110, 2.5
	case len(version) == 8 && bytes.HasPrefix(version, []byte("HTTP/")):
		return &StatusError{Status: 505, Reason: "this connection supports only HTTP/1.x"}
	default:
		return badRequest("not a request of HTTP/1.1")
	}
	for _, c := range target {
		if c <= ' ' || c == 0x7f || c == '#' {
			return badRequest("invalid character in the URL")
		}
	}
	r.Method, r.Target = method, target
	switch {
	case string(method) == "CONNECT" || string(method) == "TRACE":
		return &StatusError{Status: 405, Reason: "this method is not served"}
	case string(target) == "*" && string(method) == "OPTIONS":
	case len(target) > 0 && target[0] == '/':
	default:
		return r.parseAbsoluteTarget()
	}
	r.Path, _, _ = bytes.Cut(r.Target, []byte{'?'})
	return nil
}

// parseAbsoluteTarget parses a target that is a full URL. Its host overrides the Host header (RFC 9112, 3.2.2).
func (r *Request) parseAbsoluteTarget() *StatusError {
	scheme, rest, ok := bytes.Cut(r.Target, []byte("://"))
	if !ok || (!Is(scheme, "http") && !Is(scheme, "https")) {
		return badRequest("the URL must start with /, http:// or https://")
	}
	hostEnd := bytes.IndexAny(rest, "/?")
	if hostEnd < 0 {
		hostEnd = len(rest)
	}
	r.Host, r.HTTPS = rest[:hostEnd], Is(scheme, "https")
	switch r.Target = rest[hostEnd:]; {
	case hostEnd == 0:
		return badRequest("the target has no host")
	case len(r.Target) == 0 && string(r.Method) == "OPTIONS": // RFC 9112, 3.2.4
		r.Target = []byte("*")
	case len(r.Target) == 0:
		r.Target = []byte("/")
	case r.Target[0] == '?':
		r.Target = append([]byte("/"), r.Target...)
	}
	r.Path, _, _ = bytes.Cut(r.Target, []byte{'?'})
	return nil
}

func (r *Request) scanHeaders() *StatusError {
	hasHost := false
	for _, f := range r.Headers {
		switch {
		case Is(f.Name, "host"):
			if hasHost {
				return badRequest("two hosts")
			}
			if hasHost = true; r.Host == nil {
				r.Host = f.Value
			} else if !isValidHost(f.Value) {
				return badRequest("invalid host name")
			}
		case Is(f.Name, "expect"):
			if isOnlyElement(f.Value, "") { // a list without elements
				continue
			}
			if !isOnlyElement(f.Value, "100-continue") {
				return &StatusError{Status: 417, Reason: "the Expect header must be 100-continue"}
			}
			r.ExpectsContinue = r.Minor > 0
		case Is(f.Name, "te"):
			forEachListItem(f.Value, func(coding []byte) { r.AcceptsTrailers = r.AcceptsTrailers || Is(coding, "trailers") })
		}
	}
	if r.Minor > 0 && !hasHost {
		return badRequest("the host is missing")
	}
	if !isValidHost(r.Host) {
		return badRequest("invalid host name")
	}
	return nil
}

func isValidHost(b []byte) bool {
	name := b
	if len(b) > 0 && b[0] == '[' {
		end := bytes.IndexByte(b, ']')
		if end < 2 {
			return false
		}
		for _, c := range b[1:end] {
			if !isHex(c) && c != ':' && c != '.' {
				return false
			}
		}
		return isPortSuffix(b[end+1:])
	}
	if i := bytes.IndexByte(b, ':'); i >= 0 {
		name = b[:i]
		if i == 0 || !isPortSuffix(b[i:]) {
			return false
		}
	}
	for _, c := range name {
		if (!isTokenChar(c) && c < 0x80) ||
			c == '%' ||
			c == '|' ||
			c == '^' ||
			c == '`' ||
			c == '#' {
			return false
		}
	}
	return true
}

func isPortSuffix(b []byte) bool {
	if len(b) == 0 {
		return true
	}
	if b[0] != ':' || len(b) > 6 {
		return false
	}
	for _, c := range b[1:] {
		if c < '0' || c > '9' {
			return false
		}
	}
	return true
}

func isHex(c byte) bool {
	return (c >= '0' && c <= '9') ||
		(c >= 'a' && c <= 'f') ||
		(c >= 'A' && c <= 'F')
}

// IsSafe reports whether the method changes nothing (RFC 9110, 9.2.1).
func (r *Request) IsSafe() bool {
	switch string(r.Method) {
	case "GET", "HEAD", "OPTIONS":
		return true
	}
	return false
}
