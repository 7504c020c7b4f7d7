package importer

import (
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// failClosedGroup is the scope.groups key for extra guards (access rules) that cannot be translated and therefore deny all clients.
const failClosedGroup = "(closers)"

func (srv *nginxServer) readClientAuth(s scope, r *rules) {
	verify := s.last("ssl_verify_client")
	if !srv.listener.https || verify.name == "" || verify.arg(0) == "off" {
		return
	}
	required := verify.arg(0) == "on"
	for _, d := range []directive{s.last("ssl_crl"), s.last("ssl_ocsp")} {
		switch {
		case d.name == "" || d.arg(0) == "off":
		case required: // client_ca alone would admit revoked certificates
			srv.failClosed(r, d)
		default:
			srv.notes.addUnenforced(d, "certificate revocation is not checked; check it in the app")
		}
	}
	if d := s.last("ssl_verify_depth"); d.name != "" {
		srv.notes.addUnenforced(d, "a certificate chain of any length is accepted; with intermediate CAs, check its length in the app")
	}
	if !required {
		srv.notes.addTodo(verify, "optional client certificates are not supported, so the app gets none; client_ca makes them mandatory")
		return
	}
	ca, trusted := s.last("ssl_client_certificate"), s.last("ssl_trusted_certificate")
	if ca.name == "" {
		ca = trusted
	} else if trusted.name != "" && trusted.arg(0) != ca.arg(0) {
		srv.notes.addInfo(trusted, "client certificates from these CAs are refused, unless you add the CAs to the client_ca file")
	}
	file := s.expandVars(ca.arg(0))
	if file == "" || strings.Contains(file, "$") {
		srv.failClosed(r, verify)
		return
	}
	if !filepath.IsAbs(file) {
		file = filepath.Join(srv.global.baseDir, file)
	}
	r.appWide = append(r.appWide, entry{key: "client_ca", value: quoteYAML(file)})
}

func (srv *nginxServer) readTrustedProxies(s scope, r *rules) {
	var trusted []string
	for _, d := range s.groups["set_real_ip_from"] {
		if _, ok := parseNetwork(d.arg(0)); ok {
			trusted = append(trusted, d.arg(0))
		} else {
			srv.notes.addTodo(d, "add the addresses of this proxy to trusted_proxies in the app file")
		}
	}
	if len(trusted) == 0 {
		return
	}
	r.appWide = append(r.appWide, entry{key: "trusted_proxies", value: formatList(trusted)})
	if s.last("real_ip_header").name == "" && !srv.listener.proxyProtocol {
		srv.notes.addTodo(s.last("set_real_ip_from"), "NGINX read X-Real-IP; %s", whyRealIP)
	}
}

// readConnLimit translates limit_conn. An app has only one such limit, counted per client address across all paths.
func (srv *nginxServer) readConnLimit(s scope, r *rules) {
	found := false
	for _, d := range slices.Backward(s.groups["limit_conn"]) {
		n, err := strconv.Atoi(d.lastArg())
		if found ||
			err != nil ||
			n < 1 ||
			!strings.Contains(srv.global.zones[d.arg(0)].arg(0), "remote_addr") {
			srv.notes.addUnenforced(d, "add this to limits in the app file: connections_per_client per address, or connections in total")
			continue
		}
		found = true
		r.appWide = append(r.appWide, entry{key: "limits", value: fmt.Sprintf("{ connections_per_client: %d }", n)})
		if d.pos != srv.scope.last("limit_conn").pos || !slices.Equal(d.args, srv.scope.last("limit_conn").args) {
			srv.notes.addUnenforced(d, "connection limits apply to a whole app, not to a location; check limits in the app file")
		}
	}
}

// keepGuards applies the access rules of an omitted location to the app that receives its requests instead.
func (srv *nginxServer) keepGuards(l location, s, parent scope) {
	var guards rules
	if srv.readGuards(s, &guards); guards.hasGuards() {
		srv.addLocation(l, nil, srv.buildRules(s), parent)
	}
}

// skipLocation omits a location that meshnode serves itself, but keeps its access rules.
func (srv *nginxServer) skipLocation(l location, parent scope) {
	if hasDirective(l.source.block, "proxy_pass") && strings.Contains(l.path, "acme-challenge") {
		srv.notes.addInfo(l.source, "the cluster handles its own ACME challenges; other requests here follow the enclosing path's rules")
	}
	if hasDirective(l.source.block, append(strings.Fields(unsupportedGuards), "deny", "auth_basic_user_file")...) {
		srv.keepGuards(l, parent.enterBlock(l.source.block), parent)
	}
}

// enterNamed returns the scope of a named location reached through try_files. NGINX checks the guards of both locations, so the result
// denies all clients if it would lose a guard of s.
func (s scope) enterNamed(named directive) scope {
	inner := s.enterBlock(named.block)
	var lost []directive
	for _, name := range append(strings.Fields(unsupportedGuards), "allow", "auth_basic", "auth_basic_user_file") {
		outer := s.groups[name]
		same := slices.EqualFunc(outer, inner.groups[name], func(a, b directive) bool {
			return a.name == b.name && slices.Equal(a.args, b.args)
		})
		if len(outer) > 0 && outer[0].arg(0) != "off" && !same {
			lost = append(lost, outer[0])
		}
	}
	inner.groups[failClosedGroup] = slices.Concat(inner.groups[failClosedGroup], lost)
	return inner
}
