package importer

import (
	"cmp"
	"os"
	"path"
	"slices"
	"strings"

	"meshnode/store/spec"
)

// location is an NGINX location block during translation. A regular expression that matches several paths yields one for each.
type location struct {
	source  directive
	path    string // /api (whole segments), /api* (string prefix) or =/api (exact)
	names   string // space-separated globs, if the location matches by file or directory name
	inexact string // why an app file cannot express the match; empty if it can
	strip   bool   // strip the matched prefix from the path
}

func (l location) displayPath() string {
	if l.names != "" {
		return excerptOf(l.names)
	}
	return strings.Trim(l.path, "=*")
}

const whyRegexp = "regular expressions are not supported; add path prefixes like /api to paths in the app file"

// readLocations translates the locations in block. If none covers the whole site, the remaining paths are served from root.
func (srv *nginxServer) readLocations(block []directive, s scope) {
	hasCatchAll := false
	for _, d := range block {
		if d.name != "location" || strings.HasPrefix(d.arg(0), "@") {
			continue
		}
		for _, l := range srv.parseLocation(d) {
			if srv.isBuiltIn(l) {
				srv.skipLocation(l, s)
				continue
			}
			hasCatchAll = hasCatchAll ||
				(l.path == "/" && l.inexact == "" && l.names == "")
			srv.readLocation(l, s.enterBlock(d.block), s)
		}
	}
	if !hasCatchAll && s.root != "" {
		srv.addFileRoute(location{source: srv.source, path: "/"}, s, s)
	}
	srv.routes = slices.DeleteFunc(srv.routes, srv.isShadowed)
}

// isBuiltIn reports whether meshnode serves l itself, as it does ACME challenges and error pages.
func (srv *nginxServer) isBuiltIn(l location) bool {
	return strings.HasPrefix(l.path, "/.well-known/acme-challenge") || srv.isErrorPage(strings.TrimPrefix(l.path, "="))
}

// isShadowed reports whether r is unreachable: NGINX prefers regular expressions to prefixes of any length.
func (srv *nginxServer) isShadowed(r route) bool {
	if op := r.source.arg(0); r.source.name != "location" ||
		op == "^~" ||
		strings.HasPrefix(op, "=") ||
		strings.HasPrefix(op, "~") {
		return false
	}
	return slices.ContainsFunc(srv.routes, func(o route) bool {
		if o.inexact != "" || !strings.HasPrefix(o.source.arg(0), "~") || !coversPath(o.path, r.path) {
			return false
		}
		_, _, exact := translateRegexp(o.source.lastArg())
		return exact
	})
}

// parseLocation converts the pattern of a location directive. It returns nil for a path that an app file does not accept.
func (srv *nginxServer) parseLocation(d directive) []location {
	word := d.lastArg()
	modifier := strings.TrimSuffix(d.arg(0), word)
	if len(d.args) == 1 && strings.HasPrefix(word, "=/") { // no space after the modifier
		modifier, word = "=", word[1:]
	}
	if modifier == "~" || modifier == "~*" {
		paths, names, exact := translateRegexp(word)
		var out []location
		for _, p := range paths {
			out = append(out, location{source: d, path: p})
		}
		if names = slices.DeleteFunc(names, func(name string) bool { return !isValidNameGlob(name) }); len(names) > 0 {
			out = append(out, location{source: d, path: "/", names: strings.Join(names, " ")})
		}
		if len(out) == 0 {
			out = []location{{source: d, path: "/"}}
		}
		for i := range out {
			if !exact {
				out[i].inexact = whyRegexp
			}
		}
		return out
	}
	clean, ok := normalizePath(word)
	switch {
	case !ok:
		srv.notes.addTodo(d, "this is not a valid path prefix, like /api")
		return nil
	case modifier == "=":
		clean = "=" + clean
	case clean != "/" && !strings.HasSuffix(word, "/"):
		clean += "*"
	}
	return []location{{source: d, path: clean}}
}

