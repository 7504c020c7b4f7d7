package importer

import (
	"maps"
	"net"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"meshnode/store/spec"
)

type nginxImporter struct {
	*siteSet
	reasons   reasons
	upstreams map[string]*backend
	global    nginxGlobals
}

type nginxGlobals struct {
	zones   map[string]directive // limit_req_zone and limit_conn_zone, by zone name
	baseDir string               // for relative paths
	missing []string             // missing includes that already have a note
}

// scope holds the settings in effect in a block, including inherited ones.
type scope struct {
	root     string
	tryFiles directive
	vars     map[string]string
	groups   map[string][]directive // by inheritanceGroup
}

// inheritanceGroup returns the key of a directive in scope.groups, or "" if it is not kept there. A block inherits a group as a whole,
// unless it has a directive of that group itself.
func inheritanceGroup(name string) string {
	switch name {
	case "deny":
		return "allow"
	case "brotli":
		return "gzip"
	case "more_clear_headers":
		return "more_set_headers"
	case "more_clear_input_headers":
		return "more_set_input_headers"
	case "allow", "auth_basic", "auth_basic_user_file", "satisfy", "add_header", "expires", "more_set_headers", "proxy_hide_header",
		"proxy_set_header", "more_set_input_headers",
		"error_page", "client_max_body_size", "proxy_read_timeout", "limit_req", "limit_conn", "gzip", "ssl_verify_client",
		"ssl_client_certificate", "set_real_ip_from",
		"proxy_intercept_errors", "internal", "ssl_trusted_certificate", "ssl_verify_depth", "ssl_crl", "ssl_ocsp", "real_ip_header":
		return name
	}
	if slices.Contains(strings.Fields(unsupportedGuards), name) {
		return name
	}
	return ""
}

func (s scope) enterBlock(block []directive) scope {
	s.vars, s.groups = maps.Clone(s.vars), maps.Clone(s.groups)
	s.tryFiles = directive{} // never inherited
	own := map[string][]directive{}
	for _, d := range block {
		if name := inheritanceGroup(d.name); name != "" {
			own[name] = append(own[name], d)
		}
		switch d.name {
		case "root":
			s.root = s.expandVars(d.arg(0))
		case "try_files":
			s.tryFiles = d
		case "set":
			if name, value := d.arg(0), s.expandVars(d.arg(1)); strings.HasPrefix(name, "$") && len(name) > 1 && len(value) < maxWordLen {
				s.vars[name] = value
			}
		}
	}
	for _, d := range block {
		if d.name != "if" {
			continue
		}
		if isAccessCheck(d) {
			s.groups[failClosedGroup] = append(slices.Clone(s.groups[failClosedGroup]), d) // untranslatable: deny all clients
		}
		for _, c := range d.block {
			if c.name == "set" { // its value depends on the request
				delete(s.vars, c.arg(0))
			}
		}
	}
	delete(s.groups, "internal") // internal and limit_except are not inherited
	delete(s.groups, "limit_except")
	for name, all := range own {
		if strings.HasPrefix(name, "more_") { // the headers-more module adds to inherited directives
			all = append(slices.Clone(s.groups[name]), all...)
		}
		s.groups[name] = all
	}
	return s
}

// last returns the last directive of the named group, or the zero directive.
func (s scope) last(name string) directive {
	if all := s.groups[name]; len(all) > 0 {
		return all[len(all)-1]
	}
	return directive{}
}

func (s scope) expandVars(word string) string {
	for _, name := range slices.SortedFunc(maps.Keys(s.vars), func(a, b string) int { return len(b) - len(a) }) {
		if len(word) < maxWordLen {
			word = strings.ReplaceAll(strings.ReplaceAll(word, "${"+name[1:]+"}", s.vars[name]), name, s.vars[name])
		}
	}
	return word
}

