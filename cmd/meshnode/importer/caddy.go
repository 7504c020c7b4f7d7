package importer

import (
	"cmp"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"meshnode/store/spec"
)

// caddyReasons returns the notes for Caddy directives that are not translated. An empty text means no note.
func caddyReasons() reasons {
	r := reasons{}
	r.add("log log_skip log_name log_append skip_log tracing vars map push timeouts", "")            // harmless
	r.add("internal basicauth basic_auth header request_header encode gzip bind root try_files", "") // handled elsewhere
	r.add("intercept errors", "the app's responses are sent unchanged; change them in the app")
	r.add("fs ext index", "files are served from the root folder, and the index page is always index.html")
	r.addInfo("metrics", "metrics are at 127.0.0.1:7947/metrics on each server")
	r.add("copy_response_headers", whyVariable)
	r.add("rewrite uri method", "requests are not rewritten; make the app handle the original path")
	r.add("respond", "these requests now reach the app; respond to them in the app")
	r.add("handle_errors", "add the files of these pages to error_pages in the app file")
	r.add("php_fastcgi php_server fastcgi", "PHP-FPM needs FastCGI, which is not supported; serve PHP over HTTP (FrankenPHP, "+
		"or php -S for a small site), or keep this site on Caddy")
	r.addUnless("rate_limit", "", reason{why: "add your limit to the app file, like rate_limit: 100/m", unenforced: true})
	r.add("templates", "files are served unchanged; render templates in the app")
	r.add("acme_server", "meshnode cannot act as an ACME server")
	r.addInfo("cache", "add cache: true, and have the app send s-maxage (docs/sites.md#cache-pages)")
	return r
}

type caddyImporter struct {
	*siteSet
	reasons        reasons
	defaultBind    directive
	trustedProxies []string
}

func importCaddy(out *siteSet, directives []directive) {
	c := &caddyImporter{siteSet: out, reasons: caddyReasons()}
	out.seen.unknownHosts = out.seen.unknownHosts || len(directives) > 0 // Caddy has no fallback to the first site
	for i, d := range directives {
		switch {
		case d.name == "" && d.block != nil:
			c.readGlobalOptions(d)
		case d.name == "import":
			c.noteMissingImport(d)
		case c.isSiteDirective(d): // a fragment meant to be imported into a site block
			c.readSite(directive{block: directives[i:], pos: d.pos})
			return
		case d.block == nil: // a file with one site needs no braces
			d.block = directives[i+1:]
			c.readSite(d)
			return
		default:
			c.readSite(d)
		}
	}
}

// isSiteDirective reports whether d belongs inside a site block, as opposed to being a site address.
func (c *caddyImporter) isSiteDirective(d directive) bool {
	_, known := c.reasons[d.name]
	return known || strings.HasPrefix(d.name, "@") || slices.Contains(commonCaddyDirectives(), d.name)
}

func commonCaddyDirectives() []string {
	return strings.Fields("root try_files handle handle_path route reverse_proxy proxy file_server redir respond fastcgi php_fastcgi " +
		"php_server tls encode header request_body")
}

func (c *caddyImporter) noteMissingImport(d directive) {
	c.notes.addTodo(d, "there is no such snippet or file; copy it here as well, or import the configuration on its server")
}

func (c *caddyImporter) readGlobalOptions(global directive) {
	for _, d := range global.block {
		switch d.name {
		case "default_bind":
			c.defaultBind = d
		case "acme_ca":
			c.notes.addTodo(d, "certificates come from Let's Encrypt by default; to use this CA, run: meshnode set acme_ca=%s",
				excerptOf(d.arg(0)))
		case "acme_eab":
			c.notes.addTodo(directive{name: d.name, pos: d.pos},
				"to use your account at the CA, run: meshnode set acme_eab=<key_id>:<mac_key>")
		case "email", "acme_ca_root", "cert_issuer", "on_demand_tls", "acme_dns", "dns":
			c.notes.addInfo(d, "not imported: the cluster manages certificates itself")
		case "auto_https":
			c.notes.addInfo(d, "to turn off automatic HTTPS for an app, set tls: off")
		case "servers":
			c.readServerOptions(d)
		case "http_port", "https_port":
			c.notes.addInfo(d, "sites use ports 80 and 443 by default; to change that: meshnode set %s=%s", d.name, excerptOf(d.arg(0)))
		default:
			if !hasWord(harmlessGlobals, d.name) {
				c.notes.addTodo(directive{name: d.name, pos: d.pos}, whyUnknown) // its arguments may be a token
			}
		}
	}
}