// readLocation translates l. s is the scope inside the location, and parent the scope of the enclosing block.
func (srv *nginxServer) readLocation(l location, s, parent scope) {
	handled, before := false, len(srv.routes)+len(srv.nameRules)
	for _, c := range l.source.block {
		if c.name == "rewrite" && srv.readRewrite(c, strings.Trim(l.path, "=*")) {
			l.strip = true
		}
	}
	if inner := s.last("internal"); inner.name != "" {
		if !hasDirective(srv.block, "auth_request") {
			srv.notes.addTodo(inner, "X-Accel-Redirect to this path is not supported; make the app send these files itself")
		}
		srv.denyLocation(l)
		return
	}
	for _, c := range l.source.block {
		switch c.name {
		case "proxy_pass":
			handled = true
			if s.tryFiles.name != "" {
				srv.notes.addTodo(s.tryFiles, "requests here reach the app with their original path; make the app look for these files")
			}
			if to, passPath := srv.resolveProxyPass(c, s); to != nil {
				srv.addProxyRoute(srv.applyProxyPath(l, c, passPath), to, s, parent)
			}
		case "uwsgi_pass", "scgi_pass", "fastcgi_pass":
			handled = true
			srv.readNonHTTPPass(l, c, s, parent)
		case "return":
			handled = true
			srv.readReturn(c, l)
		case "grpc_pass", "memcached_pass":
			handled = true
			srv.noteUntranslated(c)
		case "alias":
			handled = true
			srv.readAlias(l, c, s, parent)
		case "if":
			handled = srv.readIf(c, s, l) || handled
		case "location", "rewrite":
		default:
			srv.noteUntranslated(c)
		}
	}
	if !handled {
		srv.addFileRoute(l, s, parent)
	}
	returns := slices.ContainsFunc(l.source.block, func(c directive) bool { return c.name == "return" }) // runs before access checks
	if len(srv.routes)+len(srv.nameRules) == before && !returns {
		srv.keepGuards(l, s, parent)
	}
	if l.inexact == whyRegexp &&
		(l.names != "" || l.path != "/") &&
		!srv.buildRules(s).hasSameGuards(srv.buildRules(parent)) {
		srv.notes.addInfo(l.source, "its access rules now apply to %s, which is wider than this expression", cmp.Or(l.names, l.path))
	}
	srv.readNestedLocations(l, s)
}

func (srv *nginxServer) readNestedLocations(l location, s scope) {
	for _, c := range l.source.block {
		if c.name == "location" {
			for _, inner := range srv.parseLocation(c) {
				if srv.isBuiltIn(inner) {
					srv.skipLocation(inner, s)
				} else {
					srv.readLocation(inner, s.enterBlock(c.block), s)
				}
			}
		}
	}
}

// addProxyRoute routes l to a program. For a location like /api/ it also redirects /api to /api/, as NGINX does.
func (srv *nginxServer) addProxyRoute(l location, to *backend, s, parent scope) {
	r := srv.buildRules(s)
	r.strip = l.strip
	if strings.HasPrefix(strings.TrimPrefix(l.path, "="), "/socket.io") { // Socket.IO long polling must stay on one worker
		to.sticky = spec.StickyCookie
	}
	srv.addLocation(l, to, r, parent)
	if l.names == "" &&
		l.inexact == "" &&
		strings.HasSuffix(l.source.lastArg(), "/") &&
		!strings.HasPrefix(l.source.arg(0), "~") &&
		l.path != "/" &&
		!srv.hasLiteralLocation(l.path) {
		srv.redirects = append(srv.redirects, redirect{from: l.path, to: l.path + "/", code: "301", source: l.source})
	}
}

// addLocation records l as a route or, if it matches file names, as a nameRule.
func (srv *nginxServer) addLocation(l location, to *backend, r rules, parent scope) {
	if l.names == "" && (l.inexact == "" || !r.hasGuards()) {
		srv.routes = append(srv.routes, route{path: l.path, backend: to, rules: r, source: l.source, inexact: l.inexact})
		return
	}
	outer := srv.buildRules(parent)
	keys := r.toLocation(outer, outer)
	if l.inexact != "" && r.hasGuards() { // widen the access rules rather than admit a denied client
		if l.names == "" {
			srv.routes = append(srv.routes, route{path: l.path, backend: to, rules: r, source: l.source})
			return
		}
		l.inexact = ""
	}
	if l.inexact != "" && r.rate != srv.buildRules(parent).rate {
		srv.notes.addUnenforced(l.source, "%s", l.inexact)
		return
	}
	if l.inexact != "" {
		srv.notes.addInfo(l.source, "this location's settings are not imported; its paths are served like all others")
		return
	}
	srv.nameRules = append(srv.nameRules, nameRule{names: l.names, backend: to, keys: keys, source: l.source, hasGuards: r.hasGuards()})
}

// applyProxyPath sets l.strip if the path in proxy_pass removes the location's prefix. Any other change of the path gets a note.
func (srv *nginxServer) applyProxyPath(l location, d directive, passPath string) location {
	prefix := strings.TrimRight(strings.TrimPrefix(l.path, "="), "*")
	switch {
	case passPath == "" || path.Clean(passPath) == prefix:
	case passPath == "/" && !strings.HasPrefix(l.path, "="):
		l.strip = true
	default:
		srv.notes.addTodo(d, "the app gets %s/x where NGINX sent %s/x; adjust its routes (Express: app.use('%s', ...))", prefix,
			strings.TrimSuffix(passPath, "/"), prefix)
	}
	return l
}

func (srv *nginxServer) readNonHTTPPass(l location, d directive, s, parent scope) {
	if d.name == "fastcgi_pass" { // PHP: addFileRoute marks the root as containing scripts
		srv.notes.addTodo(d, "PHP-FPM needs FastCGI, which is not supported; serve PHP over HTTP (FrankenPHP, "+
			"or php -S for a small site), or keep this site on NGINX")
		if l.names == "" && s.root != "" {
			srv.addFileRoute(l, s, parent)
		}
		return
	}
	word := strings.TrimPrefix(d.arg(0), "//")
	to := srv.upstreams[word]
	if addr, ok := normalizeAddr(word); to == nil && ok {
		to = srv.siteSet.getOrAddProgram(containerName(addr), []string{addr})
	}
	if to == nil {
		srv.noteUntranslated(d)
		return
	}
	to.protocol = strings.TrimSuffix(d.name, "_pass")
	srv.notes.addTodo(d, "%s is not supported; make the program serve HTTP (uWSGI: --http-socket 127.0.0.1:$PORT)", to.protocol)
	srv.addProxyRoute(l, to, s, parent)
}