func importNginx(out *siteSet, block []directive, baseDir string) {
	n := &nginxImporter{siteSet: out, reasons: nginxReasons(), upstreams: map[string]*backend{},
		global: nginxGlobals{zones: map[string]directive{}, baseDir: baseDir}}
	n.collectUpstreamsAndZones(block)
	has := func(name string) bool {
		return slices.ContainsFunc(block, func(d directive) bool { return d.name == name })
	}
	s := scope{vars: map[string]string{}, groups: map[string][]directive{}}.enterBlock(block)
	if has("location") && !has("server") && !has("http") { // a fragment meant to be included in a server block
		n.readServer(directive{name: block[0].name, block: block, pos: block[0].pos}, s)
		return
	}
	n.readTopLevel(block, s)
}

func (n *nginxImporter) readTopLevel(block []directive, s scope) {
	for _, d := range block {
		switch d.name {
		case "http":
			n.readTopLevel(d.block, s.enterBlock(d.block))
		case "server":
			n.readServer(d, s.enterBlock(d.block))
		case "upstream":
		case "location":
			n.notes.addTodo(d, "this location is outside a server block; import the file that includes this one")
		default:
			n.noteUntranslated(d)
		}
	}
}

// defaultKeepalive is meshnode's timeout for idle client connections, in seconds. A load balancer in front may rely on a longer one.
const defaultKeepalive = 75

// noteUntranslated adds a note for d, unless d is harmless or handled elsewhere.
func (n *nginxImporter) noteUntranslated(d directive) {
	r, known := n.reasons[d.name]
	if secs, ok := parseSeconds(d.arg(0)); d.name == "keepalive_timeout" && ok && secs > defaultKeepalive {
		n.notes.addTodo(d, "idle client connections are closed after %d s; to keep them longer: meshnode set keepalive_timeout=%ds",
			defaultKeepalive, secs)
		return
	}
	if byArgs, ok := reasonFromArgs(d); ok {
		r = byArgs
	}
	switch {
	case d.name == "include":
		if !slices.Contains(n.global.missing, d.arg(0)) {
			n.global.missing = append(n.global.missing, d.arg(0))
			n.notes.addTodo(d, "there is no such file; copy it here as well, or import the configuration on its server")
		}
	case !known:
		n.notes.addTodo(d, whyUnknown)
	case r.info && r.needsNote(d):
		n.notes.addInfo(directive{name: d.name, pos: d.pos}, "%s", r.why)
	default:
		n.notes.addForReason(d, r)
	}
}

var durationPartRE = regexp.MustCompile(`^(\d+)(ms|[smhdwMy])?`)

// parseSeconds parses an NGINX duration like 1h30m. Milliseconds are ignored.
func parseSeconds(word string) (sum int64, ok bool) {
	for word != "" {
		m := durationPartRE.FindStringSubmatch(word)
		if m == nil {
			return 0, false
		}
		n, err := strconv.ParseInt(m[1], 10, 32)
		if err != nil {
			return 0, false
		}
		sum += n * map[string]int64{"": 1, "s": 1, "m": 60, "h": 3600, "d": 86400, "w": 7 * 86400, "M": 30 * 86400, "y": 365 * 86400}[m[2]]
		word, ok = word[len(m[0]):], true
	}
	return sum, ok
}

func (n *nginxImporter) collectUpstreamsAndZones(block []directive) {
	for _, d := range block {
		if d.name == "http" || d.name == "server" {
			n.collectUpstreamsAndZones(d.block)
		}
		if d.name == "upstream" {
			n.readUpstream(d)
		}
		if d.name == "limit_req_zone" || d.name == "limit_conn_zone" {
			for _, word := range d.args {
				if name, ok := strings.CutPrefix(word, "zone="); ok {
					name, _, _ = strings.Cut(name, ":")
					n.global.zones[name] = d
				}
			}
		}
	}
}

