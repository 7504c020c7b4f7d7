package web

import (
	"bytes"
	"slices"
	"time"

	"meshnode/balancer"
	"meshnode/balancer/web/http1"
)

// Canary is a release that runs on only some servers until it is promoted. A cookie keeps each browser on one side: canary or stable.
type Canary struct {
	ID     string   // ID invalidates the cookies of other canaries. All apps of a deployment share it.
	Cookie string   // Cookie is the name of the cookie.
	Share  int      // Share is the percentage of new clients sent to the canary; 0 lets the balancer decide.
	Nodes  []string // Nodes are the servers that run the canary.
}

func (c *Canary) sideOf(node string) balancer.Side {
	if slices.Contains(c.Nodes, node) {
		return balancer.CanarySide
	}
	return balancer.StableSide
}

// canaryVisit is the per-request state while a canary is active.
type canaryVisit struct {
	*Canary
	side       balancer.Side // side that should serve the request; CanarySide is the canary
	cookieSide balancer.Side // side in the client's cookie; AnySide if it has none
	secure     bool          // the client uses TLS
	wantsPage  bool          // the client accepts HTML
	browser    bool
	wantsFile  bool // the browser loads a script, style or font

	// A local static file, deferred while a server on the other side may respond instead.
	file Presence
	path []byte
}

func (c *Canary) newVisit(s *shard, r *http1.Request, rt *routeResult) *canaryVisit {
	destination := getHeader(&r.Message, "sec-fetch-dest")
	v := &canaryVisit{Canary: c, secure: rt.secure, wantsPage: bytes.Contains(getHeader(&r.Message, "accept"), []byte("text/html")),
		browser: destination != nil || getHeader(&r.Message, "referer") != nil}
	switch string(destination) {
	case "script", "style", "font":
		v.wantsFile = true
	}
	if value := findCookie(r, c.Cookie); value != "" {
		for _, key := range s.engine.opts.Secrets() {
			for _, side := range [...]balancer.Side{balancer.StableSide, balancer.CanarySide} {
				if value == v.cookieValue(s, key, side) {
					v.cookieSide = side
				}
			}
		}
	}
	switch {
	case v.cookieSide != balancer.AnySide || c.Share == 0:
		v.side = v.cookieSide
	case randUint64()%100 < uint64(c.Share):
		v.side = balancer.CanarySide
	default:
		v.side = balancer.StableSide
	}
	return v
}

// kindCanary is a pseudo target kind that keeps canary MACs distinct from server and worker MACs.
const kindCanary balancer.Kind = 250

// cookieValue is signed, so that a client cannot choose its side.
func (c *Canary) cookieValue(s *shard, key []byte, side balancer.Side) string {
	return s.macs.get(key, balancer.Target{Kind: kindCanary, ID: c.ID}) +
		s.macs.get(key, balancer.Target{Kind: kindCanary + balancer.Kind(side), ID: c.ID})
}

// deferFile postpones serving a local file if the request is assigned to the other side's release, and reports whether it did. Assets,
// which are identical in all releases, and ACME challenges are never deferred.
func (x *exchange) deferFile(file Presence, path []byte) bool {
	v := x.info.sticky.canary
	if v == nil ||
		v.path != nil ||
		file == MaybeAsset ||
		isChallenge(path) ||
		v.side == balancer.AnySide ||
		v.side == v.sideOf(x.client.shard.engine.opts.Node) {
		return false
	}
	v.file, v.path = file, bytes.Clone(path)
	return true
}

// serveDeferredFile serves the deferred file, if any, unless a peer was picked: a local worker might not serve static files. It reports
// whether it took over the request.
func (x *exchange) serveDeferredFile() bool {
	v := x.info.sticky.canary
	if v.file == Absent || (x.claimed && x.claim.Target.Kind == balancer.KindPeer) {
		return false
	}
	file := v.file
	v.file = Absent
	x.releaseClaim(balancer.DoneInfo{Now: time.Now()})
	x.serveFileOrDispatch(file, v.path)
	return true
}

// markResponse sets the cookie for the side that responded. It marks such responses, and the canary's pages and data, as private, because a
// shared cache would serve them to all clients.
func (v *canaryVisit) markResponse(up *upstream, resp *http1.Response) {
	side := v.sideOf(up.shard.engine.opts.Node)
	if up.target.Kind == balancer.KindPeer {
		side = v.sideOf(up.target.ID)
	}
	ctype := getHeader(&resp.Message, "content-type")
	isPage := (len(ctype) >= len("text/html") && http1.Is(ctype[:len("text/html")], "text/html")) ||
		(ctype == nil && v.wantsPage)
	// A tab opened before the canary may never load another page, so API calls set the cookie too. Files do not: any server may have them.
	// A peer may respond from its kept assets, which have no Last-Modified.
	isFile := up.target.Kind == kindFiles ||
		v.file == Present ||
		v.wantsFile ||
		getHeader(&resp.Message, "last-modified") != nil
	isFirstCall := v.browser &&
		v.cookieSide == balancer.AnySide &&
		!isCacheable(resp) &&
		!isFile
	needsCookie := side != v.cookieSide && (isPage || isFirstCall)
	caching := getHeader(&resp.Message, "cache-control")
	isCanaryContent := side == balancer.CanarySide && (isPage ||
		(isCacheable(resp) && up.target.Kind != kindFiles && !bytes.Contains(caching, []byte("immutable"))))
	if (needsCookie || isCanaryContent) && !bytes.Contains(caching, []byte("no-store")) {
		replaceCacheHeaders(resp, "private, no-cache")
	}
	if needsCookie {
		appendCookie(resp, v.Cookie, v.cookieValue(up.shard, up.shard.engine.opts.Secrets()[0], side), v.secure)
	}
}
