package importer

import (
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// closers is the name under which a scope keeps further directives that close a part, such as an if that refuses clients.
const closers = "(closers)"

// verifyClients reads which certificates clients must have.
func (v *server) verifyClients(s scope, r *rules) {
	verify := s.last("ssl_verify_client")
	if !v.clients.https || verify.name == "" || verify.arg(0) == "off" {
		return
	}
	required := verify.arg(0) == "on"
	for _, d := range []directive{s.last("ssl_crl"), s.last("ssl_ocsp")} {
		switch {
		case d.name == "" || d.arg(0) == "off":
		case required: // client_ca alone would admit revoked certificates
			v.shut(r, d)
		default:
			v.notes.open(d, "revoked certificates are not looked up; check them in the app")
		}
	}
	if d := s.last("ssl_verify_depth"); d.name != "" {
		v.notes.open(d, "a chain of any length is accepted; check its length in the app, if other authorities stand below yours")
	}
	if !required {
		v.notes.add(verify, "clients are not asked for a certificate, and the app gets none; client_ca requires one of every client")
		return
	}
	ca, trusted := s.last("ssl_client_certificate"), s.last("ssl_trusted_certificate")
	if ca.name == "" {
		ca = trusted
	} else if trusted.name != "" && trusted.arg(0) != ca.arg(0) {
		v.notes.know(trusted, "clients of these authorities are refused, unless the file in client_ca has them too")
	}
	file := s.filled(ca.arg(0))
	if file == "" || strings.Contains(file, "$") {
		v.shut(r, verify)
		return
	}
	if !filepath.IsAbs(file) {
		file = filepath.Join(v.around.folder, file)
	}
	r.whole = append(r.whole, entry{key: "client_ca", value: quoted(file)})
}

// trustProxies reads which proxies may name the client's address.
func (v *server) trustProxies(s scope, r *rules) {
	var trusted []string
	for _, d := range s.said["set_real_ip_from"] {
		if _, ok := networkOf(d.arg(0)); ok {
			trusted = append(trusted, d.arg(0))
		} else {
			v.notes.add(d, "write the addresses of this proxy into trusted_proxies of the app")
		}
	}
	if len(trusted) == 0 {
		return
	}
	r.whole = append(r.whole, entry{key: "trusted_proxies", value: list(trusted)})
	if s.last("real_ip_header").name == "" && !v.clients.proxied {
		v.notes.add(s.last("set_real_ip_from"), "NGINX read X-Real-IP; %s", whyRealIP)
	}
}

// limitConnections reads limit_conn. An app has one such limit, for each client address and for all of its paths.
func (v *server) limitConnections(s scope, r *rules) {
	found := false
	for _, d := range slices.Backward(s.said["limit_conn"]) {
		n, err := strconv.Atoi(d.last())
		if found || err != nil || n < 1 || !strings.Contains(v.around.zones[d.arg(0)].arg(0), "remote_addr") {
			v.notes.open(d, "write it into limits of the app: connections_per_client for each address, or connections for all")
			continue
		}
		found = true
		r.whole = append(r.whole, entry{key: "limits", value: fmt.Sprintf("{ connections_per_client: %d }", n)})
		if d.at != v.scope.last("limit_conn").at || !slices.Equal(d.args, v.scope.last("limit_conn").args) {
			v.notes.open(d, "connections are limited for a whole app, not for a location; check limits in the app")
		}
	}
}

// keepGuards applies the access rules of a location that was left out to the app that gets its requests now.
func (v *server) keepGuards(l location, s, around scope) {
	var guards rules
	if v.guards(s, &guards); guards.guarded() {
		v.add(l, nil, v.rules(s), around)
	}
}

// skipLocation passes over a location that the cluster answers itself, but keeps the access rules that stand in it.
func (v *server) skipLocation(l location, around scope) {
	if holds(l.from.block, "proxy_pass") && strings.Contains(l.path, "acme-challenge") {
		v.notes.know(l.from, "the cluster answers its own challenges; other requests here follow the paths and rules around it")
	}
	if holds(l.from.block, append(strings.Fields(closing), "deny", "auth_basic_user_file")...) {
		v.keepGuards(l, around.with(l.from.block), around)
	}
}

// enterNamed returns the scope of a named location that try_files leads to. NGINX checks the access rules of both locations.
func (s scope) enterNamed(named directive) scope {
	inner := s.with(named.block)
	var lost []directive
	for _, name := range append(strings.Fields(closing), "allow", "auth_basic", "auth_basic_user_file") {
		outer := s.said[name]
		same := slices.EqualFunc(outer, inner.said[name], func(a, b directive) bool {
			return a.name == b.name && slices.Equal(a.args, b.args)
		})
		if len(outer) > 0 && outer[0].arg(0) != "off" && !same {
			lost = append(lost, outer[0])
		}
	}
	inner.said[closers] = slices.Concat(inner.said[closers], lost)
	return inner
}
