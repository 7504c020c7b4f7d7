package importer

import (
	"fmt"
	"net/netip"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"meshnode/store/spec"
)

func (srv *nginxServer) buildRules(s scope) rules {
	r := rules{maxBody: -1} // -1 = unset
	srv.readGuards(s, &r)
	srv.readResponseHeaders(s, &r)
	srv.readRequestHeaders(s, &r)
	srv.readLimits(s, &r)
	srv.readAppWideKeys(s, &r)
	r.errorPages = srv.readErrorPages(s)
	return r
}

// readGuards translates the access rules. If an app file cannot express one of them, all clients are denied.
func (srv *nginxServer) readGuards(s scope, r *rules) {
	var acl []aclRule
	for _, d := range s.groups["allow"] {
		acl = append(acl, aclRule{d.arg(0), d.name == "allow"})
		switch _, valid := parseNetwork(d.arg(0)); {
		case valid || d.arg(0) == "all" || d.arg(0) == "unix:":
		case d.name == "deny":
			srv.failClosed(r, d)
		default:
			srv.notes.addTodo(d, "this is not a valid address or network; add the correct one to allow in the app file")
		}
	}
	r.allow, r.deny = buildAccessLists(acl)
	if realm := s.last("auth_basic"); realm.name != "" && realm.arg(0) != "off" {
		file := s.expandVars(s.last("auth_basic_user_file").arg(0))
		if file == "" || strings.Contains(file, "$") {
			srv.failClosed(r, realm)
		} else if !filepath.IsAbs(file) {
			file = filepath.Join(srv.global.baseDir, file)
		}
		r.auth = quoteYAML(file)
	}
	if s.last("satisfy").arg(0) == "any" && r.auth != "" && len(r.allow)+len(r.deny) > 0 {
		srv.failClosed(r, s.last("satisfy"))
	}
	for _, name := range strings.Fields(unsupportedGuards) {
		if d := s.last(name); d.name != "" && d.arg(0) != "off" {
			srv.failClosed(r, d)
		}
	}
	for _, d := range s.groups[failClosedGroup] {
		srv.failClosed(r, d)
	}
	switch allowed := srv.reachableFrom(); {
	case allowed == nil:
	case len(r.allow)+len(r.deny) > 0 || len(allowed) == 0:
		srv.failClosed(r, srv.firstListen())
	default:
		r.allow = allowed
		srv.notes.addInfo(srv.firstListen(), "%s listened only on a private address, so clients from other networks get 403",
			strings.Join(srv.hosts, ", "))
	}
}

// failClosed denies all clients because d cannot be translated. The operator must then write the access rules.
func (srv *nginxServer) failClosed(r *rules, d directive) {
	r.closedBy = d.name
	srv.notes.addTodo(d, whyClosed)
}

func (srv *nginxServer) firstListen() directive {
	return srv.block[slices.IndexFunc(srv.block, func(d directive) bool { return d.name == "listen" })]
}

// cgnatRange is not routed on the Internet (RFC 6598). VPNs take their addresses from it.
const cgnatRange = "100.64.0.0/10"

// reachableFrom returns the networks that can reach the listen addresses: nil if one is public, empty if all are Unix sockets.
func (srv *nginxServer) reachableFrom() []string {
	out := []string{}
	for _, d := range srv.block {
		if d.name != "listen" {
			continue
		}
		switch a, ok := parseNetwork(listenHost(d.arg(0))); {
		case isLocalAddr(d.arg(0)):
			if !strings.HasPrefix(d.arg(0), "unix:") {
				out = append(out, "127.0.0.0/8", "::1")
			}
		case ok && a.Addr().IsPrivate():
			out = append(out, "127.0.0.0/8", "::1", "10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16", "fc00::/7")
		case ok && netip.MustParsePrefix(cgnatRange).Contains(a.Addr()):
			out = append(out, "127.0.0.0/8", "::1", cgnatRange)
		default:
			return nil
		}
	}
	if !slices.ContainsFunc(srv.block, func(d directive) bool { return d.name == "listen" }) {
		return nil
	}
	slices.Sort(out)
	return slices.Compact(out)
}