type caddySite struct {
	*caddyImporter
	source     directive
	hosts      []string
	tls        spec.TLSMode
	matchers   map[string][]directive
	subsites   []*site   // one per host list: a host matcher may select a subset of the site
	overlays   []overlay // applied once all routes are known
	redirected []string  // hosts that only redirect to another site
}

// overlay changes the rules for the selected requests, regardless of their backend.
type overlay struct {
	selector
	apply func(*rules)
}

// selector describes the requests that a directive applies to, and the settings inherited from enclosing blocks.
type selector struct {
	paths         []string // patterns; see coversPath
	names         []string // file and directory name globs; empty = all
	hosts         []string
	onlyNets      []string // client networks to match; empty = all
	exceptNets    []string // client networks to exclude
	inexact       string   // why an app file cannot express the matcher; empty if it can
	root          string
	strip         bool   // strip the matched prefix from the path
	spa           bool   // single-page app: try_files falls back to an HTML page
	ordered       bool   // inside a route block, where directives run in written order
	beforeHandler bool   // a reverse_proxy or file_server of the same block runs later
	pathOrName    bool   // a match in either paths or names suffices
	prefix        string // removed from the path by handle_path or uri
}

func (sel selector) matchesAll() bool {
	return sel.inexact == "" && len(sel.names)+len(sel.onlyNets)+len(sel.exceptNets) == 0 && slices.Equal(sel.paths, []string{"/"})
}

// isOwnPrefixStrip reports whether the uri directive d strips exactly the path of its block.
func (sel selector) isOwnPrefixStrip(d directive) bool {
	return slices.Contains(d.args, "strip_prefix") && slices.Equal(sel.paths, []string{"/" + strings.Trim(d.lastArg(), "/")})
}

func (c *caddyImporter) readSite(d directive) {
	s := &caddySite{caddyImporter: c, source: d, matchers: map[string][]directive{}}
	secure, basePath := false, "/"
	for _, word := range append([]string{d.name}, d.args...) {
		for addr := range strings.SplitSeq(word, ",") {
			if addr != "" {
				tls, path := s.readAddress(addr)
				secure, basePath = tls || secure, cmp.Or(path, basePath)
			}
		}
	}
	if !secure {
		s.tls = spec.TLSOff
	}
	if hasDirective(d.block, "bind") {
		s.readBind(d.block)
	} else {
		s.readBind([]directive{c.defaultBind})
	}
	s.readBlock(d.block, selector{paths: []string{basePath}, hosts: s.hosts})
	s.applyOverlays()
	for _, sub := range s.subsites {
		if sub.tls = s.tls; sub.redirectTo == "" {
			sub.hosts = slices.DeleteFunc(slices.Clone(sub.hosts), func(host string) bool { return slices.Contains(s.redirected, host) })
		}
		c.sites = append(c.sites, *sub)
	}
}

// readAddress adds the host of a site address to the site. It returns whether the address uses TLS, and its path.
func (s *caddySite) readAddress(word string) (secure bool, path string) {
	if why := unsetVariableNote(word); why != "" {
		s.notes.addTodo(s.source, "%s", why)
		return true, ""
	}
	full := word
	if !strings.Contains(full, "://") {
		full = "//" + full
	}
	u, err := url.Parse(full)
	if err != nil {
		s.notes.addTodo(s.source, "%s is not a valid site address", excerptOf(word))
		return false, ""
	}
	if port := u.Port(); port != "" && port != "80" && port != "443" {
		s.notes.addTodo(s.source, whyPort)
	}
	path, _ = normalizePath(strings.TrimSuffix(u.Path, "*"))
	secure = u.Scheme != "http" && u.Port() != "80"
	if u.Hostname() == "" {
		return secure && u.Port() == "443", path
	}
	host, ok := normalizeHost(u.Hostname())
	if !ok {
		s.notes.addTodo(s.source, "%s is not a valid host name, like shop.example.com or *.example.com", excerptOf(u.Hostname()))
		return secure, path
	}
	s.hosts = append(s.hosts, host)
	if local := host == "localhost" || strings.HasSuffix(host, ".localhost") || strings.HasSuffix(host, ".local") ||
		strings.HasSuffix(host, ".internal"); local && secure {
		if !slices.ContainsFunc(s.source.block, func(d directive) bool { return d.name == "tls" }) {
			s.notes.addTodo(s.source,
				"no public CA issues certificates for %s; import your own (see: meshnode cert), and set tls: manual", host)
		}
		return false, path
	}
	return secure, path
}

