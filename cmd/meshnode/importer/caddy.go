package importer

import (
	"cmp"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"meshnode/store/spec"
)

// caddyReasons has the directives of Caddy that are not read elsewhere.
func caddyReasons() reasons {
	r := reasons{}
	r.because("log log_skip log_name log_append skip_log tracing vars map push timeouts", "")            // harmless
	r.because("internal basicauth basic_auth header request_header encode gzip bind root try_files", "") // read elsewhere
	r.because("intercept errors", "responses go out as the app makes them; change them there")
	r.because("fs ext index", "files come from the folder in root, and the page of a folder is index.html")
	r.known("metrics", "numbers are at 127.0.0.1:7947/metrics of each server")
	r.because("copy_response_headers", whyVariable)
	r.because("rewrite uri method", "the app gets the path as the client sent it; have it answer there")
	r.because("respond", "the app gets these requests now; answer them there")
	r.because("handle_errors", "write the files of these pages into error_pages of the app")
	r.because("php_fastcgi php_server fastcgi", "PHP-FPM speaks FastCGI, which is not spoken here; run PHP behind HTTP (FrankenPHP, or php -S for a small site), or leave this site to Caddy")
	r.unless("rate_limit", "", reason{why: "write into the app: rate_limit: 100/m, with the numbers that you have", open: true})
	r.because("templates", "files go out as they are; make pages in the app")
	r.because("acme_server", "no certificates are given to others")
	r.known("cache", "responses are not kept on the server; browsers and CDNs keep them as Cache-Control says")
	return r
}

// caddy reads what the directives of Caddy mean.
type caddy struct {
	*sites
	reasons reasons
	bind    directive // default_bind
	trusted []string  // proxies that may name the client's address
}

// readCaddy reads the sites of a Caddyfile.
func readCaddy(out *sites, all []directive) {
	c := &caddy{sites: out, reasons: caddyReasons()}
	out.seen.rest = out.seen.rest || len(all) > 0 // which answers for its names alone
	for i, d := range all {
		switch {
		case d.name == "" && d.block != nil:
			c.options(d)
		case d.name == "import":
			c.missing(d)
		case c.isPart(d): // a file that others import into their site
			c.site(directive{block: all[i:], at: d.at})
			return
		case d.block == nil: // a file with one site needs no braces
			d.block = all[i+1:]
			c.site(d)
			return
		default:
			c.site(d)
		}
	}
}

// isPart reports whether a directive of a site stands where its names should.
func (c *caddy) isPart(d directive) bool {
	_, known := c.reasons[d.name]
	return known || strings.HasPrefix(d.name, "@") || slices.Contains(caddyNames(), d.name)
}

// caddyNames are the directives that most sites have one of.
func caddyNames() []string {
	return strings.Fields("root try_files handle handle_path route reverse_proxy proxy file_server redir respond fastcgi php_fastcgi php_server tls encode header request_body")
}

func (c *caddy) missing(d directive) {
	c.notes.add(d, "there is no such snippet or file; copy it here as well, or import the configuration on its server")
}

// options reads the block without a name, which is the server's own.
func (c *caddy) options(all directive) {
	for _, d := range all.block {
		switch d.name {
		case "default_bind":
			c.bind = d
		case "acme_ca":
			c.notes.add(d, "the certificates of the cluster come from Let's Encrypt, unless you say: meshnode set acme_ca=%s", shown(d.arg(0)))
		case "acme_eab":
			c.notes.add(directive{name: d.name, at: d.at}, "tell the cluster of your account at the CA: meshnode set acme_eab=<key_id>:<mac_key>")
		case "email", "acme_ca_root", "cert_issuer", "on_demand_tls", "acme_dns", "dns":
			c.notes.know(d, "certificates are the cluster's")
		case "auto_https":
			c.notes.know(d, "an app without certificates says tls: off")
		case "servers":
			c.serverOptions(d)
		case "http_port", "https_port":
			c.notes.know(d, "sites are answered at ports 80 and 443, unless you say: meshnode set %s=%s", d.name, shown(d.arg(0)))
		default:
			if !listed(harmlessOptions, d.name) {
				c.notes.add(directive{name: d.name, at: d.at}, whyUnknown) // its arguments may be a token
			}
		}
	}
}

// caddySite is a site of a Caddyfile while it is read.
type caddySite struct {
	*caddy
	at       directive
	hosts    []string
	tls      spec.TLSMode
	matchers map[string][]directive
	parts    []*site // by their hosts: some requests of a wildcard's site may be meant by their name
	later    []overlay
	moved    []string // hosts that lead elsewhere
}

// overlay is a change of the rules for some requests, whoever answers them.
type overlay struct {
	where
	change func(*rules)
}