func (srv *nginxServer) readResponseHeaders(s scope, r *rules) {
	for _, d := range s.groups["proxy_hide_header"] {
		if isValidHeader(d.arg(0), "", false) {
			r.respHeaders.set(d.arg(0), "")
		}
	}
	if d := s.last("expires"); d.name != "" {
		if value, ok := translateExpires(d); ok && value != "" {
			r.respHeaders.set("Cache-Control", value)
		} else if !ok {
			srv.notes.addTodo(d, whyVariable)
		}
	}
	for _, d := range s.groups["more_set_headers"] {
		for _, line := range d.args {
			if name, value, _ := strings.Cut(line, ":"); name != "" && name[0] != '-' && d.name == "more_set_headers" {
				srv.setResponseHeader(d, &r.respHeaders, name, s.expandVars(strings.TrimSpace(value)))
			} else if d.name == "more_clear_headers" && isValidHeader(line, "", false) {
				r.respHeaders.set(line, "")
			}
		}
	}
	for _, d := range s.groups["add_header"] {
		name, value := d.arg(0), s.expandVars(d.arg(1))
		prev, ok := r.respHeaders.get(name)
		if ok &&
			prev.value != "" &&
			strings.EqualFold(name, "Cache-Control") &&
			!strings.Contains(value, "$") {
			value = prev.value + ", " + value // equivalent to sending the header twice
		}
		if value != "" {
			srv.setResponseHeader(d, &r.respHeaders, name, value)
		}
	}
}

// setResponseHeader accepts only constant values. It drops headers that describe NGINX's cache, the body or the connection.
func (srv *nginxServer) setResponseHeader(d directive, to *headerChanges, name, value string) {
	value = srv.expandConstants(value)
	switch lower := strings.ToLower(name); {
	case strings.Contains(value, "$upstream_") || strings.Contains(value, "$request_id") ||
		slices.Contains([]string{"content-type", "content-length", "alt-svc", "connection", "transfer-encoding"}, lower):
	case strings.Contains(value, "$"):
		srv.notes.addTodo(d, whyVariable)
	case !isValidHeader(name, value, false):
		srv.notes.addTodo(d, whyFixedHeader)
	case lower == "set-cookie" ||
		lower == "link" ||
		lower == "vary" ||
		lower == "content-security-policy": // may be repeated
		to.set("+"+name, value)
	case d.name == "add_header" && lower != "cache-control": // the caller has joined the values of that one
		earlier, _ := to.get(name)
		to.set(name, joinHeaderValues(earlier.value, value))
	default:
		to.set(name, value)
	}
}

// expandConstants expands the variables that have the same value for every request to this server.
func (srv *nginxServer) expandConstants(value string) string {
	scheme, port, host := "http", "80", "$host"
	if srv.listener.https {
		scheme, port = "https", "443"
	}
	if len(srv.hosts) == 1 && !strings.HasPrefix(srv.hosts[0], "*.") {
		host = srv.hosts[0]
	}
	return strings.NewReplacer("$scheme", scheme, "$server_port", port, "$http_host", host, "$host", host, "$server_name",
		host).Replace(value)
}

// translateExpires returns the Cache-Control value for an expires directive, or false if the value is not constant.
func translateExpires(d directive) (string, bool) {
	switch word := d.arg(0); {
	case word == "off":
		return "", true
	case word == "max":
		return "max-age=315360000", true
	case word == "epoch" || strings.HasPrefix(word, "-"):
		return "no-cache", true
	default:
		n, ok := parseSeconds(strings.TrimPrefix(word, "+"))
		return fmt.Sprintf("max-age=%d", n), ok && len(d.args) == 1
	}
}

// defaultRequestHeaders maps the headers that meshnode sends by default to their equivalent NGINX values, separated by spaces.
func defaultRequestHeaders() map[string]string {
	return map[string]string{
		"host": "$host $http_host $host:$server_port $server_name", "upgrade": "$http_upgrade websocket",
		"x-real-ip": "$remote_addr $realip_remote_addr", "x-forwarded-for": "$proxy_add_x_forwarded_for $remote_addr",
		"x-forwarded-proto": "$scheme", "x-forwarded-host": "$host $http_host $server_name $host:$server_port",
		"x-forwarded-port": "$server_port", "x-request-id": "$request_id",
	}
}

// isIdentity reports whether a header value identifies the client. Apps trust such a header, so clients must not be able to set it.
func isIdentity(value string) bool {
	return slices.ContainsFunc(strings.Fields("$ssl_client_ $remote_ auth.user tls.client tls_client {remote {client_ip"),
		func(part string) bool { return strings.Contains(value, part) })
}

func (srv *nginxServer) readRequestHeaders(s scope, r *rules) {
	for _, d := range s.groups["proxy_set_header"] {
		srv.readRequestHeader(d, r, d.arg(0), s.expandVars(d.arg(1)))
	}
	for _, d := range s.groups["more_set_input_headers"] {
		for _, line := range d.args {
			if strings.HasPrefix(line, "-") || (strings.Contains(line, "*") && d.name == "more_clear_input_headers") {
				srv.notes.addTodo(d, "options and wildcards are not supported; add each header to request_headers in the app file")
				break
			}
			name, value, _ := strings.Cut(line, ":")
			srv.readRequestHeader(d, r, name, s.expandVars(strings.TrimSpace(value)))
		}
	}
}

