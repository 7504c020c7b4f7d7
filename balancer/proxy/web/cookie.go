package web

import (
	"bytes"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"slices"
	"strings"

	"meshnode/balancer"
	"meshnode/balancer/proxy/web/http1"
)

// A client of a site with Site.Cookie is given a cookie that names its server and its worker, each by a MAC of the name with the cluster's key: every server finds out
// whom it means by the names that it knows, without a table, and nobody else learns or makes one.
const (
	cookieName = "meshnode"
	macSize    = 8 // bytes of each
	cookieSize = 4 * macSize
)

// cookieNames are the MACs that were made (a cache), by key; each shard has its own.
type cookieNames struct {
	made map[string]map[balancer.Target]string
	n    int
}

// namesMost bounds the cache (count): a name is of a server or a worker.
const namesMost = 4096

func (n *cookieNames) of(key []byte, t balancer.Target) string {
	text, ok := n.made[string(key)][t]
	if ok {
		return text
	}
	if n.made == nil || n.n >= namesMost {
		n.made, n.n = make(map[string]map[balancer.Target]string), 0
	}
	if n.made[string(key)] == nil {
		n.made[string(key)] = make(map[balancer.Target]string)
	}
	h := hmac.New(sha256.New, key)
	h.Write(append([]byte{byte(t.Kind)}, t.ID...))
	text = hex.EncodeToString(h.Sum(nil)[:macSize])
	n.made[string(key)][t] = text
	n.n++
	return text
}

// cookieFor is the name of a site's cookie. Several apps may share a host, by their paths, and each has a cookie of its own.
func cookieFor(r Route) string {
	if len(r.Paths) == 0 {
		return cookieName
	}
	sum := sha256.Sum256([]byte(r.Site.App))
	return cookieName + "-" + hex.EncodeToString(sum[:4])
}

// cookieOf is the cookie that a request brings for a site; "" where it has none. A client that comes from a server of an older release has it under the name that all
// apps had.
func cookieOf(r *http1.Request, want string) (cookie string) {
	for _, f := range r.Fields {
		if !http1.Is(f.Name, "cookie") {
			continue
		}
		for one := range bytes.SplitSeq(f.Value, []byte{';'}) {
			name, value, ok := bytes.Cut(bytes.TrimSpace(one), []byte{'='})
			switch {
			case !ok || len(value) != cookieSize:
			case string(name) == want:
				return string(value)
			case string(name) == cookieName:
				cookie = string(value)
			}
		}
	}
	return cookie
}

// shared reports whether caches may give an answer to other clients. They would all have the cookie of the first one.
func shared(a *http1.Answer) bool {
	public, private := false, false
	for _, f := range a.Fields {
		if !http1.Is(f.Name, "cache-control") {
			continue
		}
		for word := range bytes.SplitSeq(f.Value, []byte{','}) {
			name, value, _ := bytes.Cut(bytes.TrimSpace(word), []byte{'='})
			switch {
			case http1.Is(name, "private"), http1.Is(name, "no-store"), http1.Is(name, "no-cache"):
				private = true
			case http1.Is(name, "public"), (http1.Is(name, "max-age") || http1.Is(name, "s-maxage")) && string(value) != "0":
				public = true
			}
		}
	}
	return public && !private
}

// replaceCaching takes away all that an answer tells caches, and sets Cache-Control.
func replaceCaching(a *http1.Answer, control string) {
	a.Fields = slices.DeleteFunc(a.Fields, func(f http1.Field) bool {
		const suffix = "cache-control" // as in CDN-Cache-Control (RFC 9213)
		return http1.Is(f.Name[max(len(f.Name)-len(suffix), 0):], suffix) ||
			http1.Is(f.Name, "expires") || http1.Is(f.Name, "surrogate-control")
	})
	a.Fields = append(a.Fields, http1.Field{Name: []byte("Cache-Control"), Value: []byte(control)})
}

// belongs reports whether a cookie means a target.
func (x *exchange) belongs(t balancer.Target) bool {
	s := x.c.s
	for _, key := range s.e.o.Secrets() {
		if t.Kind == balancer.KindPeer && x.about.sticky.cookie[:2*macSize] == s.names.of(key, t) {
			return true
		}
		if t.Kind != balancer.KindPeer && x.about.sticky.cookie == s.valueFor(key, t) {
			return true
		}
	}
	return false
}

// valueFor is what the cookie says of a worker here.
func (s *shard) valueFor(key []byte, worker balancer.Target) string {
	return s.names.of(key, balancer.Target{Kind: balancer.KindPeer, ID: s.e.o.Node}) + s.names.of(key, worker)
}

// stickiness is what a request says for the sticky cookie.
type stickiness struct {
	cookie  string // that the client has
	secure  bool   // the client speaks TLS
	relayed bool   // the first server decides whether the client gets the new cookie, and with which attributes

	canary *canaryVisit // nil outside a canary, and on a peer
}

func (c *client) stickinessOf(r *http1.Request, m *routing) stickiness {
	if c.arrival.Peer == "" {
		return stickiness{cookie: cookieOf(r, m.site.inner.cookie), secure: m.secure}
	}
	switch told := field(&r.Head, fieldCookie); len(told) {
	case 0: // the first server is of an older release
		return stickiness{cookie: cookieOf(r, m.site.inner.cookie), secure: string(field(&r.Head, fieldProto)) == "https"}
	case cookieSize:
		return stickiness{cookie: string(told), relayed: true}
	}
	return stickiness{relayed: true}
}

// takeCookie returns the cookie of the worker that has answered, or "" if the client has it already. A peer names the cookie
// in a field of its own, because only the first server knows the client's connection and the site's headers.
func (x *exchange) takeCookie(up *upstream, a *http1.Answer) (value string) {
	switch {
	case !x.site.Cookie:
	case up.t.Kind == balancer.KindWorker:
		s := x.c.s
		name, _, _ := strings.Cut(up.t.ID, "#")
		value = s.valueFor(s.e.o.Secrets()[0], balancer.Target{Kind: balancer.KindWorker, ID: name})
	case up.t.Kind == balancer.KindPeer:
		value = string(field(&a.Head, fieldCookie))
		a.Fields = slices.DeleteFunc(a.Fields, func(f http1.Field) bool { return ofNodes(f.Name) })
	}
	if value == x.about.sticky.cookie {
		return ""
	}
	return value
}

// setCookie gives the client a new cookie, unless caches would give it to other clients too.
func (s *stickiness) setCookie(a *http1.Answer, name, value string) {
	if value != "" && s.relayed {
		a.Fields = append(a.Fields, http1.Field{Name: []byte(fieldCookie), Value: []byte(value)})
		return
	}
	if value == "" || shared(a) {
		return
	}
	appendCookie(a, name, value, s.secure)
}

func appendCookie(a *http1.Answer, name, value string, secure bool) {
	attributes := "; Path=/; HttpOnly; SameSite=Lax"
	if secure { // pages of other domains may use the site, and SameSite=None counts for a secure cookie alone
		attributes = "; Path=/; HttpOnly; Secure; SameSite=None"
	}
	a.Fields = append(a.Fields, http1.Field{Name: []byte("Set-Cookie"), Value: []byte(name + "=" + value + attributes)})
}