// where says which requests a directive is for.
type where struct {
	paths   []string // as covers has them
	names   []string // of files and folders; none = all
	hosts   []string
	in      []string // networks of the clients; none = all
	out     []string // networks of the clients that are not meant
	part    string   // why only some of them are meant; empty = all are
	root    string
	strip   bool
	spa     bool
	ordered bool   // it stands in a route, whose directives run as they are written
	shadows bool   // a reverse_proxy or file_server of the same block runs after it
	either  bool   // paths are meant as well as names
	prefix  string // what handle_path has taken off the paths
}

func (w where) everything() bool {
	return w.part == "" && len(w.names)+len(w.in)+len(w.out) == 0 && slices.Equal(w.paths, []string{"/"})
}

// strips reports whether a uri takes off just the path of its block.
func (w where) strips(d directive) bool {
	return slices.Contains(d.args, "strip_prefix") && slices.Equal(w.paths, []string{"/" + strings.Trim(d.last(), "/")})
}

func (c *caddy) site(d directive) {
	v := &caddySite{caddy: c, at: d, matchers: map[string][]directive{}}
	secure, begin := false, "/"
	for _, word := range append([]string{d.name}, d.args...) {
		for one := range strings.SplitSeq(word, ",") {
			if one != "" {
				tls, path := v.address(one)
				secure, begin = tls || secure, cmp.Or(path, begin)
			}
		}
	}
	if !secure {
		v.tls = spec.TLSOff
	}
	if holds(d.block, "bind") {
		v.bound(d.block)
	} else {
		v.bound([]directive{c.bind})
	}
	v.block(d.block, where{paths: []string{begin}, hosts: v.hosts})
	v.applyOverlays()
	for _, one := range v.parts {
		if one.tls = v.tls; one.sendsTo == "" {
			one.hosts = slices.DeleteFunc(slices.Clone(one.hosts), func(host string) bool { return slices.Contains(v.moved, host) })
		}
		c.all = append(c.all, *one)
	}
}

// address reads one address of a site: whether it is served with a certificate, and the path in it.
func (v *caddySite) address(word string) (secure bool, path string) {
	if why := unset(word); why != "" {
		v.notes.add(v.at, "%s", why)
		return true, ""
	}
	full := word
	if !strings.Contains(full, "://") {
		full = "//" + full
	}
	u, err := url.Parse(full)
	if err != nil {
		v.notes.add(v.at, "%s is no address of a site", shown(word))
		return false, ""
	}
	if port := u.Port(); port != "" && port != "80" && port != "443" {
		v.notes.add(v.at, whyPort)
	}
	path, _ = webPath(strings.TrimSuffix(u.Path, "*"))
	secure = u.Scheme != "http" && u.Port() != "80"
	if u.Hostname() == "" {
		return secure && u.Port() == "443", path
	}
	host, ok := hostName(u.Hostname())
	if !ok {
		v.notes.add(v.at, "%s is no name that hosts takes, like shop.example.com or *.example.com", shown(u.Hostname()))
		return secure, path
	}
	v.hosts = append(v.hosts, host)
	if local := host == "localhost" || strings.HasSuffix(host, ".localhost") || strings.HasSuffix(host, ".local") || strings.HasSuffix(host, ".internal"); local && secure {
		if !slices.ContainsFunc(v.at.block, func(d directive) bool { return d.name == "tls" }) {
			v.notes.add(v.at, "nobody gives certificates for %s; import one of your own (see: meshnode cert), and write tls: manual", host)
		}
		return false, path
	}
	return secure, path
}

// block reads the directives of a site, or of a part of it.
func (v *caddySite) block(all []directive, w where) {
	for _, d := range all {
		switch {
		case strings.HasPrefix(d.name, "@"):
			v.matchers[d.name] = d.block
			if len(d.args) > 0 {
				v.matchers[d.name] = []directive{{name: d.args[0], args: d.more(), at: d.at}}
			}
		case d.name == "root":
			w.root = d.last()
		case d.name == "try_files":
			w.spa = strings.Contains(d.last(), ".htm")
		case d.name == "uri" && w.strips(d):
			w.strip, w.prefix = true, w.paths[0]
		}
	}
	for i, d := range all {
		v.directive(d, all, i, w)
	}
}

// directive reads the directive at index i of a block.
func (v *caddySite) directive(d directive, block []directive, i int, w where) {
	if w.ordered {
		block = block[i:]
	}
	has := func(names string) bool {
		return slices.ContainsFunc(block, func(o directive) bool { return listed(names, o.name) })
	}
	w.shadows = has("reverse_proxy proxy file_server php_fastcgi")
	switch d.name {
	case "root":
	case "try_files":
		if has("reverse_proxy") {
			v.notes.add(d, "the app gets the path as the client sent it; have it answer there")
		}
	case "handle", "handle_path", "route":
		inner, args := v.matched(d, w)
		if len(args) > 0 {
			inner.part = whyPart
		}
		inner.strip = inner.strip || d.name == "handle_path"
		if d.name == "handle_path" && len(inner.paths) == 1 {
			inner.prefix = strings.TrimRight(strings.TrimPrefix(inner.paths[0], "="), "*/")
		}
		inner.ordered = d.name == "route"
		v.block(d.block, inner)
	case "reverse_proxy", "proxy": // the latter is that of Caddy 1
		v.proxy(d, w)
	case "file_server":
		v.files(d, w)
	case "php_fastcgi", "php_server", "fastcgi":
		v.rest(d)
		v.files(directive{name: d.name, at: d.at}, w)
	case "redir":
		v.redirect(d, w)
	case "tls":
		v.certificate(d)
	case "import", "invoke":
		v.missing(d)
	default:
		if !v.rule(d, w) {
			v.rest(d)
		}
	}
}

