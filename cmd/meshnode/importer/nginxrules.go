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

// rules are the keys for what a block answers.
func (v *server) rules(s scope) rules {
	r := rules{maxBody: -1}
	v.guards(s, &r)
	v.answered(s, &r)
	v.asked(s, &r)
	v.limits(s, &r)
	v.whole(s, &r)
	r.pages = v.pages(s)
	return r
}

// guards reads the access rules. What no key can say leaves the part closed.
func (v *server) guards(s scope, r *rules) {
	var all []judgement
	for _, d := range s.said["allow"] {
		all = append(all, judgement{d.arg(0), d.name == "allow"})
		switch _, readable := networkOf(d.arg(0)); {
		case readable || d.arg(0) == "all" || d.arg(0) == "unix:":
		case d.name == "deny":
			v.shut(r, d)
		default:
			v.notes.add(d, "this is no address or network; write the one that is meant into allow of the app")
		}
	}
	r.allow, r.deny = lists(all)
	if realm := s.last("auth_basic"); realm.name != "" && realm.arg(0) != "off" {
		file := s.filled(s.last("auth_basic_user_file").arg(0))
		if file == "" || strings.Contains(file, "$") {
			v.shut(r, realm)
		} else if !filepath.IsAbs(file) {
			file = filepath.Join(v.around.folder, file)
		}
		r.auth = quoted(file)
	}
	if s.last("satisfy").arg(0) == "any" && r.auth != "" && len(r.allow)+len(r.deny) > 0 {
		v.shut(r, s.last("satisfy"))
	}
	for _, name := range strings.Fields(closing) {
		if d := s.last(name); d.name != "" && d.arg(0) != "off" {
			v.shut(r, d)
		}
	}
	for _, d := range s.said[closers] {
		v.shut(r, d)
	}
	switch inside := v.inside(); {
	case inside == nil:
	case len(r.allow)+len(r.deny) > 0 || len(inside) == 0:
		v.shut(r, v.listens())
	default:
		r.allow = inside
		v.notes.know(v.listens(), "only those came to %s who reached that address; others get 403", strings.Join(v.hosts, ", "))
	}
}

// shut keeps all clients out until the operator has set the access rules.
func (v *server) shut(r *rules, d directive) {
	r.closed = d.name
	v.notes.add(d, whyClosed)
}

// listens is the first listen of the server.
func (v *server) listens() directive {
	return v.block[slices.IndexFunc(v.block, func(d directive) bool { return d.name == "listen" })]
}

// sharedSpace is not routed on the Internet (RFC 6598). VPNs take their addresses from it.
const sharedSpace = "100.64.0.0/10"

// inside are the networks that reach a server which does not listen on public addresses; none where only a socket's programs do, and nil where all do.
func (v *server) inside() []string {
	out := []string{}
	for _, d := range v.block {
		if d.name != "listen" {
			continue
		}
		switch a, ok := networkOf(listenHost(d.arg(0))); {
		case hidden(d.arg(0)):
			if !strings.HasPrefix(d.arg(0), "unix:") {
				out = append(out, "127.0.0.0/8", "::1")
			}
		case ok && a.Addr().IsPrivate():
			out = append(out, "127.0.0.0/8", "::1", "10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16", "fc00::/7")
		case ok && netip.MustParsePrefix(sharedSpace).Contains(a.Addr()):
			out = append(out, "127.0.0.0/8", "::1", sharedSpace)
		default:
			return nil
		}
	}
	if !slices.ContainsFunc(v.block, func(d directive) bool { return d.name == "listen" }) {
		return nil
	}
	slices.Sort(out)
	return slices.Compact(out)
}

