package web

import (
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"

	"meshnode/balancer"
	"meshnode/balancer/stats"
	"meshnode/balancer/web/cache"
	"meshnode/balancer/web/http1"
)

// Site is the HTTP configuration of an app, or of one of its locations (a subset of paths with its own rules).
type Site struct {
	App     string
	Picker  *balancer.Picker
	Secure  bool  // Secure redirects plain HTTP to HTTPS.
	Cookie  bool  // Cookie enables a sticky cookie that pins each client to a worker.
	Cache   bool  // Cache has the pages stored whose headers allow a shared cache to.
	Files   Files // Files, if set, take precedence over workers.
	MaxBody int64 // MaxBody limits request bodies, in bytes; 0 means no limit.
	Rules   *Rules
	// FormerServer, if set, ran the only worker before the site had a cookie. That worker keeps the clients that have other cookies.
	FormerServer string
	// AwaitsCertificate, if set, selects the hosts that get no plain HTTP even while there is no HTTPS to redirect to.
	AwaitsCertificate func(host string) bool
	derived           derivedConfig
	Policy
}

// Route maps hosts and paths to a site.
type Route struct {
	Hosts     []string // Hosts are lower-case names or "*.domain"; empty matches all hosts if Paths is set.
	Paths     []string // Paths are patterns such as "/api", "/api*" or "=/api"; empty matches all paths.
	Site      *Site
	Locations []Location // Locations match by prefix. They never take a path away from another site.
	Named     []Location // Named match by name pattern, for paths outside all Locations. The first match wins.
	// Stripped are the path prefixes that the top-level site strips.
	Stripped []string
	// Counter, if set, counts the requests.
	Counter *stats.Counter
	// Canary, if set, points to the site's current canary, so that a rollout needs no new table.
	Canary *atomic.Pointer[Canary]
	// Hashed, if set, points to the shelf for the hashed files of its releases.
	Hashed *atomic.Pointer[cache.Shelf]
	// Pages, if set, keeps the pages that this server's workers allow it to.
	Pages *cache.Pages
	// FilesEmpty, if set, is true while the site has no static files, so that requests can skip the lookup.
	FilesEmpty *atomic.Bool
}

// Table is the route table, which maps requests to sites. It is immutable; replacing it does not affect open connections.
type Table struct {
	exact, wildcard map[string][]prefixRoute
	aliases         map[string][]prefixRoute
	anyHost         []prefixRoute
	apps            map[string]*Site
}

// prefixRoute maps a path prefix to a site. Lists are sorted with the most specific prefix first.
type prefixRoute struct {
	pathPrefix
	site  *Site
	loose pathPrefix // for locations: the decoded, lower-case prefix used in access checks
}

// derivedConfig is the part of a Site that NewTable fills in.
type derivedConfig struct {
	locations  []prefixRoute
	globRoutes []globRoute // for paths outside all locations

	cookieName string
	counter    *stats.Counter
	canary     *atomic.Pointer[Canary]
	filesEmpty *atomic.Bool
	hashed     *atomic.Pointer[cache.Shelf]
	pages      *cache.Pages
	tableID    uint64 // differs between tables

	refreshesPages bool // for the engine's own request, which replaces a stale page

	class  int          // equal for locations with the same access rules and limits
	limits []*RateLimit // from other locations that the request may match

	hasMixedClasses bool // the site's locations differ in class
	isStatic        bool // the workers are meshnode's file servers
	stripPrefixes   []string
}

func (d *derivedConfig) inherit(parent *derivedConfig) {
	d.cookieName, d.counter, d.canary, d.filesEmpty = parent.cookieName, parent.counter, parent.canary, parent.filesEmpty
	d.hashed, d.pages, d.tableID = parent.hashed, parent.pages, parent.tableID
}

type globRoute struct {
	globs
	site        *Site
	hasOwnGuard bool
}

