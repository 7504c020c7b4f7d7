package rules

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"meshnode/balancer/web"
	"meshnode/store/spec"
)

// Part is a subset of a site's requests with its own settings, like an NGINX location.
type Part struct {
	Path  string   // path prefix; empty matches all requests
	Web   spec.Web // effective settings
	Strip string   // prefix removed before workers see the path, if any
	Port  int      // worker port; 0 means the default
	// AuthOrigin and LimitOrigin name the locations whose password and rate limit apply; empty for the site's.
	AuthOrigin, LimitOrigin string
	HasOwnGuard             bool // a part that matches by name sets a guard, so no other such part takes its place
}

// Parts returns the parts of a site that match by path. See also NamedParts.
func Parts(w spec.Web) (out []Part) {
	locations := slices.DeleteFunc(slices.Collect(maps.Keys(w.Locations)), func(pattern string) bool {
		return !strings.Contains(pattern, "/")
	})
	paths := slices.Clone(locations)
	if w.Rules.StripPath {
		paths = append(paths, w.Paths...)
	}
	slices.Sort(paths)
	for _, path := range slices.Compact(paths) {
		p := Part{Path: path, Web: w}
		if w.Rules.StripPath {
			p.Strip = literalPrefix(web.EnclosingPrefix(path, w.Paths))
		}
		if enclosing := web.EnclosingPrefix(path, locations); enclosing != "" {
			p.applyLocation(enclosing, w.Locations[enclosing])
		}
		for _, location := range listEnclosing(path, locations) {
			p.applyGuards(location, w.Locations[location])
		}
		out = append(out, p)
	}
	return out
}

// StrippedPrefixes returns the path prefixes removed by the site-wide strip_path setting.
func StrippedPrefixes(w spec.Web) (out []string) {
	if w.Rules.StripPath {
		for _, path := range w.Paths {
			out = append(out, strings.TrimSuffix(literalPrefix(path), "/"))
		}
	}
	return out
}

// NamedParts returns the parts within parent that match by file or folder name. Parts that restrict access come first.
func NamedParts(w spec.Web, parent Part) (out []Part) {
	patterns := slices.DeleteFunc(slices.Sorted(maps.Keys(w.Locations)), func(pattern string) bool {
		return strings.Contains(pattern, "/")
	})
	priority := func(pattern string) int {
		if setsGuard(w.Locations[pattern]) {
			return 0
		}
		return 1
	}
	slices.SortStableFunc(patterns, func(a, b string) int { return priority(a) - priority(b) })
	for _, pattern := range patterns {
		p := parent
		p.applyLocation(pattern, w.Locations[pattern])
		p.applyGuards(parent.Path+" "+pattern, w.Locations[pattern])
		p.HasOwnGuard = setsGuard(w.Locations[pattern])
		p.Path, p.Strip, p.Port = parent.Path+" "+pattern, parent.Strip, cmp.Or(p.Port, parent.Port)
		out = append(out, p)
	}
	return out
}

func literalPrefix(pattern string) string {
	return strings.TrimSuffix(strings.TrimPrefix(pattern, "="), "*")
}

// applyLocation overrides the part's settings, other than its guards, with a location's. l.Off names the inherited settings to disable.
func (p *Part) applyLocation(path string, l spec.Location) {
	off := func(key string) bool { return slices.Contains(l.Off, key) }
	w, r := &p.Web, &p.Web.Rules
	r.Headers = mergeHeaders(r.Headers, l.Headers, off("headers"))
	r.RequestHeaders = mergeHeaders(r.RequestHeaders, l.RequestHeaders, off("request_headers"))
	pages := make(map[string]string)
	if !off("error_pages") {
		maps.Copy(pages, r.ErrorPages)
	}
	maps.Copy(pages, l.ErrorPages)
	r.ErrorPages = pages
	if l.StripPath {
		p.Strip = literalPrefix(path)
	} else if off("strip_path") {
		p.Strip = ""
	}
	if l.ResponseTimeout != 0 {
		w.ResponseTimeout = l.ResponseTimeout
	}
	p.Port = l.Port
}

// mergeHeaders puts a location's header changes last, so that they take precedence. off drops the site's changes.
func mergeHeaders(site, location []string, off bool) []string {
	if off {
		return location
	}
	return slices.Concat(site, location)
}