// answered reads what is changed in answers.
func (v *server) answered(s scope, r *rules) {
	for _, d := range s.said["proxy_hide_header"] {
		if goodField(d.arg(0), "", false) {
			r.answers.set(d.arg(0), "")
		}
	}
	if d := s.last("expires"); d.name != "" {
		if value, ok := expires(d); ok && value != "" {
			r.answers.set("Cache-Control", value)
		} else if !ok {
			v.notes.add(d, whyVariable)
		}
	}
	for _, d := range s.said["more_set_headers"] {
		for _, line := range d.args {
			if name, value, _ := strings.Cut(line, ":"); name != "" && name[0] != '-' && d.name == "more_set_headers" {
				v.field(d, &r.answers, name, s.filled(strings.TrimSpace(value)))
			} else if d.name == "more_clear_headers" && goodField(line, "", false) {
				r.answers.set(line, "")
			}
		}
	}
	for _, d := range s.said["add_header"] {
		name, value := d.arg(0), s.filled(d.arg(1))
		had, ok := r.answers.named(name)
		if ok && had.value != "" && strings.EqualFold(name, "Cache-Control") && !strings.Contains(value, "$") {
			value = had.value + ", " + value // clients read two of them as one
		}
		if value != "" {
			v.field(d, &r.answers, name, value)
		}
	}
}

// field sets a field to a value that is the same for all requests. Fields that describe the old server's cache are of no use here.
func (v *server) field(d directive, to *fields, name, value string) {
	value = v.constant(value)
	switch lower := strings.ToLower(name); {
	case strings.Contains(value, "$upstream_") || strings.Contains(value, "$request_id") || slices.Contains([]string{"content-type", "content-length", "alt-svc", "connection", "transfer-encoding"}, lower):
	case strings.Contains(value, "$"):
		v.notes.add(d, whyVariable)
	case !goodField(name, value, false):
		v.notes.add(d, whyField)
	case lower == "set-cookie" || lower == "link" || lower == "vary" || lower == "content-security-policy": // of which there may be several
		to.set("+"+name, value)
	default:
		to.set(name, value)
	}
}

// constant puts in what is the same for all requests of a server.
func (v *server) constant(value string) string {
	scheme, port, host := "http", "80", "$host"
	if v.clients.https {
		scheme, port = "https", "443"
	}
	if len(v.hosts) == 1 && !strings.HasPrefix(v.hosts[0], "*.") {
		host = v.hosts[0]
	}
	return strings.NewReplacer("$scheme", scheme, "$server_port", port, "$http_host", host, "$host", host, "$server_name", host).Replace(value)
}

// expires is the Cache-Control that a directive of that name makes; false where it depends on more.
func expires(d directive) (string, bool) {
	switch word := d.arg(0); {
	case word == "off":
		return "", true
	case word == "max":
		return "max-age=315360000", true
	case word == "epoch" || strings.HasPrefix(word, "-"):
		return "no-cache", true
	default:
		n, ok := seconds(strings.TrimPrefix(word, "+"))
		return fmt.Sprintf("max-age=%d", n), ok && len(d.args) == 1
	}
}

// sentAnyway are fields that apps get in any case, with the values that NGINX gives them.
func sentAnyway() map[string]string {
	return map[string]string{
		"host": "$host $http_host $host:$server_port $server_name", "upgrade": "$http_upgrade websocket",
		"x-real-ip": "$remote_addr $realip_remote_addr", "x-forwarded-for": "$proxy_add_x_forwarded_for $remote_addr",
		"x-forwarded-proto": "$scheme", "x-forwarded-host": "$host $http_host $server_name $host:$server_port",
		"x-forwarded-port": "$server_port", "x-request-id": "$request_id",
	}
}

// isIdentity reports whether a value says who the client is. The app trusts such a field, so clients must not be able to send it.
func isIdentity(value string) bool {
	return slices.ContainsFunc(strings.Fields("$ssl_client_ $remote_ auth.user tls.client tls_client {remote {client_ip"),
		func(part string) bool { return strings.Contains(value, part) })
}

// asked reads what is changed in requests.
func (v *server) asked(s scope, r *rules) {
	for _, d := range s.said["proxy_set_header"] {
		v.requestField(d, r, d.arg(0), s.filled(d.arg(1)))
	}
	for _, d := range s.said["more_set_input_headers"] {
		for _, line := range d.args {
			if strings.HasPrefix(line, "-") || strings.Contains(line, "*") && d.name == "more_clear_input_headers" {
				v.notes.add(d, "options and patterns are not available; write each header into request_headers of the app")
				break
			}
			name, value, _ := strings.Cut(line, ":")
			v.requestField(d, r, name, s.filled(strings.TrimSpace(value)))
		}
	}
}

