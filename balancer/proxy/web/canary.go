package web

import (
	"bytes"
	"slices"
	"time"

	"meshnode/balancer"
	"meshnode/balancer/proxy/web/http1"
)

// Canary is a release that some servers run until it is promoted. A cookie keeps each browser on one side.
type Canary struct {
	ID     string   // ID tells it from other canaries, whose cookies are void. The apps of one deployment share it.
	Cookie string   // Cookie is the name of the cookie.
	Share  int      // Share is the percentage of new clients that get it; 0 leaves that to the balancer.
	Nodes  []string // Nodes are the servers that run it.
}

func (c *Canary) sideOf(node string) balancer.Side {
	if slices.Contains(c.Nodes, node) {
		return balancer.TrialSide
	}
	return balancer.StableSide
}

// canaryVisit is one request during a canary.
type canaryVisit struct {
	*Canary
	side      balancer.Side // that it is meant for
	cookie    balancer.Side // that its cookie names
	secure    bool
	wantsPage bool
	browser   bool

	// A file of this server's release is put off while a server of the other side may answer.
	file Presence
	path []byte
}

// startVisit chooses the side of a client's request.
func (c *Canary) startVisit(s *shard, r *http1.Request, m *routing) *canaryVisit {
	v := &canaryVisit{Canary: c, secure: m.secure, wantsPage: bytes.Contains(field(&r.Head, "accept"), []byte("text/html")),
		browser: field(&r.Head, "sec-fetch-dest") != nil || field(&r.Head, "referer") != nil}
	if value := cookieOf(r, c.Cookie); value != "" {
		for _, key := range s.e.o.Secrets() {
			for _, side := range [...]balancer.Side{balancer.StableSide, balancer.TrialSide} {
				if value == v.cookieValue(s, key, side) {
					v.cookie = side
				}
			}
		}
	}
	switch {
	case v.cookie != balancer.AnySide || c.Share == 0:
		v.side = v.cookie
	case random()%100 < uint64(c.Share):
		v.side = balancer.TrialSide
	default:
		v.side = balancer.StableSide
	}
	return v
}

// kindCanary keeps the MACs of canaries apart from those of servers and workers.
const kindCanary balancer.Kind = 250

// cookieValue is signed, so that a client cannot choose its side.
func (c *Canary) cookieValue(s *shard, key []byte, side balancer.Side) string {
	return s.names.of(key, balancer.Target{Kind: kindCanary, ID: c.ID}) +
		s.names.of(key, balancer.Target{Kind: kindCanary + balancer.Kind(side), ID: c.ID})
}

// putOffFile reports whether a request is meant for another release than that of this server's files.
func (x *exchange) putOffFile(file Presence, path []byte) bool {
	v := x.about.sticky.canary
	if v == nil || v.path != nil || file == MaybeAsset || isChallenge(path) ||
		v.side == balancer.AnySide || v.side == v.sideOf(x.c.s.e.o.Node) {
		return false
	}
	v.file, v.path = file, bytes.Clone(path)
	return true
}

// resumeFile serves the file that was put off if no peer was picked, and reports whether there is one. The worker may not serve files.
func (x *exchange) resumeFile() bool {
	v := x.about.sticky.canary
	if v.file == Absent || x.claimed && x.r.Target.Kind == balancer.KindPeer {
		return false
	}
	file := v.file
	v.file = Absent
	x.release(balancer.DoneInfo{Now: time.Now()})
	x.start(file, v.path)
	return true
}

// markAnswer gives a browser the cookie of the side that has answered. No shared cache may keep that answer, or pages and data of the
// canary: it would hand them to everybody.
func (v *canaryVisit) markAnswer(up *upstream, a *http1.Answer) {
	side := v.sideOf(up.s.e.o.Node)
	if up.t.Kind == balancer.KindPeer {
		side = v.sideOf(up.t.ID)
	}
	kind := field(&a.Head, "content-type")
	isPage := len(kind) >= len("text/html") && http1.Is(kind[:len("text/html")], "text/html") || kind == nil && v.wantsPage
	// A tab that was opened before the canary may never load a page again. A file shows no side: each server may have it.
	isFile := up.t.Kind == kindFiles || field(&a.Head, "last-modified") != nil
	isFirstCall := v.browser && v.cookie == balancer.AnySide && !shared(a) && !isFile
	sets := side != v.cookie && (isPage || isFirstCall)
	caching := field(&a.Head, "cache-control")
	isTried := side == balancer.TrialSide && (isPage ||
		shared(a) && up.t.Kind != kindFiles && !bytes.Contains(caching, []byte("immutable")))
	if (sets || isTried) && !bytes.Contains(caching, []byte("no-store")) {
		replaceCaching(a, "private, no-cache")
	}
	if sets {
		appendCookie(a, v.Cookie, v.cookieValue(up.s, up.s.e.o.Secrets()[0], side), v.secure)
	}
}