// readBlock translates a site block or a nested block. The first pass collects definitions that apply to the whole block.
func (s *caddySite) readBlock(block []directive, sel selector) {
	for _, d := range block {
		switch {
		case strings.HasPrefix(d.name, "@"):
			s.matchers[d.name] = d.block
			if len(d.args) > 0 {
				s.matchers[d.name] = []directive{{name: d.args[0], args: d.restArgs(), pos: d.pos}}
			}
		case d.name == "root":
			sel.root = d.lastArg()
		case d.name == "try_files":
			sel.spa = strings.Contains(d.lastArg(), ".htm")
		case d.name == "uri" && sel.isOwnPrefixStrip(d):
			sel.strip, sel.prefix = true, sel.paths[0]
		}
	}
	for i, d := range block {
		s.readDirective(d, block, i, sel)
	}
}

func (s *caddySite) readDirective(d directive, block []directive, i int, sel selector) {
	if sel.ordered {
		block = block[i:]
	}
	has := func(names string) bool {
		return slices.ContainsFunc(block, func(o directive) bool { return hasWord(names, o.name) })
	}
	sel.beforeHandler = has("reverse_proxy proxy file_server php_fastcgi")
	switch d.name {
	case "root":
	case "try_files":
		if has("reverse_proxy") {
			s.notes.addTodo(d, "requests are not rewritten; make the app handle the original path")
		}
	case "handle", "handle_path", "route":
		inner, args := s.readMatcher(d, sel)
		if len(args) > 0 {
			inner.inexact = whyMatcher
		}
		inner.strip = inner.strip || d.name == "handle_path"
		if d.name == "handle_path" && len(inner.paths) == 1 {
			inner.prefix = strings.TrimRight(strings.TrimPrefix(inner.paths[0], "="), "*/")
		}
		inner.ordered = d.name == "route"
		s.readBlock(d.block, inner)
	case "reverse_proxy", "proxy": // proxy is the Caddy 1 name
		s.readReverseProxy(d, sel)
	case "file_server":
		s.readFileServer(d, sel)
	case "php_fastcgi", "php_server", "fastcgi":
		s.noteUntranslated(d)
		s.readFileServer(directive{name: d.name, pos: d.pos}, sel)
	case "redir":
		s.readRedir(d, sel)
	case "tls":
		s.readTLS(d)
	case "import", "invoke":
		s.noteMissingImport(d)
	default:
		if !s.readRule(d, sel) {
			s.noteUntranslated(d)
		}
	}
}

func (s *caddySite) noteUntranslated(d directive) {
	r, known := s.reasons[d.name]
	switch {
	case strings.HasPrefix(d.name, "@"):
	case !known:
		s.notes.addTodo(d, whyUnknown)
	default:
		s.notes.addForReason(d, r)
	}
}

