package web

import (
	"reflect"
	"slices"
	"strings"

	"meshnode/balancer/proxy/web/http1"
)

// A request is routed by one form of its path, but it has to pass the guards and limits of every location that its worker
// could take it for. See spelling.

// guardSet is what keeps requests away from workers.
type guardSet struct {
	access  *Access
	guard   *Guard
	limit   *Limit
	maxBody int64
}

func (s *Site) guardSet() guardSet {
	set := guardSet{limit: s.Limit, maxBody: s.MaxBody}
	if s.Rules != nil {
		set.access, set.guard = s.Rules.Access, s.Rules.Guard
	}
	return set
}

func (a guardSet) equal(b guardSet) bool {
	return a.limit == b.limit && a.maxBody == b.maxBody && a.access == b.access && (a.guard == b.guard || b.guard != nil && a.guard.Is(b.guard.users))
}

// classifyLocations gives the same class to the locations of a site that have the same guards and limits. Equal address rules
// become one, so that a request compares them by pointer.
func (s *Site) classifyLocations() {
	var classes []guardSet
	classify := func(location *Site) {
		set := location.guardSet()
		if i := slices.IndexFunc(classes, func(c guardSet) bool { return reflect.DeepEqual(c.access, set.access) }); i >= 0 && set.access != nil {
			set.access, location.Rules.Access = classes[i].access, classes[i].access
		}
		if location.inner.class = slices.IndexFunc(classes, set.equal); location.inner.class < 0 {
			location.inner.class, classes = len(classes), append(classes, set)
		}
		s.inner.static = s.inner.static || location.Rules != nil && location.Rules.Own
	}
	for _, part := range append([]prefixRoute{{site: s}}, s.inner.parts...) {
		classify(part.site)
		for _, one := range part.site.inner.named {
			classify(one.site)
		}
	}
	s.inner.mixed = len(classes) > 1
}

// locator finds the guards of one request.
type locator struct {
	site        *Site // as a whole
	path        *spelling
	servesPages bool // a file may answer for a path that lacks its name
}

// locate replaces the site of a request with the location that serves it.
func (c *client) locate(r *http1.Request, m *routing) {
	site := m.site
	if m.site = site.part(m.path); !site.inner.mixed {
		return
	}
	l := locator{site, &c.s.scratch.spelling, (site.Files != nil && site.Files.HasPages() || site.inner.static) && readsFile(r)}
	m.site = l.restrict(m.site, "", r.Path, false)
	prefix, seen := "", r.Path // what the worker does not see of the path, and what it sees
	if rules := m.site.Rules; rules != nil && rules.Strip != "" {
		stripped := http1.Request{Target: r.Path, Path: r.Path}
		strip(&stripped, m.path, rules.Strip)
		prefix, seen = strings.TrimSuffix(rules.Strip, "/"), stripped.Path
		if n := len(prefix); n < len(m.path) && m.path[n] != '/' { // with /app*, it sees the same for /appadmin as for /app/admin
			m.site = l.restrict(m.site, prefix, seen, false)
		}
	} else if c.arrival.App != "" { // at its own port, it sees for /admin what the site gives it for /app/admin
		for _, other := range site.inner.stripped {
			m.site = l.restrict(m.site, other, seen, false)
		}
	}
	if (l.servesPages || site.Files != nil && readsFile(r)) && (prefix != "" || len(site.inner.named) > 0) {
		l.guardFile(m, prefix, seen)
	}
}

// guardFile looks for guards that a file has by its name, or under its own URL if a location has stripped a prefix. Where an
// app is behind the files, these guards would close paths of the app, so the app answers instead of the file.
func (l locator) guardFile(m *routing, prefix string, name []byte) {
	file := m.site
	switch homes := l.site.inner.stripped; {
	case len(homes) == 0:
		file = l.restrict(file, "", name, true)
	case slices.Contains(homes, prefix):
		file = l.restrict(file, prefix, name, true)
	default:
		for _, home := range homes {
			file = l.restrict(file, home, name, true)
		}
	}
	if l.site.inner.static {
		m.site = file
		return
	}
	was, is := m.site.guardSet(), file.guardSet()
	m.sources.noFiles = was.access != is.access || was.guard != is.guard || is.guard != nil && file.Rules.ambiguous
}

// restrict adds to s the guards and limits of each location that a path may lie in. With namesPages, the names of the pages
// that it stands for count too.
func (l locator) restrict(s *Site, prefix string, path []byte, namesPages bool) *Site {
	if prefix != "" {
		path = slices.Concat([]byte(prefix), path)
	}
	l.path.read(path, l.servesPages)
	for _, part := range l.site.inner.parts {
		if l.path.mayMatch(part) {
			if s = s.restrictBy(part.site, l.path, namesPages); l.path.mustMatch(part.pathPrefix) {
				return s
			}
		}
	}
	return s.restrictBy(l.site, l.path, namesPages)
}

// restrictBy adds the guards and limits that a part of the site, or a name within it, has for a path.
func (s *Site) restrictBy(part *Site, p *spelling, namesPages bool) *Site {
	for _, one := range part.inner.named {
		if p.mayName(one.globs) || namesPages && p.namesPage(one.globs) {
			if s = s.restrict(one.site); p.mustName(one.globs) {
				return s
			}
		}
	}
	return s.restrict(part)
}

// restrict returns a site like s that also has the guards and limits of other.
func (s *Site) restrict(other *Site) *Site {
	if s.inner.class == other.inner.class {
		return s
	}
	both, rules, more := *s, Rules{}, other.guardSet()
	if s.Rules != nil {
		rules = *s.Rules
	}
	both.Rules = &rules
	if more.maxBody > 0 && (s.MaxBody == 0 || more.maxBody < s.MaxBody) {
		both.MaxBody = more.maxBody
	}
	if more.limit != nil && more.limit != s.Limit && !slices.Contains(s.inner.limits, more.limit) {
		both.inner.limits = append(slices.Clip(s.inner.limits), more.limit)
	}
	if more.access != nil && more.access != rules.Access {
		access := *more.access
		access.also, rules.Access = rules.Access, &access
	}
	if rules.Guard == nil {
		rules.Guard = more.guard
	} else if more.guard != nil && !rules.Guard.Is(more.guard.users) {
		rules.ambiguous = true
	}
	return &both
}

// readsFile reports whether a file could answer a request.
func readsFile(r *http1.Request) bool {
	return r.Switch == nil && (isHead(r) || string(r.Method) == "GET")
}
