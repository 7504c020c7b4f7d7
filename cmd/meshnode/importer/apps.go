package importer

import (
	"cmp"
	"maps"
	"slices"

	"meshnode/store/spec"
)

// app is one app of the generated app file: a backend and the requests routed to it.
type app struct {
	backend   *backend
	name      string
	hosts     []string
	paths     []string // empty for all
	tls       spec.TLSMode
	keys      []entry       // settings for all requests
	locations []appLocation // settings for specific paths or file names
	redirects []redirect
	port      int    // the program must listen here
	portNote  string // why the port changed; empty if it did not
}

type appLocation struct {
	path string
	keys []entry
}

func (l appLocation) equal(other appLocation) bool {
	return l.path == other.path && slices.Equal(l.keys, other.keys)
}

// routeTable merges the routes of all sites and groups them into apps.
type routeTable struct {
	*siteSet
	hosts     []string                     // in configuration order; "" = any host
	routes    map[string]map[string]*route // by host and path
	tls       map[string]spec.TLSMode
	nameRules map[string][]nameRule // by host
	partial   []partialRoute
	apps      []app
}

// partialRoute matches only some requests for its path, which an app file cannot express.
type partialRoute struct {
	host string
	*route
}

func (s *siteSet) buildApps() []app {
	t := &routeTable{siteSet: s, routes: map[string]map[string]*route{}, tls: map[string]spec.TLSMode{}, nameRules: map[string][]nameRule{}}
	slices.SortStableFunc(s.sites, func(a, b site) int { return cmp.Compare(tlsSortKey(a), tlsSortKey(b)) })
	for _, site := range s.sites {
		t.addSite(site)
	}
	t.attachDeniedRoutes()
	t.notePartialRoutes()
	t.checkRefusals()
	for _, host := range t.hosts {
		t.addHostApps(host)
	}
	t.assignRedirects()
	t.noteUnknownHosts()
	t.noteHTTPSRedirect()
	t.noteStaticFileBehavior()
	notePathVariants(t)
	t.assignNames(t.apps)
	t.assignPorts(t.apps)
	return t.apps
}

func notePathVariants(t *routeTable) {
	isGuard := func(e entry) bool { return e.key == "allow" || e.key == "deny" || e.key == "basic_auth" }
	for _, a := range t.apps {
		if slices.ContainsFunc(a.locations, func(p appLocation) bool { return slices.ContainsFunc(p.keys, isGuard) }) {
			t.notes.addInfo(directive{name: t.sites[0].source.name, pos: t.sites[0].source.pos},
				"access rules also cover other spellings of their paths (upper case, dots, double slashes); exceptions to them do not")
			return
		}
	}
}

// noteUnknownHosts notes that unknown hosts get a 404, whereas NGINX routes them to its first site.
func (t *routeTable) noteUnknownHosts() {
	if len(t.hosts) > 0 && !t.seen.unknownHosts && !slices.Contains(t.hosts, "") {
		t.notes.addInfo(directive{name: t.sites[0].source.name, pos: t.sites[0].source.pos},
			"requests for unknown host names or for an IP address get 404 instead of the first site")
	}
}

func (t *routeTable) noteHTTPSRedirect() {
	idx := slices.IndexFunc(t.sites, func(s site) bool { return s.tls != spec.TLSOff && len(s.routes) > 0 && s.source.name == "server" })
	if idx >= 0 && !t.seen.plainHTTP {
		t.notes.addInfo(directive{name: "server", pos: t.sites[idx].source.pos},
			"NGINX did not listen for plain HTTP; plain HTTP requests are now redirected to https://")
	}
}

func (t *routeTable) noteStaticFileBehavior() {
	for _, host := range t.hosts {
		for _, path := range slices.Sorted(maps.Keys(t.routes[host])) {
			if r := t.routes[host][path]; r.backend != nil &&
				r.backend.root != "" &&
				!r.backend.hasScripts &&
				r.source.name != "" {
				t.notes.addInfo(directive{name: r.source.name, pos: r.source.pos},
					"static files: dotfiles are not served, /about also matches about.html, "+
						"and folder URLs end with a slash")
				return
			}
		}
	}
}

