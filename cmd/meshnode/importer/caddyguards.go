package importer

import (
	"cmp"
	"slices"
	"strings"

	"meshnode/store/spec"
)

// addGuard queues an access rule until all routes are known. If an app file cannot express the matcher, the rule covers more requests.
func (s *caddySite) addGuard(d directive, sel selector, apply func(*rules)) {
	if sel.inexact != "" || len(sel.onlyNets)+len(sel.exceptNets) > 0 {
		s.notes.addTodo(directive{name: d.name, args: d.args[:min(1, len(d.args))], pos: d.pos},
			"its matcher cannot be imported, so the rule applies to more requests than before; narrow it with locations")
		sel.inexact = ""
	}
	s.overlays = append(s.overlays, overlay{sel, apply})
}

// failClosed denies all selected requests because d cannot be translated. The operator must then write the access rules.
func (s *caddySite) failClosed(d directive, sel selector) {
	s.notes.addTodo(d, whyClosed)
	sel.inexact = ""
	s.overlays = append(s.overlays, overlay{sel, func(r *rules) { r.closedBy = d.name }}) // closedBy denies all clients
}

func (s *caddySite) readBasicAuth(d directive, sel selector) {
	redacted := directive{name: d.name, pos: d.pos} // in Caddy 1 the arguments contain a password
	unreadable := func(c directive) bool {
		return c.name == "import" || len(c.args) != 1 || strings.Contains(c.arg(0), "{")
	}
	if len(d.block) == 0 || slices.ContainsFunc(d.block, unreadable) || slices.Contains(d.args, "argon2id") {
		s.failClosed(redacted, sel)
		return
	}
	s.addGuard(d, sel, func(r *rules) {
		if r.auth != "" && r.auth != formatUsers(d.block) {
			s.notes.addTodo(redacted, whyClosed)
			r.closedBy = d.name
		}
		r.auth = formatUsers(d.block)
	})
}

// mergeAddressRules adds allow and deny to r. Clients must pass both old and new rules; if the lists cannot express that, all are denied.
func (s *caddySite) mergeAddressRules(d directive, r *rules, allow, deny []string) {
	switch {
	case len(r.allow)+len(r.deny) == 0 || slices.Contains(deny, "all"):
		r.allow, r.deny = allow, deny
	case slices.Contains(r.deny, "all") || (slices.Equal(r.allow, allow) && slices.Equal(r.deny, deny)):
	case len(r.allow)+len(allow) == 0:
		r.deny = slices.Concat(r.deny, deny)
	default:
		s.notes.addTodo(d, whyClosed)
		r.closedBy = d.name
	}
}

func (s *caddySite) readClientAuth(d directive) {
	wholeSite := selector{paths: []string{"/"}}
	var files []string
	for _, c := range d.block {
		switch {
		case c.name == "trusted_ca_cert_file":
			files = append(files, c.args...)
		case c.name == "trust_pool" && c.arg(0) == "file":
			files = append(files, c.restArgs()...)
			for _, inner := range c.block {
				files = append(files, inner.args...)
			}
		case c.name == "mode" && c.arg(0) == "require_and_verify":
		case c.name == "mode":
			s.notes.addTodo(c, "client_ca requires a valid certificate from every client; remove it if certificates are optional")
		default: // it may refuse certificates that client_ca would admit
			s.failClosed(c, wholeSite)
		}
	}
	if len(files) == 0 {
		s.notes.addTodo(d, "set client_ca in the app file to the CA's certificate file")
		s.overlays = append(s.overlays, overlay{wholeSite, func(r *rules) { r.closedBy = d.name }})
		return
	}
	if len(files) > 1 {
		s.notes.addTodo(d, "client_ca takes one file; append these files to it: %s", excerptOf(strings.Join(files[1:], ", ")))
	}
	s.overlays = append(s.overlays,
		overlay{wholeSite, func(r *rules) { r.appWide = append(r.appWide, entry{key: "client_ca", value: quoteYAML(files[0])}) }})
}

func (s *caddySite) applyOverlays() {
	for _, o := range s.overlays {
		if len(o.hosts) > 0 && !slices.Equal(o.hosts, s.hosts) {
			s.splitHosts(o.hosts)
		}
	}
	for _, sub := range s.subsites {
		for _, o := range s.overlays {
			if len(o.hosts) == 0 || slices.Equal(o.hosts, s.hosts) || coversHosts(o.hosts, sub.hosts) {
				sub.applyOverlay(o)
			}
		}
	}
}

// coversHosts reports whether every host of inner is among outer. An empty list stands for all hosts.
func coversHosts(outer, inner []string) bool {
	return len(outer) == 0 || (len(inner) > 0 && !slices.ContainsFunc(inner, func(host string) bool {
		return !slices.ContainsFunc(outer, func(h string) bool { return h == host || spec.HostCovers(h, host) })
	}))
}

// splitHosts moves hosts into a subsite with its own copy of the routes, so that a rule for them does not affect other hosts.
func (s *caddySite) splitHosts(hosts []string) {
	for _, from := range slices.Clone(s.subsites) {
		if from.redirectTo != "" || coversHosts(hosts, from.hosts) {
			continue
		}
		var selected, others []string
		for _, host := range hosts {
			if coversHosts(from.hosts, []string{host}) {
				selected = append(selected, host)
			}
		}
		for _, host := range from.hosts {
			if !coversHosts(hosts, []string{host}) {
				others = append(others, host)
			} else if !slices.Contains(selected, host) {
				selected = append(selected, host)
			}
		}
		if len(selected) == 0 {
			continue
		}
		from.hosts = others
		split := s.getOrAddSubsite(selected)
		split.redirects = append(split.redirects, from.redirects...)
		for _, r := range from.routes {
			if !slices.ContainsFunc(split.routes, func(prev route) bool { return prev.path == r.path && prev.inexact == "" }) {
				r.rules = r.rules.clone()
				split.routes = append(split.routes, r)
			}
		}
	}
}

// mergeMatchers joins the lines of a matcher that Caddy reads as one list.
func mergeMatchers(lines []directive) (out []directive) {
	for _, m := range lines {
		idx := slices.IndexFunc(out, func(prev directive) bool { return prev.name == m.name })
		if idx < 0 || !slices.Contains([]string{"path", "host", "remote_ip", "client_ip"}, m.name) {
			out = append(out, m)
			continue
		}
		out[idx].args = slices.Concat(out[idx].args, m.args)
	}
	return out
}

// readNetworks returns the networks in words, and marks the selector as inexact if a word cannot be parsed.
func (sel *selector) readNetworks(words []string) []string {
	if slices.ContainsFunc(words, func(word string) bool { return len(parseNetworks([]string{word})) == 0 && word != "forwarded" }) {
		sel.inexact = whyMatcher
	}
	return parseNetworks(words)
}

// withPrefix converts the paths seen by a matcher inside handle_path back to the paths that clients request.
func (sel selector) withPrefix(paths []string) []string {
	out := make([]string, len(paths))
	for i, p := range paths {
		rest, exact := strings.CutPrefix(p, "=")
		if out[i] = cmp.Or(strings.TrimSuffix(sel.prefix+rest, "/"), "/"); exact {
			out[i] = "=" + out[i]
		}
	}
	return out
}
