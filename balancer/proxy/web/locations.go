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
	return a.limit == b.limit && a.maxBody == b.maxBody && a.admitsSame(b)
}

func (a guardSet) admitsSame(b guardSet) bool {
	return reflect.DeepEqual(a.access, b.access) && (a.guard == b.guard || b.guard != nil && a.guard.Is(b.guard.users))
}

// classifyLocations gives the same class to the locations of a site that have the same guards and limits.
func (s *Site) classifyLocations() {
	var classes []guardSet
	classify := func(location *Site) {
		set := location.guardSet()
		if location.inner.class = slices.IndexFunc(classes, set.equal); location.inner.class < 0 {
			location.inner.class, classes = len(classes), append(classes, set)
		}
	}
	for _, part := range append([]prefixRoute{{site: s}}, s.inner.parts...) {
		classify(part.site)
		for _, one := range part.site.inner.named {
			classify(one.site)
		}
	}
	s.inner.mixed, s.inner.guardedNames = len(classes) > 1, nil
	for _, one := range s.inner.named {
		if !one.site.isStatic() && !s.guardSet().admitsSame(one.site.guardSet()) {
			s.inner.guardedNames = append(s.inner.guardedNames, one.globs)
		}
	}
	s.inner.servesFiles = s.Files != nil || slices.ContainsFunc(s.inner.parts, func(p prefixRoute) bool { return p.site.isStatic() }) ||
		slices.ContainsFunc(s.inner.named, func(g globRoute) bool { return g.site.isStatic() })
}

// isStatic reports whether the site's workers are known to be our file servers.
func (s *Site) isStatic() bool { return s.Rules != nil && s.Rules.Own }

// locate returns the location of a site that serves a request. path is the request's path in its plain form.
func (s *shard) locate(site *Site, r *http1.Request, path []byte) *Site {
	location := site.part(path)
	if !site.inner.mixed {
		return location
	}
	p := &s.scratch.spelling
	servesFiles := site.inner.servesFiles && readsFile(r)
	p.read(r.Path, servesFiles)
	location = location.restrictWithin(site, p)
	if rules := location.Rules; rules != nil && rules.Strip != "" {
		// The worker gets the same path for /appadmin as for /app/admin if /app* is stripped.
		// The stripped prefix itself gets its index without a redirect, even if its name has an ending.
		n := len(strings.TrimSuffix(rules.Strip, "/"))
		if n < len(path) && path[n] != '/' || n == len(path) && servesFiles && len(p.pages[1]) == 0 {
			stripped := http1.Request{Target: r.Path, Path: r.Path}
			strip(&stripped, path, rules.Strip)
			p.read(slices.Concat(path[:n], stripped.Path), servesFiles)
			location = location.restrictWithin(site, p)
		}
	}
	return location
}

// restrictWithin adds the guards and limits of each location of a site that a path may lie in.
func (s *Site) restrictWithin(site *Site, p *spelling) *Site {
	for _, part := range site.inner.parts {
		if p.mayMatch(part) {
			if s = s.restrictBy(part.site, p); p.mustMatch(part.pathPrefix) {
				return s
			}
		}
	}
	return s.restrictBy(site, p)
}

// restrictBy adds the guards and limits that a part of the site, or a name within it, has for a path.
func (s *Site) restrictBy(part *Site, p *spelling) *Site {
	for _, one := range part.inner.named {
		if p.mayName(one.globs) || one.site.isStatic() && p.namesPage(one.globs) {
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
	if more.access != nil {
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

// hidesPage reports whether a path stands for a page whose name has guards, as /report does for "*.html". The app answers such
// a request. To apply the guards instead would close all paths of the app.
func (s *shard) hidesPage(site *Site, path []byte) bool {
	if len(site.inner.guardedNames) == 0 {
		return false
	}
	p := &s.scratch.spelling
	p.read(path, true)
	return slices.ContainsFunc(site.inner.guardedNames, p.namesPage)
}

// readsFile reports whether a file could answer a request.
func readsFile(r *http1.Request) bool {
	return r.Switch == nil && (isHead(r) || string(r.Method) == "GET")
}
