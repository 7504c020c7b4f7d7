package importer

import (
	"regexp"
	"regexp/syntax"
	"slices"
	"strings"

	"meshnode/store/spec"
)

type nginxServer struct {
	*nginxImporter
	site
	block    []directive
	scope    scope
	named    map[string]directive // locations whose names begin with @
	cert     directive            // ssl_certificate
	listener listenerOptions
}

type listenerOptions struct {
	https         bool
	proxyProtocol bool
	forcesHTTPS   bool // redirects plain HTTP to HTTPS
}

func (n *nginxImporter) readServer(d directive, s scope) {
	srv := &nginxServer{nginxImporter: n, block: d.block, scope: s, named: map[string]directive{}}
	srv.source = d
	for _, c := range d.block {
		switch c.name {
		case "listen":
			srv.readListen(c)
		case "server_name":
			srv.readServerNames(c)
		case "ssl":
			srv.listener.https = srv.listener.https || c.arg(0) == "on"
		case "ssl_certificate":
			srv.listener.https, srv.cert = true, c
		case "location":
			if strings.HasPrefix(c.arg(0), "@") {
				srv.named[c.arg(0)] = c
			}
		}
	}
	returned := false // a server-level return runs before locations are matched
	for _, c := range d.block {
		switch c.name {
		case "listen", "server_name", "ssl", "ssl_certificate", "location":
		case "if":
			srv.readIf(c, s, location{path: "/"})
		case "rewrite":
			srv.readRewrite(c, "/")
		case "return":
			returned = true
			srv.readReturn(c, location{path: "/"})
		default:
			n.noteUntranslated(c)
		}
	}
	if !returned {
		srv.readLocations(d.block, s)
	}
	srv.finishSite()
}

func (srv *nginxServer) finishSite() {
	switch {
	case !srv.listener.https && srv.listener.forcesHTTPS: // another server block serves the site over HTTPS
	case !srv.listener.https:
		srv.tls = spec.TLSOff
	case srv.cert.name != "" && len(srv.routes) > 0:
		key := srv.cert.arg(0) // the certificate file may also contain the key
		for _, d := range srv.block {
			if d.name == "ssl_certificate_key" {
				key = d.arg(0)
			}
		}
		if strings.HasPrefix(srv.cert.arg(0), "/etc/letsencrypt/") {
			srv.notes.addInfo(directive{name: srv.cert.name, pos: srv.cert.pos},
				"the cluster gets its own certificate; so that no client waits for it, run: meshnode cert import %s %s",
				quoteShellArg(srv.cert.arg(0)), quoteShellArg(key))
			break
		}
		srv.tls = spec.TLSManual
		srv.notes.addTodo(srv.cert, whyCert, quoteShellArg(srv.cert.arg(0)), quoteShellArg(key))
	}
	if srv.listener.proxyProtocol && len(srv.scope.groups["set_real_ip_from"]) == 0 {
		srv.notes.addTodo(directive{name: "listen", args: []string{"proxy_protocol"}, pos: srv.source.pos},
			"any client could send a PROXY header, so deploy needs your proxy's network, like trusted_proxies: [10.0.0.0/8]")
	}
	if d := srv.scope.last("ssl_reject_handshake"); d.arg(0) == "on" && len(srv.routes) == 0 {
		srv.notes.addInfo(d, "the handshake is not rejected: a host without an app gets 404, if the client accepts the certificate")
		srv.seen.refusals = append(srv.seen.refusals, refusal{srv.hosts, d})
	}
	srv.siteSet.seen.unknownHosts = srv.siteSet.seen.unknownHosts ||
		len(srv.hosts) == 0 ||
		(len(srv.routes) == 0 && srv.redirectTo == "" &&
			!srv.listener.forcesHTTPS && hasDirectiveArg(srv.block, "listen", "default_server"))
	if len(srv.routes) > 0 || len(srv.redirects) > 0 || srv.redirectTo != "" {
		srv.sites = append(srv.sites, srv.site)
	}
}

func (srv *nginxServer) readListen(d directive) {
	port := d.arg(0)[strings.LastIndexByte(d.arg(0), ':')+1:]
	srv.seen.plainHTTP = srv.seen.plainHTTP || (!slices.Contains(d.args, "ssl") && port != "443")
	srv.listener.https = srv.listener.https || slices.Contains(d.args, "ssl") || port == "443"
	if strings.Trim(port, "0123456789") == "" &&
		port != "" &&
		port != "80" &&
		port != "443" {
		srv.notes.addTodo(d, whyPort)
	}
	if a, ok := parseNetwork(listenHost(d.arg(0))); ok && !a.Addr().IsUnspecified() && !isLocalAddr(d.arg(0)) &&
		srv.reachableFrom() == nil {
		srv.notes.addInfo(d, infoAllAddresses)
	}
	if slices.Contains(d.args, "quic") {
		srv.notes.addInfo(directive{name: "quic", pos: d.pos}, infoHTTP3)
	}
	srv.listener.proxyProtocol = srv.listener.proxyProtocol || slices.Contains(d.args, "proxy_protocol")
}

// listenHost returns the host part of a listen address, or "" if there is only a port.
func listenHost(word string) string {
	if inner, ok := strings.CutPrefix(word, "["); ok {
		host, _, _ := strings.Cut(inner, "]")
		return host
	}
	host, _, ok := strings.Cut(word, ":")
	if !ok && !strings.Contains(word, ".") { // a port
		return ""
	}
	return host
}

func isLocalAddr(word string) bool {
	host := listenHost(word)
	return strings.HasPrefix(word, "unix:") ||
		word == "localhost" ||
		host == "localhost" ||
		host == "::1" ||
		strings.HasPrefix(host, "127.")
}