func (n *nginxImporter) readUpstream(u directive) {
	var addrs []string
	sticky := spec.Sticky("")
	for _, d := range u.block {
		switch d.name {
		case "server":
			addr, ok := normalizeAddr(d.arg(0))
			if !ok || slices.Contains(d.args, "down") {
				if !slices.Contains(d.args, "down") {
					n.notes.addTodo(d, "this is not a valid upstream address, so it is ignored")
				}
				continue
			}
			addrs = append(addrs, addr)
			for _, word := range d.restArgs() {
				if strings.HasPrefix(word, "max_conns=") {
					n.notes.addTodo(d, whyMaxConnections)
				}
				if word == "backup" || (strings.HasPrefix(word, "weight=") && word != "weight=1") {
					n.notes.addInfo(d, "each request goes to the least-loaded worker, so %s is ignored", excerptOf(word))
				}
			}
		case "ip_hash":
			sticky = spec.StickyAddress
		case "sticky":
			sticky = spec.StickyCookie
		case "hash":
			switch key := d.arg(0); {
			case strings.Contains(key, "remote_addr") || strings.Contains(key, "x_forwarded_for"):
				sticky = spec.StickyAddress
			case strings.Contains(key, "$cookie_"):
				sticky = spec.StickyCookie
			default:
				n.notes.addTodo(d, whyBalancing)
			}
		default:
			n.noteUntranslated(d)
		}
	}
	if len(addrs) > 0 {
		n.noteRemoteHosts(u, addrs)
		to := n.getOrAddProgram(u.arg(0), addrs)
		to.sticky = sticky
		n.upstreams[u.arg(0)] = to
	}
}

var proxyPassRE = regexp.MustCompile(`^(https?)://(unix:[^:]+|[^/]+)(:?/.*|:)?$`)

// templateAddrRE matches an address like ${HOST}:${PORT}, which is filled in when a container starts.
var templateAddrRE = regexp.MustCompile(`^\$\{?[A-Z][A-Z0-9_]*\}?(:(\d+|\$\{?[A-Z][A-Z0-9_]*\}?))?$`)

// resolveProxyPass returns the backend (nil if invalid, variable or external) and the path that replaces the location's prefix.
func (n *nginxImporter) resolveProxyPass(d directive, s scope) (_ *backend, path string) {
	target := s.expandVars(d.arg(0))
	m := proxyPassRE.FindStringSubmatch(target)
	if m != nil && templateAddrRE.MatchString(m[2]) {
		addr := net.JoinHostPort(m[2], "0")
		return n.getOrAddProgram(containerName(addr), []string{addr}), strings.TrimPrefix(m[3], ":")
	}
	if m == nil || strings.Contains(m[2], "$") {
		n.notes.addTodo(d, "the upstream depends on a variable; add an app for each possible upstream")
		return nil, ""
	}
	path = strings.TrimPrefix(m[3], ":")
	to := n.upstreams[m[2]]
	if to == nil {
		word := m[2]
		if m[1] == "https" && !strings.Contains(word, ":") {
			word += ":443"
		}
		addr, ok := normalizeAddr(word)
		if !ok {
			n.notes.addTodo(d, "this is not a valid upstream address")
			return nil, ""
		}
		host := hostOf(addr)
		if m[1] == "https" && strings.Contains(host, ".") {
			n.notes.addTodo(d, whyExternalSite)
			return nil, ""
		}
		n.noteRemoteHosts(d, []string{addr})
		to = n.getOrAddProgram(containerName(addr), []string{addr})
	}
	if m[1] == "https" {
		n.notes.addTodo(d, whyPlainHTTP)
	}
	return to, path
}

// containerName returns the host of addr if it looks like a container name, the base name of a Unix socket, or else "".
func containerName(addr string) string {
	if strings.HasPrefix(addr, "unix:") {
		return strings.TrimSuffix(filepath.Base(addr), filepath.Ext(addr))
	}
	if host := hostOf(addr); !strings.ContainsAny(host, ".:") {
		return host
	}
	return ""
}
