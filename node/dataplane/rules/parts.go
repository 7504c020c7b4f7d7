package rules

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"meshnode/balancer/proxy/web"
	"meshnode/store/spec"
)

// Part is a part of a site: the requests whose paths begin with a certain one.
type Part struct {
	Path    string   // Path with which they begin; empty = all.
	Web     spec.Web // Web is what holds for them.
	Strip   string   // Strip is the beginning that workers do not see; empty = they see all.
	Port    int      // Port of a worker that gets them; 0 = the usual one.
	Limited bool     // Limited: its requests are counted apart from the site's.
}

// Parts are the parts of a site that have rules of their own, by path: see Named.
func Parts(w spec.Web) (out []Part) {
	locations := slices.DeleteFunc(slices.Collect(maps.Keys(w.Locations)), func(word string) bool { return !strings.Contains(word, "/") })
	paths := slices.Clone(locations)
	if w.Rules.StripPath {
		paths = append(paths, w.Paths...)
	}
	slices.Sort(paths)
	for _, path := range slices.Compact(paths) {
		p := Part{Path: path, Web: w}
		if w.Rules.StripPath {
			p.Strip = letters(web.Around(path, w.Paths))
		}
		if at := web.Around(path, locations); at != "" {
			p.lay(at, w.Locations[at])
		}
		out = append(out, p)
	}
	return out
}

// Stripped are the prefixes that a site as a whole takes off its paths.
func Stripped(w spec.Web) (out []string) {
	if w.Rules.StripPath {
		for _, path := range w.Paths {
			out = append(out, strings.TrimSuffix(letters(path), "/"))
		}
	}
	return out
}

// Named are the parts of a site, or of one of its parts, that are files and folders with certain names. What keeps clients out comes first.
func Named(w spec.Web, around Part) (out []Part) {
	words := slices.DeleteFunc(slices.Sorted(maps.Keys(w.Locations)), func(word string) bool { return strings.Contains(word, "/") })
	guards := func(word string) int {
		if l := w.Locations[word]; len(l.Allow)+len(l.Deny)+len(l.Users) > 0 {
			return 0
		}
		return 1
	}
	slices.SortStableFunc(words, func(a, b string) int { return guards(a) - guards(b) })
	for _, word := range words {
		p := around
		p.lay(word, w.Locations[word])
		p.Path, p.Strip, p.Port = around.Path+" "+word, around.Strip, cmp.Or(p.Port, around.Port)
		out = append(out, p)
	}
	return out
}

// letters is the prefix that all matching paths share.
func letters(beginning string) string {
	return strings.TrimSuffix(strings.TrimPrefix(beginning, "="), "*")
}

// lay lays a location over what the site says.
func (p *Part) lay(path string, l spec.Location) {
	off := func(key string) bool { return slices.Contains(l.Off, key) }
	w, r := &p.Web, &p.Web.Rules
	r.Headers = fields(r.Headers, l.Headers, off("headers"))
	r.RequestHeaders = fields(r.RequestHeaders, l.RequestHeaders, off("request_headers"))
	if len(l.Allow)+len(l.Deny) > 0 {
		r.Allow, r.Deny = l.Allow, l.Deny
	}
	if off("allow") {
		r.Allow = nil
	}
	if off("deny") {
		r.Deny = nil
	}
	if len(l.Users) > 0 || off("basic_auth") {
		r.Users = l.Users
	}
	pages := make(map[string]string)
	if !off("error_pages") {
		maps.Copy(pages, r.ErrorPages)
	}
	maps.Copy(pages, l.ErrorPages)
	r.ErrorPages = pages
	if l.StripPath {
		p.Strip = letters(path)
	} else if off("strip_path") {
		p.Strip = ""
	}
	if l.MaxBody > 0 || off("max_body") {
		w.MaxBody = l.MaxBody
	}
	if l.ResponseTimeout != 0 {
		w.ResponseTimeout = l.ResponseTimeout
	}
	if l.RateLimit != (spec.Rate{}) || off("rate_limit") {
		w.RateLimit, p.Limited = l.RateLimit, true
	}
	p.Port = l.Port
}

// fields are the changes of a site followed by a location's changes, which take precedence.
func fields(site, here []string, off bool) []string {
	if off {
		return here
	}
	return slices.Concat(site, here)
}