// tlsSortKey sorts TLS sites first. Their routes take precedence, because plain HTTP clients are redirected to HTTPS.
func tlsSortKey(s site) int {
	if s.tls == spec.TLSOff {
		return 1
	}
	return 0
}

func (t *routeTable) addSite(s site) {
	for _, host := range hostKeys(s) {
		added := map[string]bool{}
		for i := range s.routes {
			r := &s.routes[i]
			if r.inexact != "" { // matches only some requests for its path
				t.partial = append(t.partial, partialRoute{host, r})
				continue
			}
			if t.routes[host] == nil {
				t.routes[host] = map[string]*route{}
				t.hosts = append(t.hosts, host)
				t.tls[host] = s.tls
			}
			if existing := t.routes[host][r.path]; existing != nil {
				t.resolveConflict(host, existing, r, added[r.path])
				continue
			}
			t.routes[host][r.path], added[r.path] = r, true
		}
		if t.routes[host] != nil {
			t.nameRules[host] = append(t.nameRules[host], s.nameRules...)
		}
	}
}

func hostKeys(s site) []string {
	if len(s.hosts) == 0 {
		return []string{""}
	}
	return s.hosts
}

// looserLimit returns the more permissive limit; 0 means unlimited and -1 unset.
func looserLimit(a, b int64) int64 {
	if a == 0 || b == 0 {
		return 0
	}
	return max(a, b)
}

// parentRoute returns the most specific other route that covers path, or nil.
func (t *routeTable) parentRoute(host, path string) *route {
	var nearest *route
	for _, p := range slices.Sorted(maps.Keys(t.routes[host])) {
		if p != path &&
			coversPath(p, path) &&
			(nearest == nil || coversPath(nearest.path, p)) {
			nearest = t.routes[host][p]
		}
	}
	return nearest
}

// attachDeniedRoutes gives each access-only route the backend of its nearest ancestor, or drops it: unrouted paths are refused anyway.
func (t *routeTable) attachDeniedRoutes() {
	for _, host := range t.hosts {
		for _, path := range slices.Sorted(maps.Keys(t.routes[host])) {
			r := t.routes[host][path]
			if r.backend != nil {
				continue
			}
			parent := t.parentRoute(host, path)
			for parent != nil && parent.backend == nil {
				parent = t.parentRoute(host, parent.path)
			}
			if parent == nil {
				delete(t.routes[host], path)
				if host != "" {
					t.seen.refusals = append(t.seen.refusals, refusal{[]string{host}, r.source})
				}
				continue
			}
			attached := *r
			attached.backend, attached.rules.strip = parent.backend, parent.rules.strip
			t.routes[host][path] = &attached
		}
	}
}

// notePartialRoutes notes each omitted partial route whose requests end up with a different backend or rules.
func (t *routeTable) notePartialRoutes() {
	for _, p := range t.partial {
		r := t.routes[p.host][p.path]
		if r == nil {
			r = t.parentRoute(p.host, p.path)
		}
		switch {
		case r != nil && p.rules.isRestricted() && !p.rules.hasSameGuards(r.rules):
			t.notes.addUnenforced(p.source, "%s", p.inexact)
		case r == nil || r.backend != p.backend:
			t.notes.addTodo(p.source, "%s", p.inexact)
		case !slices.Equal(p.rules.reqHeaders, r.rules.reqHeaders) || p.rules.strip != r.rules.strip || p.rules.maxBody != r.rules.maxBody:
			t.notes.addTodo(p.source, "%s", p.inexact)
		}
	}
}