func (s *caddySite) addRoutes(d directive, sel selector, to *backend, r rules) {
	sub := s.getOrAddSubsite(sel.hosts)
	r.strip = r.strip || sel.strip
	r.allow, r.deny = sel.accessLists()
	if len(s.trustedProxies) > 0 && len(r.appWide) == 0 {
		r.appWide = []entry{{key: "trusted_proxies", value: formatList(s.trustedProxies)}}
	}
	if len(sel.names) > 0 && !sel.pathOrName { // an app file cannot route by file name
		sel.inexact = cmp.Or(sel.inexact, whyMatcher)
	}
	for _, path := range sel.paths {
		if !to.isFilesOnly() && strings.HasPrefix(path, "/socket.io") { // Socket.IO long polling must stay on one worker
			to.sticky = spec.StickyCookie
		}
		if prefix := strings.Trim(path, "=*"); sel.prefix != "" && prefix != sel.prefix {
			s.notes.addTodo(d, "strip_path removes %s, but Caddy removed only %s; adjust the app's routes", prefix, sel.prefix)
		}
		sub.routes = append(sub.routes, route{path: path, backend: to, rules: r.clone(), source: d, inexact: sel.inexact})
	}
}

func (s *caddySite) getOrAddSubsite(hosts []string) *site {
	idx := slices.IndexFunc(s.subsites, func(s *site) bool { return slices.Equal(s.hosts, hosts) })
	if idx < 0 {
		s.subsites = append(s.subsites, &site{hosts: hosts, source: s.source})
		idx = len(s.subsites) - 1
	}
	return s.subsites[idx]
}

// caddySiteURLRE matches a redirect target that is a whole site. Groups: scheme, host, and "/" or a path placeholder.
var caddySiteURLRE = regexp.MustCompile(`^(https?|\{scheme\})://([A-Za-z0-9.-]+)(?::\d+)?(/|/?\{(?:uri|http\.request\.uri|path)\})?$`)

// readRedir translates a redir. A site-wide redirect to HTTPS on the same host is dropped, because meshnode does that by default.
func (s *caddySite) readRedir(d directive, sel selector) {
	args := d.args
	if len(args) > 1 {
		sel, args = s.readMatcher(d, sel)
	}
	to, code := "", "302"
	if len(args) > 0 {
		to = args[0]
	}
	if len(args) > 1 {
		code = cmp.Or(map[string]string{"permanent": "301", "temporary": "302"}[args[1]], args[1])
	}
	if len(s.hosts) == 1 {
		to = strings.ReplaceAll(to, "{host}", s.hosts[0])
	}
	m := caddySiteURLRE.FindStringSubmatch(to)
	switch {
	case sel.matchesAll() && strings.HasPrefix(to, "https://") &&
		((m != nil && slices.Contains(s.hosts, m[2])) || strings.HasPrefix(to, "https://{host}")):
	case sel.matchesAll() && m != nil:
		target := strings.Replace(m[1], "{scheme}", "https", 1) + "://" + strings.ToLower(m[2]) + "/"
		if strings.Contains(m[3], "{") {
			target += "*"
		}
		s.subsites = append(s.subsites, &site{hosts: sel.hosts, redirectTo: target, redirectCode: code, source: d})
		s.redirected = append(s.redirected, sel.hosts...)
	case sel.inexact == "" && len(sel.names)+len(sel.onlyNets)+len(sel.exceptNets) == 0 && s.addRedirects(d, sel, to, code):
	default:
		s.notes.addTodo(d, whyHandleInApp, strings.Trim(strings.Join(sel.paths, ", "), "=*"))
	}
}

// addRedirects adds a redirect for each selected path. It returns false if the target depends on more than the path.
func (s *caddySite) addRedirects(d directive, sel selector, to, code string) bool {
	base, keepURI := strings.CutSuffix(to, "{uri}")
	if strings.Contains(base, "{") || !strings.Contains(to, "/") {
		return false
	}
	for _, path := range sel.paths {
		from, exact := strings.CutPrefix(path, "=")
		from, wildcard := strings.CutSuffix(from, "*")
		if wildcard && !strings.HasSuffix(from, "/") {
			s.notes.addTodo(d, "only %s and the paths below it are redirected; other paths with this prefix reach the app", from)
		}
		target := to
		if keepURI {
			target = base + strings.TrimSuffix(from, "/")
		}
		if !exact {
			if from = strings.TrimSuffix(from, "/") + "/*"; keepURI {
				target += "/*"
			}
		}
		sub := s.getOrAddSubsite(sel.hosts)
		sub.redirects = append(sub.redirects, redirect{from: from, to: target, code: code, source: d})
	}
	return true
}
