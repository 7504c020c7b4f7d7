package web

import (
	"reflect"
	"slices"
	"strings"

	"meshnode/balancer/web/http1"
)

// A location is a part of a site with its own rules, selected by path prefix or by a name pattern such as "*.php". A request is routed by
// its normalized path, but must satisfy the restrictions of every location that the worker might map the raw path to. See pathForms.

type restrictions struct {
	access  *Access
	auth    *BasicAuth
	limit   *RateLimit
	maxBody int64
}

func (s *Site) ownRestrictions() restrictions {
	set := restrictions{limit: s.Limit, maxBody: s.MaxBody}
	if s.Rules != nil {
		set.access, set.auth = s.Rules.Access, s.Rules.Auth
	}
	return set
}

func (a restrictions) equal(b restrictions) bool {
	return a.limit == b.limit && a.maxBody == b.maxBody && a.access == b.access &&
		(a.auth == b.auth || (b.auth != nil && a.auth.Is(b.auth.users)))
}

// classifyLocations assigns the same class to locations with equal restrictions. It also deduplicates their address rules, so that they can
// be compared by pointer at request time.
func (s *Site) classifyLocations() {
	var classes []restrictions
	classify := func(location *Site) {
		set := location.ownRestrictions()
		if i := slices.IndexFunc(classes, func(c restrictions) bool { return reflect.DeepEqual(c.access, set.access) }); i >= 0 &&
			set.access != nil {
			set.access, location.Rules.Access = classes[i].access, classes[i].access
		}
		if location.derived.class = slices.IndexFunc(classes, set.equal); location.derived.class < 0 {
			location.derived.class, classes = len(classes), append(classes, set)
		}
		s.derived.isStatic = s.derived.isStatic || (location.Rules != nil && location.Rules.IsStatic)
	}
	for _, loc := range append([]prefixRoute{{site: s}}, s.derived.locations...) {
		classify(loc.site)
		for _, byGlob := range loc.site.derived.globRoutes {
			classify(byGlob.site)
		}
	}
	s.derived.hasMixedClasses = len(classes) > 1
}

// locator collects the restrictions that apply to one request.
type locator struct {
	site        *Site // the top-level site
	path        *pathForms
	servesPages bool // /a may resolve to /a.html or /a/index.html
}

// resolveLocation replaces rt.site with the location that serves the request, plus the restrictions of other possible matches.
func (c *client) resolveLocation(r *http1.Request, rt *routeResult) {
	site := rt.site
	if rt.site = site.findLocation(rt.path); !site.derived.hasMixedClasses {
		return
	}
	l := locator{site, &c.shard.scratch.pathForms, ((site.Files != nil && site.Files.HasPages()) || site.derived.isStatic) &&
		canServeFile(r)}
	rt.site = l.restrictByPath(rt.site, "", r.Path, false)
	prefix, visible := "", r.Path // the stripped prefix, and the path that the worker sees
	if rules := rt.site.Rules; rules != nil && rules.StripPrefix != "" {
		stripped := http1.Request{Target: r.Path, Path: r.Path}
		stripPrefix(&stripped, rt.path, rules.StripPrefix)
		prefix, visible = strings.TrimSuffix(rules.StripPrefix, "/"), stripped.Path
		if n := len(prefix); n < len(rt.path) && rt.path[n] != '/' { // with /app*, /appadmin and /app/admin both become /admin
			rt.site = l.restrictByPath(rt.site, prefix, visible, false)
		}
	} else if c.conn.App != "" { // /admin on the app's own port is equivalent to /app/admin on the site
		for _, other := range site.derived.stripPrefixes {
			rt.site = l.restrictByPath(rt.site, other, visible, false)
		}
	}
	if (l.servesPages || (site.Files != nil && canServeFile(r))) &&
		(prefix != "" || len(site.derived.globRoutes) > 0) {
		l.restrictFile(rt, prefix, visible)
	}
}

// restrictFile finds restrictions that apply to a static file by its name or, if a prefix was stripped, by its own URL. If the site also
// has an app, enforcing them would block the app's paths, so the request bypasses the files instead.
func (l locator) restrictFile(rt *routeResult, prefix string, name []byte) {
	file := rt.site
	switch prefixes := l.site.derived.stripPrefixes; {
	case len(prefixes) == 0:
		file = l.restrictByPath(file, "", name, true)
	case slices.Contains(prefixes, prefix):
		file = l.restrictByPath(file, prefix, name, true)
	default:
		for _, stripped := range prefixes {
			file = l.restrictByPath(file, stripped, name, true)
		}
	}
	if l.site.derived.isStatic {
		rt.site = file
		return
	}
	before, after := rt.site.ownRestrictions(), file.ownRestrictions()
	rt.sources.noFiles = before.access != after.access ||
		before.auth != after.auth ||
		(after.auth != nil && file.Rules.authConflict)
}

// restrictByPath returns s plus the restrictions of every location that path may match. If withPages is set, name patterns are also matched
// against the HTML files that path may resolve to.
func (l locator) restrictByPath(s *Site, prefix string, path []byte, withPages bool) *Site {
	if prefix != "" {
		path = slices.Concat([]byte(prefix), path)
	}
	l.path.parsePath(path, l.servesPages)
	for _, loc := range l.site.derived.locations {
		if l.path.mayMatch(loc) {
			if s = s.restrictByLocation(loc.site, l.path, withPages); l.path.alwaysMatches(loc.pathPrefix) {
				return s
			}
		}
	}
	return s.restrictByLocation(l.site, l.path, withPages)
}

// restrictByLocation returns s plus the restrictions that loc, or a name pattern within it, imposes on the path.
func (s *Site) restrictByLocation(loc *Site, p *pathForms, withPages bool) *Site {
	isMatched := false
	for _, byGlob := range loc.derived.globRoutes {
		if isMatched && !byGlob.hasOwnGuard {
			break
		}
		if p.mayMatchGlobs(byGlob.globs) || (withPages && p.pageMatchesGlobs(byGlob.globs)) {
			s = s.mergeRestrictions(byGlob.site)
			isMatched = isMatched || p.alwaysMatchesGlobs(byGlob.globs)
		}
	}
	if isMatched {
		return s
	}
	return s.mergeRestrictions(loc)
}

// mergeRestrictions returns s plus the restrictions of other, without modifying either.
func (s *Site) mergeRestrictions(other *Site) *Site {
	if s.derived.class == other.derived.class {
		return s
	}
	merged, rules, extra := *s, Rules{}, other.ownRestrictions()
	if s.Rules != nil {
		rules = *s.Rules
	}
	merged.Rules = &rules
	if extra.maxBody > 0 && (s.MaxBody == 0 || extra.maxBody < s.MaxBody) {
		merged.MaxBody = extra.maxBody
	}
	if extra.limit != nil && extra.limit != s.Limit && !slices.Contains(s.derived.limits, extra.limit) {
		merged.derived.limits = append(slices.Clip(s.derived.limits), extra.limit)
	}
	if extra.access != nil && extra.access != rules.Access {
		access := *extra.access
		access.also, rules.Access = rules.Access, &access
	}
	if rules.Auth == nil {
		rules.Auth = extra.auth
	} else if extra.auth != nil && !rules.Auth.Is(extra.auth.users) {
		rules.authConflict = true
	}
	return &merged
}

func canServeFile(r *http1.Request) bool {
	return r.Upgrade == nil && (isHead(r) || string(r.Method) == "GET")
}