func (v *caddySite) rest(d directive) {
	r, known := v.reasons[d.name]
	switch {
	case strings.HasPrefix(d.name, "@"):
	case !known:
		v.notes.add(d, whyUnknown)
	default:
		v.notes.tell(d, r)
	}
}

// add gives requests to a service.
func (v *caddySite) add(d directive, w where, to *service, r rules) {
	one := v.part(w.hosts)
	r.strip = r.strip || w.strip
	r.allow, r.deny = w.judged()
	if len(v.trusted) > 0 && len(r.whole) == 0 {
		r.whole = []entry{{key: "trusted_proxies", value: list(v.trusted)}}
	}
	if len(w.names) > 0 && !w.either { // apps are not chosen by the names of files
		w.part = cmp.Or(w.part, whyPart)
	}
	for _, path := range w.paths {
		if !to.filesOnly() && strings.HasPrefix(path, "/socket.io") { // its long polling needs one worker
			to.sticky = spec.StickyCookie
		}
		if own := strings.Trim(path, "=*"); w.prefix != "" && own != w.prefix {
			v.notes.add(d, "strip_path takes off %s, where Caddy took off %s alone; have the app answer there", own, w.prefix)
		}
		one.routes = append(one.routes, route{path: path, to: to, rules: r.clone(), from: d, part: w.part})
	}
}

// part is the site of some of the hosts.
func (v *caddySite) part(hosts []string) *site {
	at := slices.IndexFunc(v.parts, func(s *site) bool { return slices.Equal(s.hosts, hosts) })
	if at < 0 {
		v.parts = append(v.parts, &site{hosts: hosts, from: v.at})
		at = len(v.parts) - 1
	}
	return v.parts[at]
}

var caddyElsewhere = regexp.MustCompile(`^(https?|\{scheme\})://([A-Za-z0-9.-]+)(?::\d+)?(/|/?\{(?:uri|http\.request\.uri|path)\})?$`)

// redirect reads a redir. One for a whole site to its own name is what happens by itself.
func (v *caddySite) redirect(d directive, w where) {
	args := d.args
	if len(args) > 1 {
		w, args = v.matched(d, w)
	}
	to, code := "", "302"
	if len(args) > 0 {
		to = args[0]
	}
	if len(args) > 1 {
		code = cmp.Or(map[string]string{"permanent": "301", "temporary": "302"}[args[1]], args[1])
	}
	if len(v.hosts) == 1 {
		to = strings.ReplaceAll(to, "{host}", v.hosts[0])
	}
	m := caddyElsewhere.FindStringSubmatch(to)
	switch {
	case w.everything() && strings.HasPrefix(to, "https://") && (m != nil && slices.Contains(v.hosts, m[2]) || strings.HasPrefix(to, "https://{host}")):
	case w.everything() && m != nil:
		target := strings.Replace(m[1], "{scheme}", "https", 1) + "://" + strings.ToLower(m[2]) + "/"
		if strings.Contains(m[3], "{") {
			target += "*"
		}
		v.parts = append(v.parts, &site{hosts: w.hosts, sendsTo: target, code: code, from: d})
		v.moved = append(v.moved, w.hosts...)
	case w.part == "" && len(w.names)+len(w.in)+len(w.out) == 0 && v.leads(d, w, to, code):
	default:
		v.notes.add(d, whyAnswer, strings.Trim(strings.Join(w.paths, ", "), "=*"))
	}
}

// leads adds redirects from some paths; false where the target depends on more than the path.
func (v *caddySite) leads(d directive, w where, to, code string) bool {
	head, rest := strings.CutSuffix(to, "{uri}")
	if strings.Contains(head, "{") || !strings.Contains(to, "/") {
		return false
	}
	for _, path := range w.paths {
		from, only := strings.CutPrefix(path, "=")
		from, letters := strings.CutSuffix(from, "*")
		if letters && !strings.HasSuffix(from, "/") {
			v.notes.add(d, "only %s and the paths below it are redirected; others that begin with these letters reach the app", from)
		}
		target := to
		if rest {
			target = head + strings.TrimSuffix(from, "/")
		}
		if !only {
			if from = strings.TrimSuffix(from, "/") + "/*"; rest {
				target += "/*"
			}
		}
		one := v.part(w.hosts)
		one.moves = append(one.moves, move{from: from, to: target, code: code, at: d})
	}
	return true
}