// requestField reads a change to one field of requests.
func (v *server) requestField(d directive, r *rules, name, value string) {
	lower, constant := strings.ToLower(name), v.constant(value)
	values, usual := sentAnyway()[lower]
	switch {
	case listed(values, value), lower == "connection", value == "" && listed("expect te proxy", lower):
	case value != "" && v.constants()[lower] == value: // as the servers say it
	case usual && (value == "" || value == "$proxy_host" || value == "$http_x_forwarded_proto" || lower == "upgrade"):
		v.notes.know(d, "the app gets %s for the request as it came, unless trusted_proxies names its sender", shown(name))
	case listed("x-forwarded-server x-nginx-proxy x-request-start x-queue-start", lower):
		v.notes.know(d, "the app gets no %s", shown(name))
	case !usual && value == "$http_"+strings.ReplaceAll(lower, "-", "_"): // as it comes
	case strings.Contains(constant, "$ssl_client_"):
		v.notes.add(d, "the app gets the client's certificate in Client-Cert")
	case strings.Contains(constant, "$remote_user"):
		v.notes.add(d, "the app gets the name of the user in Authorization alone")
	case strings.Contains(constant, "$"):
		v.notes.add(d, "the app gets no %s; have it take X-Real-IP, X-Request-Id, or X-Forwarded-For, -Proto, -Host or -Port", shown(name))
	case !goodField(name, constant, true):
		v.notes.add(d, whyField)
	default:
		if r.asked.set(name, constant); value == "" && lower != "accept-encoding" && lower != "authorization" {
			v.notes.know(d, knowCleared)
		}
	}
	if !usual && isIdentity(value) && goodField(name, "", true) {
		r.asked.set(name, "")
	}
}

// constants are the fields of requests that say where the client came to.
func (v *server) constants() map[string]string {
	return map[string]string{"x-forwarded-proto": v.constant("$scheme"), "x-forwarded-port": v.constant("$server_port"), "x-forwarded-host": v.constant("$host")}
}

// limits reads how much and how often clients may ask.
func (v *server) limits(s scope, r *rules) {
	if n, ok := size(s.last("client_max_body_size").arg(0)); ok && s.last("client_max_body_size").name != "" {
		r.maxBody = n
	}
	if n, ok := seconds(s.last("proxy_read_timeout").arg(0)); ok && (n > spec.DefaultResponseSeconds && n < 86400 || n > 0 && n < 60) { // a day is for WebSockets
		r.timeout = n
	}
	d := s.last("limit_req")
	if d.name == "" {
		return
	}
	for _, other := range s.said["limit_req"][:len(s.said["limit_req"])-1] {
		v.notes.open(other, "a part has one rate_limit, made of its last limit_req; choose the one that matters")
	}
	burst, zone := 0, directive{}
	for _, word := range d.args {
		if n, ok := strings.CutPrefix(word, "burst="); ok {
			burst, _ = strconv.Atoi(n)
		}
		if name, ok := strings.CutPrefix(word, "zone="); ok {
			zone = v.around.zones[name]
		}
	}
	number, unit, _ := strings.Cut(strings.TrimPrefix(zone.last(), "rate="), "r/")
	rate, err := strconv.Atoi(number)
	if key := zone.arg(0); err != nil || rate < 1 || !strings.Contains(key, "remote_addr") && !strings.Contains(key, "forwarded_for") {
		v.notes.open(d, "requests are counted for each client address alone; write rate_limit: 100/m into the app, with your numbers")
		return
	}
	each := 1 / float64(rate)
	if unit == "m" {
		each *= 60
	}
	r.rate = fmt.Sprintf("%d/%ss", burst+1, strconv.FormatFloat(float64(int(each*float64(burst+1)*1000+0.5))/1000, 'f', -1, 64))
}

// whole reads what holds for an app as a whole.
func (v *server) whole(s scope, r *rules) {
	add := func(key, value string) { r.whole = append(r.whole, entry{key: key, value: value}) }
	if s.last("gzip").arg(0) == "on" {
		add("compress", "true")
	}
	v.trustProxies(s, r)
	if v.clients.proxied {
		add("proxy_protocol", "true")
	}
	v.verifyClients(s, r)
	v.limitConnections(s, r)
}
