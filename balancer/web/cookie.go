package web

import (
	"bytes"
	"cmp"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"slices"
	"strings"

	"meshnode/balancer"
	"meshnode/balancer/web/http1"
)

// The sticky cookie (Site.Cookie) pins a client to a server and a worker. It holds a MAC of each name under the cluster key, so any node
// can match it against the names it knows without a session table, and clients can neither read nor forge it.
const (
	cookieName = "meshnode"
	macSize    = 8 // bytes; the cookie is two MACs in hex
	cookieSize = 4 * macSize
)

// macCache caches the MACs of server and worker names. Each event loop has its own.
type macCache struct {
	byKey map[string]map[balancer.Target]string
	size  int
}

const maxCachedMACs = 4096

func (c *macCache) get(key []byte, t balancer.Target) string {
	mac, ok := c.byKey[string(key)][t]
	if ok {
		return mac
	}
	if c.byKey == nil || c.size >= maxCachedMACs {
		c.byKey, c.size = make(map[string]map[balancer.Target]string), 0
	}
	if c.byKey[string(key)] == nil {
		c.byKey[string(key)] = make(map[balancer.Target]string)
	}
	h := hmac.New(sha256.New, key)
	h.Write(append([]byte{byte(t.Kind)}, t.ID...))
	mac = hex.EncodeToString(h.Sum(nil)[:macSize])
	c.byKey[string(key)][t] = mac
	c.size++
	return mac
}

// cookieNameFor returns the name of a site's cookie. Apps that share a host under different paths each get their own.
func cookieNameFor(r Route) string {
	if len(r.Paths) == 0 {
		return cookieName
	}
	sum := sha256.Sum256([]byte(r.Site.App))
	return cookieName + "-" + hex.EncodeToString(sum[:4])
}

// findCookie returns the value of the named cookie, or "".
func findCookie(r *http1.Request, want string) string {
	for _, f := range r.Headers {
		if !http1.Is(f.Name, "cookie") {
			continue
		}
		for pair := range bytes.SplitSeq(f.Value, []byte{';'}) {
			name, value, ok := bytes.Cut(bytes.TrimSpace(pair), []byte{'='})
			if ok && len(value) == cookieSize && string(name) == want {
				return string(value)
			}
		}
	}
	return ""
}

