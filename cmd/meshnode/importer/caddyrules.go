package importer

import (
	"encoding/base64"
	"path"
	"slices"
	"strings"
)

const whyMatcher = "meshnode matches requests only by host, file name, client address and path; check this condition in the app"

// readMatcher narrows sel by the optional matcher in the first argument of d, and also returns the remaining arguments.
func (s *caddySite) readMatcher(d directive, sel selector) (selector, []string) {
	first := d.arg(0)
	isCaddy1 := hasWord("proxy internal ipfilter", d.name) || (d.name == "basicauth" && d.block == nil)
	switch {
	case first == "*", first == "/" && d.name == "proxy":
		return sel, d.restArgs()
	case strings.HasPrefix(first, "/") && isCaddy1: // Caddy 1 paths are prefixes
		return s.selectPaths(sel, []string{first + "*"}), d.restArgs()
	case strings.HasPrefix(first, "/"):
		return s.selectPaths(sel, d.args[:1]), d.restArgs()
	case strings.HasPrefix(first, "@"):
		for _, m := range mergeMatchers(s.matchers[first]) {
			sel = s.applyMatcherLine(sel, m)
		}
		if len(s.matchers[first]) == 0 || (len(sel.hosts) == 0 && len(s.hosts) > 0) {
			sel.inexact = whyMatcher // inexact: why an app file cannot express the matcher
		}
		return sel, d.restArgs()
	}
	return sel, d.args
}

func (s *caddySite) applyMatcherLine(sel selector, m directive) selector {
	switch m.name {
	case "path":
		return s.selectPaths(sel, m.args)
	case "path_regexp":
		paths, names, exact := translateRegexp(m.lastArg())
		sel.pathOrName = len(paths) > 0 && len(names) > 0
		if sel.paths, sel.names = sel.withPrefix(paths), names; !exact || sel.pathOrName {
			sel.inexact = whyMatcher
		}
		if len(paths) == 0 {
			sel.paths = []string{"/"}
		}
	case "host":
		sel.hosts = nil
		for _, word := range m.args {
			if host, ok := normalizeHost(word); ok {
				sel.hosts = append(sel.hosts, host)
			}
		}
	case "remote_ip", "client_ip":
		if len(sel.onlyNets) > 0 { // clients must be in both lists
			sel.inexact = whyMatcher
		}
		sel.onlyNets = sel.readNetworks(m.args)
	case "not":
		inner := m.block
		if len(m.args) > 0 {
			inner = []directive{{name: m.args[0], args: m.restArgs()}}
		}
		if len(inner) == 1 && (inner[0].name == "remote_ip" || inner[0].name == "client_ip") {
			sel.exceptNets = slices.Concat(sel.exceptNets, sel.readNetworks(inner[0].args))
			break
		}
		sel.inexact = whyMatcher
	default:
		sel.inexact = whyMatcher
	}
	return sel
}

func parseNetworks(words []string) (out []string) {
	for _, word := range words {
		switch {
		case word == "forwarded":
		case word == "private_ranges":
			out = append(out, "192.168.0.0/16", "172.16.0.0/12", "10.0.0.0/8", "127.0.0.0/8", "fd00::/8", "::1")
		default:
			if _, ok := parseNetwork(word); ok {
				out = append(out, word)
			}
		}
	}
	return out
}

func (sel selector) accessLists() (allow, deny []string) { return sel.onlyNets, sel.exceptNets }

// selectPaths converts Caddy path patterns into the paths (see coversPath) and file name globs of sel.
func (s *caddySite) selectPaths(sel selector, patterns []string) selector {
	var paths []string
	for _, p := range patterns {
		if name, ok := strings.CutPrefix(p, "*"); ok && !strings.Contains(strings.Trim(name, "*/"), "/") { // *.css, */.git/*
			if !strings.HasPrefix(name, "/") {
				name = "*" + name
			}
			if name = strings.Trim(strings.TrimSuffix(name, "/*"), "/"); isValidNameGlob(name) {
				sel.names = append(sel.names, name)
				continue
			}
			sel.inexact = whyMatcher
			continue
		}
		prefix, wildcard := strings.CutSuffix(p, "*")
		path, ok := normalizePath(prefix)
		switch {
		case !ok:
			sel.inexact = "this path pattern is not supported; add path prefixes like /api to paths in the app file"
			continue
		case !wildcard:
			path = "=" + path
		case path != "/" && !strings.HasSuffix(prefix, "/"):
			path += "*"
		}
		paths = append(paths, path)
	}
	if len(paths) > 0 {
		sel.paths, sel.pathOrName = sel.withPrefix(paths), len(sel.names) > 0
	}
	return sel
}