// addHostApps builds an app for each backend of host. Hosts with the same backend, paths and rules share an app.
func (t *routeTable) addHostApps(host string) {
	byBackend := map[*backend][]*route{}
	var order []*backend
	for _, path := range slices.Sorted(maps.Keys(t.routes[host])) {
		r := t.routes[host][path]
		if r.backend.isFilesOnly() && !r.backend.hasScripts { // a static site, with no PHP scripts
			r.rules = r.rules.forStaticFiles()
		}
		if byBackend[r.backend] == nil {
			order = append(order, r.backend)
		}
		byBackend[r.backend] = append(byBackend[r.backend], r)
	}
	t.checkNameRules(host, byBackend)
	for _, to := range order {
		next := t.newApp(host, to, byBackend[to])
		idx := slices.IndexFunc(t.apps, func(a app) bool {
			return a.backend == to && slices.Equal(a.paths, next.paths) && slices.Equal(a.keys, next.keys) &&
				slices.EqualFunc(a.locations, next.locations, appLocation.equal) && len(a.hosts) < spec.MaxHosts
		})
		source := byBackend[to][0].source
		if idx < 0 {
			if slices.ContainsFunc(t.apps, func(a app) bool { return a.backend == to }) && !to.isFilesOnly() {
				t.notes.addInfo(source, "this program has different paths or rules on its other hosts, so it becomes separate apps, "+
					"each with its own workers")
			}
			t.apps = append(t.apps, next)
			idx = len(t.apps) - 1
		}
		a := &t.apps[idx]
		if a.tls != spec.TLSOff && next.tls == spec.TLSOff && host != "" {
			t.notes.addTodo(source, "%s was served without TLS; plain HTTP requests are now redirected to https://, "+
				"so clients without TLS need a separate app with tls: off", host)
		}
		if a.tls = mergeTLSModes(a.tls, next.tls); host != "" {
			a.hosts = append(a.hosts, host)
		}
	}
}

// newApp builds the app for one backend of host. Its first path supplies the app-wide settings; routes that differ become locations.
func (t *routeTable) newApp(host string, to *backend, routes []*route) app {
	a := app{backend: to, tls: t.tls[host]}
	for _, r := range routes {
		if parent := t.parentRoute(host, r.path); parent == nil || parent.backend != to {
			a.paths = append(a.paths, r.path)
		}
	}
	base := *t.routes[host][a.paths[0]]
	var respHeaders, reqHeaders []headerChanges
	for _, r := range routes {
		respHeaders, reqHeaders = append(respHeaders, r.rules.respHeaders), append(reqHeaders, r.rules.reqHeaders)
	}
	baseOnly := rules{maxBody: -1} // headers for the first path only; -1 = unset
	base.rules.respHeaders, baseOnly.respHeaders = base.rules.respHeaders.splitCommon(respHeaders)
	base.rules.reqHeaders, baseOnly.reqHeaders = base.rules.reqHeaders.splitCommon(reqHeaders)
	a.keys = slices.Concat(base.rules.toEntries(), base.rules.appWide)
	if len(baseOnly.respHeaders)+len(baseOnly.reqHeaders) > 0 {
		a.locations = append(a.locations, appLocation{base.path, baseOnly.toEntries()})
	}
	for _, r := range routes {
		if r.path == base.path {
			continue
		}
		enclosing := findEnclosing(r, &base, routes)
		t.noteOpenPath(r, enclosing)
		keys := t.checkAppWideKeys(r, base.rules).toLocation(base.rules, enclosing.rules)
		// An empty location is still needed if the route would otherwise get the settings of an enclosing location.
		if parent := t.parentRoute(host, r.path); len(keys) > 0 ||
			(parent != nil && parent.backend == to && parent.path != base.path &&
				len(parent.rules.diffFrom(base.rules)) > 0) ||
			len(baseOnly.respHeaders)+len(baseOnly.reqHeaders) > 0 {
			a.locations = append(a.locations, appLocation{r.path, keys})
		}
	}
	for _, rule := range t.nameRules[host] {
		if rule.appliesTo(to) {
			a.locations = append(a.locations, appLocation{rule.names, rule.keys})
		}
	}
	if slices.Equal(a.paths, []string{"/"}) {
		a.paths = nil
	}
	return a
}

// mergeTLSModes picks the mode for an app whose hosts differ: manual over automatic ("") over off.
func mergeTLSModes(a, b spec.TLSMode) spec.TLSMode {
	order := []spec.TLSMode{spec.TLSOff, "", spec.TLSManual}
	return order[max(slices.Index(order, a), slices.Index(order, b))]
}