// NewTable builds a route table. It modifies the sites that routes refer to.
func NewTable(routes []Route) *Table {
	t := &Table{exact: make(map[string][]prefixRoute), wildcard: make(map[string][]prefixRoute), apps: make(map[string]*Site)}
	for _, r := range routes {
		t.apps[r.Site.App] = r.Site
		r.Site.derived.inherit(&derivedConfig{cookieName: cookieNameFor(r), counter: r.Counter, canary: r.Canary, filesEmpty: r.FilesEmpty,
			hashed: r.Hashed, pages: r.Pages, tableID: rand.Uint64()})
		r.Site.derived.locations, r.Site.derived.stripPrefixes = nil, r.Stripped
		r.Site.setNamedLocations(r.Named)
		for _, loc := range r.Locations {
			loc.Site.derived.inherit(&r.Site.derived)
			loc.Site.setNamedLocations(loc.Named)
			prefix := parsePathPrefix(loc.Path)
			r.Site.derived.locations = append(r.Site.derived.locations, prefixRoute{prefix, loc.Site, prefix.toLoose()})
		}
		sortBySpecificity(r.Site.derived.locations)
		r.Site.classifyLocations()
		paths := r.Paths
		if len(paths) == 0 {
			paths = []string{"/"}
		}
		for _, p := range paths {
			entry := prefixRoute{pathPrefix: parsePathPrefix(p), site: r.Site}
			if len(r.Hosts) == 0 && len(r.Paths) > 0 {
				t.anyHost = append(t.anyHost, entry)
			}
			for _, h := range r.Hosts {
				if name, ok := strings.CutPrefix(h, "*."); ok {
					t.wildcard[name] = append(t.wildcard[name], entry)
				} else {
					t.exact[h] = append(t.exact[h], entry)
				}
			}
		}
	}
	for _, list := range t.exact {
		sortBySpecificity(list)
	}
	for _, list := range t.wildcard {
		sortBySpecificity(list)
	}
	sortBySpecificity(t.anyHost)
	return t
}

func sortBySpecificity(list []prefixRoute) {
	slices.SortStableFunc(list, func(a, b prefixRoute) int { return a.compare(b.pathPrefix) })
}

// App returns an app's site, nil if it has none.
func (t *Table) App(name string) *Site { return t.apps[name] }

// Find returns the site for a host and normalized path, or nil. known reports whether any route lists the host.
func (t *Table) Find(host, path []byte) (s *Site, known bool) {
	var b [256]byte
	name := normalizeHost(b[:0], host)
	list, ok := t.exact[string(name)]
	if !ok {
		list, ok = t.aliases[string(name)]
	}
	if ok {
		if s = matchPrefix(list, path); s != nil {
			return s, true
		}
		known = true
	}
	for i, c := range name {
		if c == '.' {
			if list, ok := t.wildcard[string(name[i+1:])]; ok { // most specific domain first
				if s = matchPrefix(list, path); s != nil {
					return s, true
				}
				known = true
			}
		}
	}
	return matchPrefix(t.anyHost, path), known
}

func (s *Site) setNamedLocations(named []Location) {
	s.derived.globRoutes = nil
	for _, entry := range named {
		entry.Site.derived.inherit(&s.derived)
		s.derived.globRoutes = append(s.derived.globRoutes, globRoute{parseGlobs(entry.Path), entry.Site, entry.HasOwnGuard})
	}
}

func (s *Site) hasLocations() bool { return len(s.derived.locations)+len(s.derived.globRoutes) > 0 }

// findLocation returns the location that matches path, or s itself if none does.
func (s *Site) findLocation(path []byte) *Site {
	if p := matchPrefix(s.derived.locations, path); p != nil {
		s = p
	}
	for _, entry := range s.derived.globRoutes {
		if entry.matchesPath(path) {
			return entry.site
		}
	}
	return s
}

func matchPrefix(list []prefixRoute, path []byte) *Site {
	for _, p := range list {
		if p.matchesPath(path) {
			return p.site
		}
	}
	return nil
}

// normalizeHost appends host to b in lower case, without port or trailing dot, up to cap(b).
func normalizeHost(b, host []byte) []byte {
	for i, c := range host {
		if (c == ':' && host[0] != '[') || len(b) == cap(b) {
			break
		}
		if c >= 'A' && c <= 'Z' {
			c += 'a' - 'A'
		}
		b = append(b, c)
		if c == ']' && i > 0 {
			break
		}
	}
	if n := len(b); n > 1 && b[n-1] == '.' {
		b = b[:n-1]
	}
	return b
}

func isHead(r *http1.Request) bool { return string(r.Method) == "HEAD" }