func (srv *nginxServer) readServerNames(d directive) {
	for _, word := range d.args {
		if expression, ok := strings.CutPrefix(word, "~"); ok {
			word = hostFromRegexp(expression)
		}
		host, ok := normalizeHost(strings.TrimPrefix(word, "."))
		switch {
		case word == "_" ||
			word == "" ||
			word == "$hostname" ||
			word == "localhost": // NGINX's stock files use localhost as a catch-all
			continue
		case !ok:
			name := strings.Trim(strings.Map(sanitizeNameRune, strings.ToLower(word)), "-._")
			srv.notes.addTodo(d, "this name cannot be imported; replace %s.example.com in hosts with the full host name", name)
			if host, ok = normalizeHost(name + ".example.com"); ok {
				srv.hosts = append(srv.hosts, host)
			}
		default:
			srv.hosts = append(srv.hosts, host)
			if word[0] == '.' {
				srv.hosts = append(srv.hosts, "*."+host)
			}
		}
	}
}

// hostFromRegexp converts a server_name expression like ^(.+)\.example\.com$ to *.example.com. It returns "" for any host.
func hostFromRegexp(expression string) string {
	re, err := syntax.Parse(strings.ReplaceAll(expression, "?<", "?P<"), syntax.Perl)
	if err != nil {
		return expression
	}
	texts, _ := expandRegexp(re)
	if len(texts) == 0 {
		return expression
	}
	host := strings.Trim(texts[0], markStart+markEnd)
	idx := strings.LastIndex(host, markAny)
	if idx < 0 {
		return host
	}
	if host = host[idx+len(markAny):]; host == "" {
		return ""
	}
	return "*." + strings.TrimPrefix(host, ".")
}

var (
	httpsUpgradeRE = regexp.MustCompile(`^https://\$(host|server_name|http_host)(:443)?(/?\$(request_uri|uri)(\$is_args\$args)?|/\$1)?/?$`)
	siteURLRE      = regexp.MustCompile(
		`^(?:https?|\$scheme)://([A-Za-z0-9.-]+)(?::\d+)?(?:/?\$(?:request_uri|uri|1)(?:\$is_args\$args)?)?/?$`)
)

// readSiteRedirect handles a redirect of all paths to HTTPS (meshnode's default) or to another host, and returns false for other targets.
func (srv *nginxServer) readSiteRedirect(d directive, to, code string) bool {
	if !srv.listener.https && httpsUpgradeRE.MatchString(to) {
		srv.listener.forcesHTTPS = true
		return true
	}
	m := siteURLRE.FindStringSubmatch(to)
	if m == nil {
		return false
	}
	srv.redirectTo, srv.source = srv.expandConstants(to[:strings.Index(to, "://")])+"://"+strings.ToLower(m[1])+"/", d
	if strings.Contains(strings.TrimPrefix(to, "$scheme"), "$") { // keep the request path
		srv.redirectTo += "*"
	}
	if srv.redirectCode = code; code == "" {
		srv.redirectCode = "302"
	}
	srv.listener.forcesHTTPS = srv.listener.forcesHTTPS || (!srv.listener.https && slices.Contains(srv.hosts, strings.ToLower(m[1])))
	return true
}

func (srv *nginxServer) readReturn(d directive, l location) {
	code, to := d.arg(0), d.arg(1)
	if len(d.args) == 1 && strings.Contains(code, "/") {
		code, to = "302", code
	}
	switch {
	case strings.HasPrefix(code, "3") &&
		l.path == "/" &&
		l.inexact == "" &&
		srv.readSiteRedirect(d, to, code):
	case strings.HasPrefix(code, "3"):
		path, exact := strings.CutPrefix(l.path, "=")
		path, wildcard := strings.CutSuffix(path, "*")
		if wildcard && srv.hasLiteralLocation(path+"/") { // another location serves the paths below
			exact = true
		}
		if l.inexact != "" || !srv.addRedirect(d, path, !exact, to, code) { // inexact: an app file cannot express the match
			srv.notes.addTodo(d, whyHandleInApp, l.displayPath())
		} else if !exact {
			srv.notes.addInfo(d, "%s and the paths below it are redirected, but a path like %s-more is not", path, path)
		}
	case isRefusalStatus(code) &&
		l.path == "/" &&
		l.names == "" &&
		l.inexact == "": // unrouted hosts are refused anyway
		srv.seen.refusals = append(srv.seen.refusals, refusal{srv.hosts, d})
	case isRefusalStatus(code):
		srv.denyLocation(l)
	default:
		srv.notes.addTodo(d, whyHandleInApp, l.displayPath())
	}
}

func (srv *nginxServer) isErrorPage(path string) bool {
	return slices.ContainsFunc(srv.block, func(d directive) bool { return d.name == "error_page" && d.lastArg() == path })
}

func (srv *nginxServer) hasLiteralLocation(path string) bool {
	return slices.ContainsFunc(srv.block, func(d directive) bool {
		return d.name == "location" && d.lastArg() == path && !strings.HasPrefix(d.arg(0), "~")
	})
}

func (srv *nginxServer) denyLocation(l location) {
	denyAll := rules{maxBody: -1, deny: []string{"all"}} // -1 = unset
	if l.names != "" {
		srv.nameRules = append(srv.nameRules, nameRule{names: l.names, keys: denyAll.toEntries()})
		return
	}
	if strings.HasSuffix(l.source.lastArg(), "/") || (strings.HasPrefix(l.source.arg(0), "~") && !strings.HasPrefix(l.path, "=") &&
		!strings.HasSuffix(l.path, "*")) {
		srv.notes.addInfo(l.source, "%s itself is denied too", l.path)
	}
	srv.routes = append(srv.routes, route{path: l.path, rules: denyAll, source: l.source, inexact: l.inexact})
}