// readBind translates binding to a non-public address into an allow list of the networks that could reach that address.
func (s *caddySite) readBind(block []directive) {
	for _, d := range block {
		if d.name != "bind" && d.name != "default_bind" {
			continue
		}
		listens := make([]directive, len(d.args))
		for i, word := range d.args {
			listens[i] = directive{name: "listen", args: []string{strings.Replace(word, "unix/", "unix:", 1)}}
		}
		if allowed := (&nginxServer{block: listens}).reachableFrom(); allowed != nil {
			s.notes.addInfo(d, "%s listened only on a private address, so clients from other networks get 403", strings.Join(s.hosts, ", "))
			s.overlays = append(s.overlays, overlay{selector{paths: []string{"/"}}, func(r *rules) {
				if s.mergeAddressRules(d, r, allowed, nil); len(allowed) == 0 {
					r.closedBy = d.name // only Unix sockets: deny all clients
				}
			}})
		} else if !slices.Contains(d.args, "0.0.0.0") {
			s.notes.addInfo(d, infoAllAddresses)
		}
	}
}

// readRule queues a directive as an overlay, a rule change applied once all routes are known. It returns false if d is not a rule.
func (s *caddySite) readRule(d directive, sel selector) bool {
	sel, args := s.readMatcher(d, sel)
	addOverlay := func(apply func(*rules)) {
		if d.name != "encode" && d.name != "gzip" {
			s.noteInexactMatcher(d, sel)
		}
		s.overlays = append(s.overlays, overlay{sel, apply})
	}
	switch d.name {
	case "basicauth", "basic_auth":
		s.readBasicAuth(d, sel)
	case "forward_auth", "jwt", "jwtauth", "authenticate", "authorize", "internal", "ipfilter":
		s.failClosed(d, sel)
	case "abort", "error", "respond":
		return s.readRefusal(d, sel, args)
	case "header", "request_header":
		var changes headerChanges
		for _, line := range headerLines(d, args) {
			if d.name == "request_header" {
				s.readRequestHeader(d, &changes, line)
			} else {
				s.readHeaderChange(d, &changes, line)
			}
		}
		if d.name == "request_header" && slices.ContainsFunc(changes, func(e entry) bool { return e.value == "" }) {
			s.notes.addInfo(d, infoHeaderCleared)
		}
		addOverlay(func(r *rules) {
			to := &r.respHeaders
			if d.name == "request_header" {
				to = &r.reqHeaders
			}
			for _, e := range changes {
				to.set(e.key, e.value)
			}
		})
	case "request_body":
		s.readRequestBody(d, addOverlay)
	case "encode", "gzip":
		addOverlay(func(r *rules) {
			if e := (entry{key: "compress", value: "true"}); !slices.Contains(r.appWide, e) {
				r.appWide = append(r.appWide, e)
			}
		})
	case "uri":
		return sel.isOwnPrefixStrip(d)
	default:
		return false
	}
	return true
}

func (s *caddySite) noteInexactMatcher(d directive, sel selector) {
	switch {
	case sel.inexact != "" && d.name == "request_body":
		s.notes.addUnenforced(d, "%s", sel.inexact)
	case sel.inexact != "":
		s.notes.addTodo(d, "%s", sel.inexact)
	case len(sel.onlyNets)+len(sel.exceptNets) > 0:
		s.notes.addTodo(d, "this now applies to all clients; check the client's address in the app")
	}
}

// readRefusal translates abort, error or respond into access rules. It returns false for a respond that does not deny access.
func (s *caddySite) readRefusal(d directive, sel selector, args []string) bool {
	code := "403"
	for _, word := range args {
		if len(word) == 3 && strings.Trim(word, "0123456789") == "" {
			code = word
		}
	}
	switch {
	case d.name == "respond" &&
		(len(args) == 0 || !isRefusalStatus(code) || !slices.Contains(args, code)):
		return false
	case sel.inexact != "":
		s.failClosed(d, sel)
	case sel.matchesAll() && !sel.beforeHandler && slices.Equal(sel.hosts, s.hosts): // unrouted requests are refused anyway
		s.seen.refusals = append(s.seen.refusals, refusal{s.hosts, d})
	default:
		allow, deny := sel.exceptNets, sel.onlyNets
		if len(allow)+len(deny) == 0 {
			deny = []string{"all"}
		}
		s.overlays = append(s.overlays, overlay{sel, func(r *rules) { s.mergeAddressRules(d, r, allow, deny) }})
	}
	return true
}

