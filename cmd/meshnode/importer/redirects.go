package importer

import (
	"net/url"
	"slices"
	"strings"

	"meshnode/store/spec"
)

func (t *routeTable) assignRedirects() {
	for _, s := range t.sites {
		for _, rd := range s.redirects {
			for _, host := range hostKeys(s) {
				if rd.host == "" || rd.host == host {
					t.assignPathRedirect(host, rd)
				}
			}
		}
	}
	for _, s := range t.sites {
		if s.redirectTo != "" {
			t.assignSiteRedirect(s)
		}
	}
	for i := range t.apps {
		t.dropWideRedirects(&t.apps[i])
		t.apps[i].mergeRedirects()
		t.dropInvalidRedirects(&t.apps[i])
	}
}

// dropWideRedirects drops redirects of a wildcard host that would also match a more specific host of the app.
func (t *routeTable) dropWideRedirects(a *app) {
	all := slices.Clone(a.redirects)
	a.redirects = slices.DeleteFunc(a.redirects, func(r redirect) bool {
		caught := slices.IndexFunc(a.hosts, func(host string) bool {
			return host != r.host && spec.HostCovers(r.host, host) &&
				!slices.ContainsFunc(all, func(o redirect) bool { return o.host == host && o.from == r.from })
		})
		if caught >= 0 {
			t.notes.addTodo(r.source, "a redirect for %s would also match %s; list each host under redirects in the app file", r.host,
				a.hosts[caught])
		}
		return caught >= 0
	})
}

// dropInvalidRedirects drops redirects that are valid alone but would loop, given the hosts of the app.
func (t *routeTable) dropInvalidRedirects(a *app) {
	if len(a.hosts) == 0 {
		return
	}
	a.redirects = slices.DeleteFunc(a.redirects, func(rd redirect) bool {
		valid := isValidRedirectFor(a.hosts, rd)
		if !valid {
			t.notes.addTodo(rd.source, whyHandleInApp, excerptOf(rd.host+rd.from))
		}
		return !valid
	})
}

func (t *routeTable) assignPathRedirect(host string, rd redirect) {
	path := strings.TrimSuffix(rd.from, "/*")
	if path == "" {
		path = "/"
	}
	r := t.routes[host][path]
	if r == nil {
		r = t.parentRoute(host, path)
	}
	if r == nil || r.backend == nil {
		r = t.routes[host]["/"]
	}
	for i := range t.apps {
		if a := &t.apps[i]; r != nil &&
			a.backend == r.backend &&
			(slices.Contains(a.hosts, host) || host == "") {
			rd.host = host
			if u, err := url.Parse(rd.to); err == nil && host != "" && u.Host == host { // same host: make the target relative
				rd.to = u.RequestURI()
			}
			if !isValidRedirect(rd) {
				t.notes.addTodo(rd.source, whyHandleInApp, excerptOf(rd.from))
				return
			}
			a.redirects = append(a.redirects, rd)
			return
		}
	}
	t.notes.addTodo(rd.source, "no app serves this path; add the path and its redirect to an app")
}

// assignSiteRedirect adds the hosts of a redirect-only site to an app that serves a whole site, preferably the target site.
func (t *routeTable) assignSiteRedirect(s site) {
	u, err := url.Parse(s.redirectTo)
	if err != nil {
		t.notes.addTodo(s.source, whyHandleInApp, "all paths")
		return
	}
	eligible := func(a app) bool { return len(a.paths) == 0 && len(a.hosts) > 0 && len(a.hosts) < spec.MaxHosts }
	idx := slices.IndexFunc(t.apps, func(a app) bool { return eligible(a) && slices.Contains(a.hosts, u.Hostname()) })
	if idx < 0 {
		idx = slices.IndexFunc(t.apps, eligible)
	}
	if idx < 0 {
		t.notes.addTodo(s.source, "no app serves a whole site; add this host and its redirect to an app")
		return
	}
	for _, host := range s.hosts {
		if host == u.Hostname() ||
			slices.ContainsFunc(t.apps, func(a app) bool { return len(a.paths) == 0 && slices.Contains(a.hosts, host) }) {
			continue
		}
		rd := redirect{host: host, from: "/*", to: s.redirectTo, code: s.redirectCode, source: s.source}
		if !isValidRedirect(rd) {
			t.notes.addTodo(s.source, whyHandleInApp, host)
			continue
		}
		a := &t.apps[idx]
		a.hosts, a.redirects = append(a.hosts, host), append(a.redirects, rd)
	}
}

// mergeRedirects removes duplicates, and omits the host from a redirect that applies to all hosts of the app.
func (a *app) mergeRedirects() {
	var out []redirect
	for _, rd := range a.redirects {
		same := func(o redirect) bool { return o.from == rd.from && o.to == rd.to && o.code == rd.code }
		if slices.ContainsFunc(out, func(o redirect) bool { return same(o) && (o.host == "" || o.host == rd.host) }) {
			continue
		}
		if !slices.ContainsFunc(a.hosts, func(host string) bool {
			return !slices.ContainsFunc(a.redirects, func(o redirect) bool { return same(o) && o.host == host })
		}) {
			rd.host = ""
		}
		out = append(out, rd)
	}
	a.redirects = out
}
