package importer

import (
	"cmp"
	"slices"
	"strings"
)

// Some routes and sites cannot be represented in an app. This file ensures that their access rules (guards) are not lost silently.

// refusal is a site that refuses the requests for which it has no route.
type refusal struct {
	hosts  []string
	source directive
}

func (r rules) hasSameGuards(o rules) bool {
	return slices.Equal(r.allow, o.allow) &&
		slices.Equal(r.deny, o.deny) &&
		r.auth == o.auth &&
		r.closedBy == o.closedBy &&
		r.rate == o.rate &&
		r.clientCA() == o.clientCA()
}

func (r rules) isRestricted() bool { return r.hasGuards() || r.rate != "" || r.clientCA() != "" }

func (r rules) clientCA() string {
	if at := slices.IndexFunc(r.appWide, func(e entry) bool { return e.key == "client_ca" }); at >= 0 {
		return r.appWide[at].value
	}
	return ""
}

func (r rules) clone() rules {
	r.respHeaders, r.reqHeaders, r.appWide = slices.Clone(r.respHeaders), slices.Clone(r.reqHeaders), slices.Clone(r.appWide)
	return r
}

// resolveConflict decides between two routes for the same host and path. Within one site the guarded route wins; otherwise prev does.
func (t *routeTable) resolveConflict(host string, prev, r *route, sameSite bool) {
	name := cmp.Or(host, "any host")
	switch lost := r.rules.isRestricted() && !r.rules.hasSameGuards(prev.rules); {
	case lost &&
		sameSite &&
		r.rules.hasGuards() &&
		!prev.rules.hasGuards() &&
		(r.backend == nil || r.backend == prev.backend):
		merged := *r
		merged.backend, merged.rules.strip = prev.backend, prev.rules.strip
		t.routes[host][r.path] = &merged
		t.notes.addTodo(r.source, "its access rules now apply to all of %s; narrow them with locations", r.path)
	case lost:
		t.notes.addUnenforced(r.source, "path %s on %s already has different access rules, so these are ignored", r.path, name)
	case prev.backend != r.backend:
		t.notes.addTodo(r.source, "path %s on %s is already routed to another app, so this route is ignored", r.path, name)
	default:
		prev.rules.maxBody = looserLimit(prev.rules.maxBody, r.rules.maxBody)
		if !slices.Equal(prev.rules.reqHeaders, r.rules.reqHeaders) || prev.rules.strip != r.rules.strip {
			t.notes.addInfo(r.source, "path %s on %s already has different request rewrites, so these are ignored", r.path, name)
		}
	}
}

// checkRefusals notes hosts that the original configuration refused, but that reach a wildcard or catch-all app after the import.
func (t *routeTable) checkRefusals() {
	for _, r := range t.seen.refusals {
		for _, host := range r.hosts {
			reached := slices.ContainsFunc(t.hosts, func(other string) bool {
				return other != host &&
					len(t.routes[other]) > 0 &&
					(other == "" || coversHosts([]string{other}, []string{host}))
			})
			if reached && t.routes[host]["/"] == nil {
				t.notes.addUnenforced(r.source, "host %s now reaches a wildcard or catch-all app; give it an app with deny: [all]", host)
			}
		}
	}
}

// checkNameRules notes file name rules that routed to a backend for which the host has no app.
func (t *routeTable) checkNameRules(host string, served map[*backend][]*route) {
	for _, rule := range t.nameRules[host] {
		if rule.backend != nil && served[rule.backend] == nil {
			t.notes.addTodo(rule.source, "routing by file name is not supported, so these requests go to another app; route them by path")
		}
	}
}

// checkAppWideKeys notes app-wide settings that r needs but app lacks. The returned rules deny all clients if r needs another client CA.
func (t *routeTable) checkAppWideKeys(r *route, app rules) rules {
	out := r.rules
	if ca := out.clientCA(); ca != "" && ca != app.clientCA() {
		out.closedBy = "the client certificate" // denies all clients, with this as the reason
		t.notes.addTodo(r.source, "client_ca applies to a whole app, so %s denies all clients; move it to its own host", r.path)
	}
	for _, e := range out.appWide {
		if e.key == "trusted_proxies" && !slices.Contains(app.appWide, e) {
			t.notes.addTodo(r.source, "trusted_proxies applies to a whole app; add these to it: %s", excerptOf(e.value))
		}
	}
	return out
}

func (n nameRule) appliesTo(to *backend) bool {
	hidden := !slices.ContainsFunc(strings.Fields(n.names), func(name string) bool { return name[0] != '.' || name == ".well-known" })
	return (n.backend == nil || n.backend == to || n.hasGuards) &&
		!(to.isFilesOnly() && hidden) // static sites never serve dotfiles
}