func formatUsers(block []directive) string {
	var users headerChanges
	for _, d := range block {
		hash := d.arg(0)
		// Older Caddy versions encode the hash in base64.
		if plain, err := base64.StdEncoding.DecodeString(hash); err == nil && strings.HasPrefix(string(plain), "$") {
			hash = string(plain)
		}
		users = append(users, entry{key: d.name, value: hash})
	}
	return users.formatYAML()
}

func headerLines(d directive, args []string) [][]string {
	if len(args) > 0 {
		return [][]string{args}
	}
	var out [][]string
	for _, c := range d.block {
		if c.name != "defer" && c.name != "match" {
			out = append(out, append([]string{c.name}, c.args...))
		}
	}
	return out
}

// readHeaderChange parses one change: -Name removes a header, +Name adds a value, and ?Name (set if absent) is treated like Name.
func (s *caddySite) readHeaderChange(d directive, to *headerChanges, line []string) {
	name := strings.TrimPrefix(strings.TrimPrefix(line[0], "?"), ">")
	value := ""
	if len(line) > 1 {
		value = line[1]
	}
	switch removed, ok := strings.CutPrefix(name, "-"); {
	case strings.Contains(name, "*"):
		s.notes.addTodo(d, "wildcards are not supported; list each header in the app file")
	case !isValidHeader(strings.TrimPrefix(name, "-"), strings.ReplaceAll(value, "{", ""), false):
		s.notes.addTodo(d, whyFixedHeader)
	case ok:
		to.set(removed, "")
	case len(line) > 2 || strings.Contains(value, "{"):
		s.notes.addTodo(d, whyVariable)
	case value != "":
		to.set(name, value)
	}
}

// applyOverlay changes the rules of the routes that o selects. A selected path inside a wider route gets a route of its own.
func (s *site) applyOverlay(o overlay) {
	if len(o.names) > 0 {
		r := rules{maxBody: -1} // -1 = unset
		o.apply(&r)
		s.nameRules = append(s.nameRules, nameRule{names: strings.Join(o.names, " "), keys: r.toEntries(), source: s.source})
	}
	if o.inexact != "" || (len(o.names) > 0 && !o.pathOrName) {
		return
	}
	for _, p := range o.paths {
		var parent *route
		found := false
		for i := range s.routes {
			r := &s.routes[i]
			switch {
			case r.path == p || coversPath(p, r.path):
				found = found || (r.path == p && r.inexact == "")
				o.apply(&r.rules)
			case r.inexact == "" &&
				coversPath(r.path, p) &&
				(parent == nil || coversPath(parent.path, r.path)):
				parent = r
			}
		}
		if !found && parent != nil {
			child := *parent
			child.path = p
			child.rules = child.rules.clone()
			o.apply(&child.rules)
			s.routes = append(s.routes, child)
		}
	}
}

func (s *caddySite) readFileServer(d directive, sel selector) {
	sel, _ = s.readMatcher(d, sel)
	if slices.Contains(d.args, "browse") {
		s.notes.addInfo(d, infoListing)
	}
	for _, c := range d.block {
		switch c.name {
		case "root":
			sel.root = c.arg(0)
		case "hide":
			names := make([]string, len(c.args))
			for i, word := range c.args {
				if names[i] = path.Base(word); !isValidNameGlob(names[i]) {
					names[i] = "*" + strings.Trim(names[i], "* ") + "*"
				}
			}
			s.overlays = append(s.overlays, overlay{selector{names: names}, func(r *rules) { r.deny = []string{"all"} }})
		case "browse":
			s.notes.addInfo(c, infoListing)
		default:
			if !hasWord(harmlessFileOpts, c.name) {
				s.notes.addTodo(c, whyUnknown)
			}
		}
	}
	if !strings.HasPrefix(sel.root, "/") || strings.Contains(sel.root, "{") {
		s.notes.addTodo(d, whyRelativeRoot)
		return
	}
	if sel.inexact != "" {
		return // the files belong to the site and need no route of their own
	}
	to := s.getOrAddFileBackend(path.Clean(sel.root))
	to.spa = to.spa || sel.spa
	to.hasScripts = to.hasScripts || hasDirective(s.source.block, "php_fastcgi", "php_server", "fastcgi")
	s.addRoutes(d, sel, to, rules{maxBody: -1})
}
