package web

import (
	"bytes"
	"net/netip"

	"meshnode/balancer/web/http1"
)

// origin describes the client's original request, as reported to the worker and in the access log.
type origin struct {
	http2         bool
	client        netip.AddrPort
	secure        bool // over TLS
	host          []byte
	target        []byte // path and query
	prefix        []byte // path prefix stripped by a front proxy
	user          []byte // Basic auth user name, possibly unverified
	id            []byte // request ID; generated if no front proxy supplied one
	forwardedPort []byte // from a front proxy, or nil
	cert          string // client certificate in RFC 9440 format, if the site requires one
	via           string // Via header line
}

func (o *origin) requestedPort() []byte {
	if o.forwardedPort != nil {
		return o.forwardedPort
	}
	if i := bytes.LastIndexByte(o.host, ':'); i >= 0 && bytes.IndexByte(o.host[i:], ']') < 0 && i+1 < len(o.host) {
		return o.host[i+1:]
	}
	if o.secure {
		return []byte("443")
	}
	return []byte("80")
}

func isTrusted(trusted []netip.Prefix, a netip.Addr) bool {
	a = a.Unmap()
	for _, p := range trusted {
		if p.Contains(a) {
			return true
		}
	}
	return false
}

const maxRequestIDLen = 128

// applyProxyHeaders updates o from the forwarding headers if the sender is a trusted proxy. The client is the rightmost untrusted address;
// anything to its left may be forged.
func (o *origin) applyProxyHeaders(r *http1.Request, trusted []netip.Prefix) {
	if !isTrusted(trusted, o.client.Addr()) {
		return
	}
	var forwarded []http1.Header // Forwarded headers (RFC 7239) in reverse order
	hasXFF, allTrusted := false, true
	for i := len(r.Headers) - 1; i >= 0; i-- {
		f := r.Headers[i]
		switch {
		case http1.Is(f.Name, "x-forwarded-for"):
			if allTrusted {
				allTrusted = o.parseXForwardedFor(f.Value, trusted)
			}
			hasXFF = true
		case http1.Is(f.Name, "x-forwarded-proto"):
			first, _, _ := bytes.Cut(f.Value, []byte{','})
			o.secure = http1.Is(bytes.TrimSpace(first), "https")
		case http1.Is(f.Name, "x-forwarded-host") && len(f.Value) > 0:
			o.host = f.Value
		case http1.Is(f.Name, "x-forwarded-port") && isPort(f.Value):
			o.forwardedPort = f.Value
		case http1.Is(f.Name, "x-forwarded-prefix"):
			o.prefix = f.Value
		case http1.Is(f.Name, "x-request-id") && len(f.Value) > 0 && len(f.Value) <= maxRequestIDLen:
			o.id = f.Value
		case http1.Is(f.Name, "forwarded"):
			forwarded = append(forwarded, f)
		}
	}
	if hasXFF {
		return
	}
	for _, f := range forwarded {
		if !o.parseForwarded(f.Value, trusted) {
			return
		}
	}
}

// claimsHTTPS reports whether a proxy says that its visitor has used HTTPS.
func claimsHTTPS(r *http1.Request) bool {
	for _, f := range r.Headers {
		switch {
		case http1.Is(f.Name, "x-forwarded-proto"), http1.Is(f.Name, "cloudfront-forwarded-proto"), http1.Is(f.Name, "cf-visitor"),
			http1.Is(f.Name, "forwarded"):
			if bytes.Contains(bytes.ToLower(f.Value), []byte("https")) {
				return true
			}
		}
	}
	return false
}

func isPort(b []byte) bool {
	return len(b) > 0 &&
		len(b) <= 5 &&
		!bytes.ContainsFunc(b, func(r rune) bool { return r < '0' || r > '9' })
}

// parseXForwardedFor walks list from the right, updating o.client, and stops at the first untrusted address.
func (o *origin) parseXForwardedFor(list []byte, trusted []netip.Prefix) (allTrusted bool) {
	for len(list) > 0 {
		i := bytes.LastIndexByte(list, ',')
		a, ok := parseAddrOptionalPort(list[i+1:])
		if !ok { // such as "unknown"
			return false
		}
		if o.client = a; !isTrusted(trusted, a.Addr()) {
			return false
		}
		list = list[:max(i, 0)]
	}
	return true
}

// parseForwarded is like parseXForwardedFor for a Forwarded header, and also takes the scheme and host from each element.
func (o *origin) parseForwarded(list []byte, trusted []netip.Prefix) (allTrusted bool) {
	for len(list) > 0 {
		i := lastUnquotedComma(list)
		client, known := o.client, false
		for pair := range bytes.SplitSeq(list[i+1:], []byte{';'}) {
			name, value, _ := bytes.Cut(bytes.TrimSpace(pair), []byte{'='})
			value = bytes.Trim(value, `"`)
			switch {
			case http1.Is(name, "for"):
				client, known = parseAddrOptionalPort(value)
			case http1.Is(name, "proto"):
				o.secure = http1.Is(value, "https")
			case http1.Is(name, "host") && len(value) > 0:
				o.host = value
			}
		}
		if !known { // "unknown" or an obfuscated identifier
			return false
		}
		if o.client = client; !isTrusted(trusted, client.Addr()) {
			return false
		}
		list = list[:max(i, 0)]
	}
	return true
}

func lastUnquotedComma(list []byte) int {
	quoted := false
	for i := len(list) - 1; i >= 0; i-- {
		if list[i] == '"' {
			quoted = !quoted
		}
		if list[i] == ',' && !quoted {
			return i
		}
	}
	return -1
}

func parseAddrOptionalPort(value []byte) (netip.AddrPort, bool) {
	text := string(bytes.TrimSpace(value))
	if a, err := netip.ParseAddrPort(text); err == nil {
		return a, true
	}
	if n := len(text); n > 2 && text[0] == '[' && text[n-1] == ']' {
		text = text[1 : n-1]
	}
	a, err := netip.ParseAddr(text)
	return netip.AddrPortFrom(a, 0), err == nil
}
