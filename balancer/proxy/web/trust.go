package web

import (
	"bytes"
	"net/netip"

	"meshnode/balancer/proxy/web/http1"
)

// origin is how a request came here, as its worker is told.
type origin struct {
	http2  bool
	client netip.AddrPort // who asks
	secure bool           // over TLS
	host   []byte         // that was asked for
	target []byte         // the same of the path and the query
	prefix []byte         // of the path, which a proxy has taken off
	user   []byte         // that the client calls itself, where a password is asked for
	id     []byte         // of the request; nil = it gets one here
	asked  []byte         // the port, where a proxy has named it
	cert   string         // that the client has shown to the site, as RFC 9440 has it; empty = none was asked for
	via    string         // see client.via
}

// port is the one that the client has asked, as its request names it.
func (w *origin) port() []byte {
	if w.asked != nil {
		return w.asked
	}
	if i := bytes.LastIndexByte(w.host, ':'); i >= 0 && bytes.IndexByte(w.host[i:], ']') < 0 && i+1 < len(w.host) {
		return w.host[i+1:]
	}
	if w.secure {
		return []byte("443")
	}
	return []byte("80")
}

func trusts(all []netip.Prefix, a netip.Addr) bool {
	a = a.Unmap()
	for _, p := range all {
		if p.Contains(a) {
			return true
		}
	}
	return false
}

// idMost is the longest ID of a request that a proxy may have given it (bytes).
const idMost = 128

// told takes what a proxy in front says of a request, if it is one of the site's. The client is the last address that no trusted proxy has: what stands before that was
// written by anybody.
func (w *origin) told(r *http1.Request, trusted []netip.Prefix) {
	if !trusts(trusted, w.client.Addr()) {
		return
	}
	var standard []http1.Field // Forwarded (RFC 7239), the last one first
	said, goOn := false, true
	for i := len(r.Fields) - 1; i >= 0; i-- {
		f := r.Fields[i]
		switch {
		case http1.Is(f.Name, "x-forwarded-for"):
			if goOn {
				goOn = w.chain(f.Value, trusted)
			}
			said = true
		case http1.Is(f.Name, "x-forwarded-proto"):
			first, _, _ := bytes.Cut(f.Value, []byte{','})
			w.secure = http1.Is(bytes.TrimSpace(first), "https")
		case http1.Is(f.Name, "x-forwarded-host") && len(f.Value) > 0:
			w.host = f.Value
		case http1.Is(f.Name, "x-forwarded-port") && isPort(f.Value):
			w.asked = f.Value
		case http1.Is(f.Name, "x-forwarded-prefix"):
			w.prefix = f.Value
		case http1.Is(f.Name, "x-request-id") && len(f.Value) > 0 && len(f.Value) <= idMost:
			w.id = f.Value
		case http1.Is(f.Name, "forwarded"):
			standard = append(standard, f)
		}
	}
	if said {
		return
	}
	for _, f := range standard {
		if !w.standard(f.Value, trusted) {
			return
		}
	}
}

func isPort(b []byte) bool {
	return len(b) > 0 && len(b) <= 5 && !bytes.ContainsFunc(b, func(r rune) bool { return r < '0' || r > '9' })
}

// chain follows a list of addresses back to the first that no trusted proxy has; goOn tells that it has not come to that.
func (w *origin) chain(list []byte, trusted []netip.Prefix) (goOn bool) {
	for len(list) > 0 {
		i := bytes.LastIndexByte(list, ',')
		a, ok := address(list[i+1:])
		if !ok { // such as "unknown"
			return false
		}
		if w.client = a; !trusts(trusted, a.Addr()) {
			return false
		}
		list = list[:max(i, 0)]
	}
	return true
}

// standard follows a Forwarded field back to the element of the client: each was written by the proxy behind it. goOn tells that all were of trusted proxies.
func (w *origin) standard(list []byte, trusted []netip.Prefix) (goOn bool) {
	for len(list) > 0 {
		i := lastComma(list)
		client, known := w.client, false
		for one := range bytes.SplitSeq(list[i+1:], []byte{';'}) {
			name, value, _ := bytes.Cut(bytes.TrimSpace(one), []byte{'='})
			value = bytes.Trim(value, `"`)
			switch {
			case http1.Is(name, "for"):
				client, known = address(value)
			case http1.Is(name, "proto"):
				w.secure = http1.Is(value, "https")
			case http1.Is(name, "host") && len(value) > 0:
				w.host = value
			}
		}
		if !known { // such as "unknown", or a name that stands for an address
			return false
		}
		if w.client = client; !trusts(trusted, client.Addr()) {
			return false
		}
		list = list[:max(i, 0)]
	}
	return true
}

// lastComma is where the last element of a list begins, less one. A comma between quotation marks is a part of its element.
func lastComma(list []byte) int {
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

// address reads one with a port or without.
func address(word []byte) (netip.AddrPort, bool) {
	text := string(bytes.TrimSpace(word))
	if a, err := netip.ParseAddrPort(text); err == nil {
		return a, true
	}
	if n := len(text); n > 2 && text[0] == '[' && text[n-1] == ']' {
		text = text[1 : n-1]
	}
	a, err := netip.ParseAddr(text)
	return netip.AddrPortFrom(a, 0), err == nil
}