func (srv *nginxServer) readRequestHeader(d directive, r *rules, name, value string) {
	lower, expanded := strings.ToLower(name), srv.expandConstants(value)
	values, hasDefault := defaultRequestHeaders()[lower]
	switch {
	case hasWord(values, value), lower == "connection", value == "" && hasWord("expect te proxy", lower):
	case value != "" && srv.forwardedHeaders()[lower] == value: // meshnode sends the same value
	case hasDefault &&
		(value == "" ||
			value == "$proxy_host" ||
			value == "$http_x_forwarded_proto" ||
			lower == "upgrade"):
		srv.notes.addInfo(d, "meshnode sets %s from the incoming request, unless the sender is in trusted_proxies", excerptOf(name))
	case hasWord("x-forwarded-server x-nginx-proxy x-request-start x-queue-start", lower):
		srv.notes.addInfo(d, "the app gets no %s", excerptOf(name))
	case !hasDefault && value == "$http_"+strings.ReplaceAll(lower, "-", "_"): // passed through unchanged
	case strings.Contains(expanded, "$ssl_client_"):
		srv.notes.addTodo(d, "the app gets the client's certificate in Client-Cert")
	case strings.Contains(expanded, "$remote_user"):
		srv.notes.addTodo(d, "the app gets the user name only in the Authorization header")
	case strings.Contains(expanded, "$"):
		srv.notes.addTodo(d, "the app gets no %s; use X-Real-IP, X-Request-Id, or X-Forwarded-For, -Proto, -Host or -Port",
			excerptOf(name))
	case !isValidHeader(name, expanded, true):
		srv.notes.addTodo(d, whyFixedHeader)
	default:
		if r.reqHeaders.set(name, expanded); value == "" && lower != "accept-encoding" && lower != "authorization" {
			srv.notes.addInfo(d, infoHeaderCleared)
		}
	}
	if !hasDefault && isIdentity(value) && isValidHeader(name, "", true) {
		r.reqHeaders.set(name, "")
	}
}

func (srv *nginxServer) forwardedHeaders() map[string]string {
	return map[string]string{"x-forwarded-proto": srv.expandConstants("$scheme"), "x-forwarded-port": srv.expandConstants("$server_port"),
		"x-forwarded-host": srv.expandConstants("$host")}
}

func (srv *nginxServer) readLimits(s scope, r *rules) {
	if n, ok := parseSize(s.last("client_max_body_size").arg(0)); ok && s.last("client_max_body_size").name != "" {
		r.maxBody = n
	}
	// Keep a timeout above meshnode's default or below NGINX's 60 s. A day or more is meant for WebSockets.
	if n, ok := parseSeconds(s.last("proxy_read_timeout").arg(0)); ok &&
		((n > spec.DefaultResponseSeconds && n < 86400) ||
			(n > 0 && n < 60)) {
		r.timeout = n
	}
	d := s.last("limit_req")
	if d.name == "" {
		return
	}
	for _, other := range s.groups["limit_req"][:len(s.groups["limit_req"])-1] {
		srv.notes.addUnenforced(other, "an app or location has one rate_limit, taken from its last limit_req; choose the one you need")
	}
	burst, zone := 0, directive{}
	for _, word := range d.args {
		if n, ok := strings.CutPrefix(word, "burst="); ok {
			burst, _ = strconv.Atoi(n)
		}
		if name, ok := strings.CutPrefix(word, "zone="); ok {
			zone = srv.global.zones[name]
		}
	}
	number, unit, _ := strings.Cut(strings.TrimPrefix(zone.lastArg(), "rate="), "r/")
	rate, err := strconv.Atoi(number)
	if key := zone.arg(0); err != nil ||
		rate < 1 ||
		(!strings.Contains(key, "remote_addr") && !strings.Contains(key, "forwarded_for")) {
		srv.notes.addUnenforced(d,
			"requests can be limited only per client address; add your limit to the app file, like rate_limit: 100/m")
		return
	}
	interval := 1 / float64(rate)
	if unit == "m" {
		interval *= 60
	}
	// Allow burst+1 requests per window, with the window (rounded to milliseconds) sized to keep the average rate.
	r.rate = fmt.Sprintf("%d/%ss", burst+1, strconv.FormatFloat(float64(int(interval*float64(burst+1)*1000+0.5))/1000, 'f', -1, 64))
}

func (srv *nginxServer) readAppWideKeys(s scope, r *rules) {
	add := func(key, value string) { r.appWide = append(r.appWide, entry{key: key, value: value}) }
	if s.last("gzip").arg(0) == "on" {
		add("compress", "true")
	}
	srv.readTrustedProxies(s, r)
	if srv.listener.proxyProtocol {
		add("proxy_protocol", "true")
	}
	srv.readClientAuth(s, r)
	srv.readConnLimit(s, r)
}