// isCacheable reports whether shared caches may serve resp, including any cookie it sets, to other clients.
func isCacheable(resp *http1.Response) bool {
	public, private := false, false
	for _, f := range resp.Headers {
		if !http1.Is(f.Name, "cache-control") {
			continue
		}
		for directive := range bytes.SplitSeq(f.Value, []byte{','}) {
			name, value, _ := bytes.Cut(bytes.TrimSpace(directive), []byte{'='})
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

func replaceCacheHeaders(resp *http1.Response, control string) {
	resp.Headers = slices.DeleteFunc(resp.Headers, func(f http1.Header) bool {
		const suffix = "cache-control" // as in CDN-Cache-Control (RFC 9213)
		return http1.Is(f.Name[max(len(f.Name)-len(suffix), 0):], suffix) ||
			http1.Is(f.Name, "expires") || http1.Is(f.Name, "surrogate-control")
	})
	resp.Headers = append(resp.Headers, http1.Header{Name: []byte("Cache-Control"), Value: []byte(control)})
}

func (x *exchange) matchesCookie(t balancer.Target) bool {
	s, owner := x.client.shard, cmp.Or(x.info.session.owner, x.info.sticky.cookie)
	for _, key := range s.engine.opts.Secrets() {
		if t.Kind == balancer.KindPeer && owner[:2*macSize] == s.macs.get(key, t) {
			return true
		}
		if t.Kind != balancer.KindPeer && owner == s.cookieForWorker(key, t) {
			return true
		}
	}
	return false
}

func (s *shard) cookieForWorker(key []byte, worker balancer.Target) string {
	return s.macs.get(key, balancer.Target{Kind: balancer.KindPeer, ID: s.engine.opts.Node}) + s.macs.get(key, worker)
}

// signSlot returns the cookie for a worker ID, "app/slot#number". Without the number, it also matches the worker's replacement.
func (s *shard) signSlot(worker string) string {
	slot, _, _ := strings.Cut(worker, "#")
	return s.cookieForWorker(s.engine.opts.Secrets()[0], balancer.Target{Kind: balancer.KindWorker, ID: slot})
}

func (s *shard) signFormerWorker(site *Site) string {
	key := s.engine.opts.Secrets()[0]
	return s.macs.get(key, balancer.Target{Kind: balancer.KindPeer, ID: site.FormerServer}) +
		s.macs.get(key, balancer.Target{Kind: balancer.KindWorker, ID: site.App + "/0"})
}

type stickiness struct {
	cookie    string // value sent by the client
	secure    bool   // the client uses TLS
	isAssumed bool   // the client has sent none, and gets this one
	forwarded bool   // the forwarding peer decides whether and how to set the cookie

	canary *canaryVisit // nil without a canary, and for forwarded requests
}

func (c *client) stickinessOf(r *http1.Request, rt *routeResult) stickiness {
	if c.conn.Peer == "" {
		cookie := findCookie(r, rt.site.derived.cookieName)
		if cookie == "" && rt.site.FormerServer != "" && getHeader(&r.Message, "cookie") != nil {
			return stickiness{cookie: c.shard.signFormerWorker(rt.site), secure: rt.secure, isAssumed: true}
		}
		return stickiness{cookie: cookie, secure: rt.secure}
	}
	switch forwarded := getHeader(&r.Message, headerCookie); len(forwarded) {
	case 0: // the forwarding peer does not know yet that the site has a cookie
		return stickiness{cookie: findCookie(r, rt.site.derived.cookieName), secure: string(getHeader(&r.Message, headerProto)) == "https"}
	case cookieSize:
		return stickiness{cookie: string(forwarded), forwarded: true}
	}
	return stickiness{forwarded: true}
}

// extractCookie returns the cookie for the worker that responded, or "" if the client already has it. A peer reports the value in an
// internal header, which is removed here, because only this node knows the client's connection and the site's response headers.
func (x *exchange) extractCookie(up *upstream, resp *http1.Response) (value string) {
	switch {
	case !x.site.Cookie:
	case up.target.Kind == balancer.KindWorker:
		value = x.client.shard.signSlot(up.target.ID)
	case up.target.Kind == balancer.KindPeer:
		value = string(getHeader(&resp.Message, headerCookie))
		resp.Headers = slices.DeleteFunc(resp.Headers, func(f http1.Header) bool { return isInternalHeader(f.Name) })
	}
	switch sent := x.info.sticky; {
	case x.claim.IsConfined, value == sent.cookie && !sent.isAssumed:
		return ""
	case sent.isAssumed: // a peer reports only a value that differs
		return cmp.Or(value, sent.cookie)
	}
	return value
}

// setCookie adds a non-empty cookie to resp, unless caches could serve it to other clients.
func (s *stickiness) setCookie(resp *http1.Response, name, value string) {
	if value != "" && s.forwarded {
		resp.Headers = append(resp.Headers, http1.Header{Name: []byte(headerCookie), Value: []byte(value)})
		return
	}
	if value == "" || isCacheable(resp) {
		return
	}
	appendCookie(resp, name, value, s.secure)
}

func appendCookie(resp *http1.Response, name, value string, secure bool) {
	attributes := "; Path=/; HttpOnly; SameSite=Lax"
	if secure { // allow cross-site use; SameSite=None requires Secure
		attributes = "; Path=/; HttpOnly; Secure; SameSite=None"
	}
	resp.Headers = append(resp.Headers, http1.Header{Name: []byte("Set-Cookie"), Value: []byte(name + "=" + value + attributes)})
}