func (srv *nginxServer) readAlias(l location, d directive, s, parent scope) {
	dir := path.Clean(s.expandVars(d.arg(0)))
	prefix := strings.Trim(l.path, "=*")
	switch {
	case !strings.HasPrefix(dir, "/") || strings.Contains(dir, "$"):
		srv.notes.addTodo(d, whyRelativeRoot)
	case l.inexact != "" || l.names != "":
		srv.notes.addTodo(d, "this pattern cannot be imported; add an app with a path prefix in paths, and root: %s", excerptOf(dir))
	case path.Ext(dir) != "" &&
		path.Base(dir) == path.Base(prefix) &&
		path.Dir(prefix) == "/" &&
		len(srv.hosts) > 0: // one file
		s.root, l.path = path.Dir(dir), "="+prefix
		srv.addFileRoute(l, s, parent)
	case path.Ext(dir) != "" && !strings.HasSuffix(d.arg(0), "/") && strings.HasPrefix(l.path, "="):
		srv.notes.addTodo(d, "a file cannot be served under another name; put it in a root folder as %s", excerptOf(prefix))
	default:
		s.root, l.strip = dir, true
		s.tryFiles = directive{}
		if l.path = prefix; !strings.HasPrefix(l.source.arg(0), "~") {
			srv.addFileRoute(l, s, parent)
		}
	}
}

// addFileRoute translates a location that serves files, possibly with a fallback to the program of a named location.
func (srv *nginxServer) addFileRoute(l location, s, parent scope) {
	s.tryFiles = effectiveTryFiles(s)
	last := s.tryFiles.lastArg()
	if named, ok := srv.named[last]; ok {
		inner := s.enterNamed(named)
		for _, c := range named.block {
			if c.name != "proxy_pass" && c.name != "uwsgi_pass" {
				srv.noteUntranslated(c)
				continue
			}
			to, _ := srv.resolveProxyPass(directive{name: c.name, args: []string{"http://" + strings.TrimPrefix(c.arg(0), "http://")},
				pos: c.pos}, inner)
			if to == nil {
				return
			}
			if s.root != "" && l.path == "/" && l.names == "" {
				to = srv.backendWithRoot(to, path.Clean(s.root))
				if _, err := os.Stat(path.Join(s.root, "index.html")); err == nil &&
					!slices.ContainsFunc(s.tryFiles.args, func(a string) bool { return strings.HasPrefix(a, "$uri/") }) {
					srv.notes.addTodo(s.tryFiles,
						"%s/index.html is now served at / instead of the app's home page; move it if the app has one", excerptOf(s.root))
				}
			}
			srv.addProxyRoute(l, to, inner, parent)
		}
		return
	}
	r := srv.buildRules(s)
	r.strip = l.strip
	switch {
	case l.names != "":
		if keys := r.diffFrom(srv.buildRules(parent)); len(keys) > 0 {
			srv.nameRules = append(srv.nameRules, nameRule{names: l.names, keys: keys, source: l.source})
		}
	case len(r.deny) == 1 &&
		r.deny[0] == "all" &&
		len(r.allow) == 0 &&
		r.closedBy == "":
		srv.denyLocation(l)
	case s.root == "":
		if l.path != "/" && l.inexact == "" {
			srv.notes.addInfo(l.source, "this location has no root folder; its requests now reach the app")
		}
	case !strings.HasPrefix(s.root, "/"):
		srv.notes.addTodo(directive{name: "root", args: []string{s.root}, pos: l.source.pos}, whyRelativeRoot)
	case l.inexact != "" && !r.hasGuards(): // the files belong to the site and need no route of their own
		if r.rate != srv.buildRules(parent).rate {
			srv.notes.addUnenforced(l.source, "%s", l.inexact)
		}
	default:
		to := srv.siteSet.getOrAddFileBackend(path.Clean(s.root))
		to.hasScripts = to.hasScripts || srv.usesFastCGI()
		to.spa = to.spa ||
			slices.ContainsFunc(s.tryFiles.args, func(a string) bool { return strings.HasPrefix(a, "/") && strings.Contains(a, ".htm") })
		srv.routes = append(srv.routes, route{path: l.path, backend: to, rules: r, source: l.source})
	}
}

// effectiveTryFiles returns an error_page for 404 that acts like try_files, or else the try_files of s.
func effectiveTryFiles(s scope) directive {
	for _, d := range s.groups["error_page"] {
		if slices.Contains(d.args, "404") && (strings.HasPrefix(d.lastArg(), "@") || d.lastArg() == "/index.html") {
			return d
		}
	}
	return s.tryFiles
}

func (srv *nginxServer) usesFastCGI() bool { return hasDirective(srv.block, "fastcgi_pass") }
