package importer

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
)

// outcome is the expected result of importing a directive.
type outcome struct {
	text string // input configuration
	file string // parts of the app file, separated by |; one that begins with ! must be absent
	note string // a part of a note
}

const (
	closedPart = "deny: [all]"
	openLine   = "# Open to everybody until"
	toApp      = "proxy_pass http://127.0.0.1:3000;"
	rootToApp  = "location / { " + toApp + " }\n"
)

func importText(t *testing.T, name, text string) Result {
	t.Helper()
	r, err := Read(Source{Path: filepath.Join(tempTree(t, map[string]string{name: text}), name)})
	if err != nil {
		t.Errorf("%s\n%v", text, err)
	}
	return r
}

func (o outcome) check(t *testing.T, name, text string) {
	t.Helper()
	r := importText(t, name, text)
	for part := range strings.SplitSeq(o.file, "|") {
		if want, absent := strings.CutPrefix(part, "!"); strings.Contains(r.File, want) == absent {
			t.Errorf("%s\nwant %q in:\n%s", text, part, r.File)
		}
	}
	if !strings.Contains(fmt.Sprint(r.Notes), o.note) {
		t.Errorf("%s\nno note has %q: %v", text, o.note, r.Notes)
	}
	if r.Apps > 0 && !strings.Contains(r.File, "client_ca") { // the CA file does not exist here
		fillAndLoad(t, newAppDir(t), r)
	}
}

func tlsServer(body string) string {
	return "server { listen 443 ssl; server_name a.test;\n" + body + "\n}\n"
}

// Each directive is tried in the blocks http, server and location, and in an included file.
func TestNginxDirectivesInEveryContext(t *testing.T) {
	const verify = "ssl_verify_client on; ssl_client_certificate /etc/ca.pem; "
	for _, o := range []outcome{
		{verify, "client_ca: /etc/ca.pem|!" + closedPart, ""},
		{verify + "ssl_crl /etc/crl.pem;", "client_ca: /etc/ca.pem|" + closedPart, "ssl_crl"},
		{verify + "ssl_ocsp on;", closedPart, "ssl_ocsp"},
		{verify + "ssl_verify_depth 1;", openLine, "ssl_verify_depth"},
		{"ssl_verify_client on; ssl_trusted_certificate /etc/ca.pem;", "client_ca: /etc/ca.pem", ""},
		{"ssl_verify_client on; ssl_client_certificate ca.pem;", `/ca.pem`, ""},
		{"ssl_verify_client on;", closedPart, "ssl_verify_client"},
		{"ssl_verify_client optional; ssl_crl /etc/crl.pem;", "!client_ca", "ssl_verify_client optional"},
		{"ssl_verify_client optional; ssl_crl /etc/crl.pem;", openLine, "ssl_crl"},
		{"ssl_protocols TLSv1.3;", openLine, "ssl_protocols"},
		{"ssl_protocols TLSv1.1 TLSv1.2;", "!" + openLine, "ssl_protocols"},
		{"ssl_ciphers HIGH;", "", "ssl_ciphers"},
		{"ssl_reject_handshake on;", closedPart, "ssl_reject_handshake"},
		{"auth_request /auth;", closedPart, "auth_request"},
		{"secure_link $arg_md5;", closedPart, "secure_link"},
		{"deny $OFFICE;", closedPart, "deny $OFFICE"},
		{"valid_referers none a.test;", openLine, "valid_referers"},
		{"disable_symlinks on;", openLine, "disable_symlinks"},
		{"modsecurity on;", openLine, "modsecurity"},
		{"limit_conn unknown 5;", openLine + "|!connections_per_client", "limit_conn"},
		{"limit_req_dry_run on;", "", "limit_req_dry_run"},
		{"underscores_in_headers on;", "", "underscores_in_headers"},
		{"ignore_invalid_headers off;", "", "ignore_invalid_headers"},
		{"merge_slashes off;", "", "merge_slashes"},
		{"proxy_pass_request_headers off;", "", "proxy_pass_request_headers"},
		{"proxy_pass_request_body off;", "", "proxy_pass_request_body"},
		{"proxy_method POST;", "", "proxy_method"},
		{"proxy_set_body none;", "", "proxy_set_body"},
		{"proxy_http_version 1.0;", "", "proxy_http_version"},
		{"proxy_request_buffering on;", "", "proxy_request_buffering"},
		{"proxy_bind $remote_addr transparent;", "", "proxy_bind"},
		{"proxy_redirect http://a/ /;", "", "proxy_redirect"},
		{"proxy_cookie_flags ~ secure;", "", "proxy_cookie_flags"},
		{"client_body_in_file_only on;", "", "client_body_in_file_only"},
		{"set_real_ip_from 10.0.0.0/8; real_ip_header CF-Connecting-IP;", "trusted_proxies", "real_ip_header"},
		{"set_real_ip_from 10.0.0.0/8;", "trusted_proxies", "X-Real-IP"},
		{"set_real_ip_from lb.internal; real_ip_header X-Forwarded-For;", "", "lb.internal"},
		{"real_ip_recursive off;", "", "real_ip_recursive"},
		{`proxy_set_header X-Forwarded-For "";`, "", "X-Forwarded-For"},
		{"proxy_set_header Host $proxy_host;", "", "$proxy_host"},
		{"proxy_set_header X-Request-Start t=$msec;", "", "X-Request-Start"},
		{"proxy_set_header X-Verified $ssl_client_verify;", "X-Verified: null", "X-Verified"},
		{"more_clear_input_headers X-A X-B;", "X-A: null, X-B: null", ""},
		{"include acl/*.conf;", "", "acl/*.conf"},
	} {
		included := filepath.Join(tempTree(t, map[string]string{"part.conf": o.text}), "part.conf")
		for _, text := range []string{
			"http { " + o.text + "\n" + tlsServer(rootToApp) + "}",
			tlsServer(o.text + "\n" + rootToApp),
			tlsServer("location / { " + toApp + "\n" + o.text + " }"),
			tlsServer("include " + included + ";\n" + rootToApp),
		} {
			o.check(t, "a.conf", text)
		}
	}
}

func TestHarmlessValuesGetNoNote(t *testing.T) {
	plain := importText(t, "a.conf", tlsServer(rootToApp))
	r := importText(t, "a.conf", tlsServer(rootToApp+`underscores_in_headers off; ignore_invalid_headers on; merge_slashes on;
		proxy_pass_request_headers on; proxy_pass_request_body on; proxy_http_version 1.1; ssl_protocols TLSv1.2 TLSv1.3; sendfile on;
		disable_symlinks off; ssl_verify_client off; proxy_redirect off; real_ip_recursive on; ssl_reject_handshake off; ssl_ocsp off;`))
	if len(r.Notes) != len(plain.Notes) || strings.Contains(r.File, openLine) || strings.Contains(r.File, closedPart) {
		t.Errorf("%v\n%s", r.Notes, r.File)
	}
}

func TestNginxGuardsSurviveTheirLocation(t *testing.T) {
	const (
		office = "allow 10.0.0.0/8; deny all; "
		kept   = "/admin: { allow: [10.0.0.0/8] }"
		zones  = "limit_req_zone $binary_remote_addr zone=r:1m rate=1r/s; limit_conn_zone $binary_remote_addr zone=c:1m;\n"
	)
	for _, o := range []outcome{
		{"location /admin/ { " + office + "}", kept, ""},
		{"location /admin/ { " + office + "proxy_pass http://$target; }", kept, ""},
		{"location /admin/ { " + office + "grpc_pass 127.0.0.1:9000; }", kept, ""},
		{"location /admin/ { " + office + "alias admin/; }", kept, ""},
		{"location /.well-known/acme-challenge/ { " + office + "}", "/.well-known/acme-challenge: { allow:", ""},
		{`location ~ \.cgi$ { ` + office + "proxy_pass http://127.0.0.1:4000; }", `"*.cgi": { allow: [10.0.0.0/8] }`, "cgi"},
		{`location ~ \d\d\d { ` + office + toApp + " }", "allow: [10.0.0.0/8]", `\d\d\d`},
		{`location ~ \d\d\d { return 403; }`, openLine, `\d\d\d`},
		{`location ~ ^/v\d+/login { limit_req zone=r; ` + toApp + " }", openLine, "login"},
		{"location /a/ { " + toApp + ` if ($http_x_key != "k") { return 403; } }`, "/a: { " + closedPart, "$http_x_key"},
		{"location /a/ { " + toApp + ` if ($arg_key != "k") { return 401; } }`, "/a: { " + closedPart, "$arg_key"},
		{"if ($ssl_client_verify != SUCCESS) { return 403; } location /a/ { proxy_pass http://127.0.0.1:4000; }",
			"paths: [/a]\n    " + closedPart, "$ssl_client_verify"},
		{"if ($request_method !~ GET) { return 405; }", openLine, "$request_method"},
		{"location /a/ { limit_except GET { deny all; } try_files $uri @b; } location @b { " + toApp + " }", closedPart, "limit_except"},
		{"location /a/ { " + office + "try_files $uri @app; } location @app { deny 1.1.1.1; " + toApp + " }", closedPart, "allow"},
		{"location /a/ { limit_conn c 2; " + toApp + " }", openLine, "limit_conn"},
		{"limit_req zone=r burst=1; limit_req zone=r burst=9;", openLine, "burst=1"},
		{"location /a/ { try_files $uri =404; " + toApp + " }", "", "try_files"},
		{"location ~ /(config|backup)/ { deny all; }", "config* backup*", "wider than this expression"},
		{"location /a/ { rewrite ^ /index.html break; " + toApp + " }", "", "rewrite"},
		{"set $who guest; if ($http_x) { set $who staff; } proxy_set_header X-Who $who;", "!guest", "X-Who"},
		{"}\nserver { server_name *.b.test; " + rootToApp + "}\nserver { server_name admin.b.test; return 403;", openLine, "admin.b.test"},
		{"}\nserver { listen 100.64.0.1:80; server_name b.test; " + rootToApp, "100.64.0.0/10", ""},
		{"}\nserver { listen 8443 ssl; server_name a.test; ssl_verify_client on; ssl_client_certificate /ca.pem; location /admin/ { " +
			toApp + " }", "/admin: { " + closedPart, "/admin"},
	} {
		o.check(t, "a.conf", zones+tlsServer(rootToApp+o.text))
	}
	files := outcome{file: `*.sql": { ` + closedPart}
	files.check(t, "a.conf", tlsServer(`root /srv; location ~ (/\.git|\.sql$) { deny all; }`))
}

func TestCaddyDirectives(t *testing.T) {
	const (
		users = " {\nann $2a$14$Zkx19XLiW6VYouLHR5NmfOFU0z2GTNmpkT/5qqR7hx4IjWJPDhjvG\n}\n"
		pool  = "trust_pool file /ca.pem\n"
	)
	clientAuth := func(lines string) string { return "tls {\nclient_auth {\n" + lines + "}\n}" }
	proxy := func(lines string) string { return "reverse_proxy /a/* :4000 {\n" + lines + "\n}" }
	for _, o := range []outcome{
		{clientAuth(pool), "client_ca: /ca.pem|!" + closedPart, ""},
		{clientAuth("trust_pool file {\npem_file /ca.pem\n}\n"), "client_ca: /ca.pem", ""},
		{clientAuth(pool + "verifier revocation\n"), closedPart, "verifier"},
		{clientAuth(pool + "trusted_leaf_cert_file /ann.pem\n"), closedPart, "trusted_leaf_cert_file"},
		{clientAuth(pool + "mode verify_if_given\n"), "client_ca", "verify_if_given"},
		{clientAuth("trust_pool file /ca.pem /other.pem\n"), "client_ca", "/other.pem"},
		{"tls {\nprotocols tls1.3\n}", openLine, "protocols"},
		{"tls {\nciphers TLS_AES_256_GCM_SHA384\n}", "", "ciphers"},
		{"@m not path /public/*\nbasic_auth @m" + users, "basic_auth:", "basic_auth"},
		{"@m not path /public/*\nforward_auth @m :9091", closedPart, "forward_auth"},
		{"@m host a.test\nbasic_auth @m" + users, "hosts: [a.test]\n    basic_auth:|hosts: [b.test]", ""},
		{"@m host a.test\nhandle @m {\nabort\n}", "hosts: [a.test]\n    " + closedPart, ""},
		{"@m path /admin/* *.env\nabort @m", "/admin: { " + closedPart + `|"*.env": { ` + closedPart, ""},
		{"@m {\npath /a/*\npath /b/*\n}\nabort @m", "/a: { " + closedPart + "|/b: { " + closedPart, ""},
		{"@m path *.env\nhandle @m {\nrespond 404\n}", `"*.env": { ` + closedPart, ""},
		{"@m remote_ip 1.1.1.1\n@n remote_ip 2.2.2.2\nabort @m\nabort @n", "deny: [1.1.1.1, 2.2.2.2]", ""},
		{"@m not remote_ip 10.0.0.0/8\n@n remote_ip 10.0.0.1\nabort @m\nabort @n", closedPart, "abort @n"},
		{"@m remote_ip 1.1.1.1 {$BAD}\nabort @m", closedPart, "abort"},
		{"handle_path /a/* {\nbasic_auth /admin/*" + users + "reverse_proxy :4000\n}", "/a/admin: { basic_auth", ""},
		{"basic_auth {\nimport users.txt\n}", closedPart, "basic_auth"},
		{"basicauth /admin ann secret", "/admin*: { " + closedPart, "basicauth"},
		{"internal /private", "/private*: { " + closedPart, "internal"},
		{"handle /a/* {\nuri strip_prefix /a\nbasic_auth /admin/*" + users + "reverse_proxy :4000\n}", "/a/admin: { basic_auth", ""},
		{"handle_path /a/* {\nhandle /b/* {\nreverse_proxy :4000\n}\n}", "paths: [/a/b]", "removed only /a;"},
		{"respond 403", closedPart, ""},
		{"redir /admin* /login", "/admin/*", "other paths with this prefix"},
		{"rate_limit {\nzone a\n}", openLine, "rate_limit"},
		{"invoke guard", "", "invoke guard"},
		{"intercept {\nreplace_status 200\n}", "", "intercept"},
		{"try_files {path} /index.html", "", "try_files"},
		{"@m method POST\nrequest_header @m -Cookie", "", "request_header"},
		{"request_header -X-Secret-*", "", "X-Secret"},
		{"request_body {\nmax_size 1.5MB\n}", openLine, "max_size"},
		{"request_body {\nset x\n}", "", "set x"},
		{"handle_path /a/* {\nuri strip_prefix /v1\nreverse_proxy :4000\n}", "", "strip_prefix"},
		{proxy("header_up Host {upstream_hostport}"), "", "header_up Host"},
		{proxy("header_up -X-Forwarded-For"), "", "X-Forwarded-For"},
		{proxy("header_up X-Real-IP {header.CF-Connecting-IP}"), "", "X-Real-IP"},
		{proxy("header_up X-User {http.auth.user.id}"), "X-User: null", "X-User"},
		{proxy("request_buffers 4KB"), "", "request_buffers"},
		{proxy("transport http {\nproxy_protocol v2\n}"), "", "proxy_protocol"},
		{proxy("transport http {\nversions h2c\n}"), "", "versions"},
		{"file_server /f/* {\nroot /srv\nstatus 403\n}", "", "status 403"},
	} {
		o.check(t, "Caddyfile", "a.test, b.test {\nreverse_proxy :3000\n"+o.text+"\n}\n")
	}
	const site = "a.test {\nreverse_proxy :3000\n}\n"
	for _, o := range []outcome{
		{"{\nservers {\ntrusted_proxies static 10.0.0.0/8\n}\n}\n" + site, "trusted_proxies: [10.0.0.0/8]", ""},
		{"{\nservers {\nclient_ip_headers X-Real-IP\n}\n}\n" + site, "", "client_ip_headers"},
		{"{\nservers {\nlistener_wrappers {\nproxy_protocol\n}\n}\n}\n" + site, "", "listener_wrappers"},
		{"{\ncrowdsec {\napi_url x\n}\n}\n" + site, "", "crowdsec"},
		{"*.a.test {\nbasic_auth" + users + "@m host b.a.test\nhandle @m {\nreverse_proxy :3000\n}\n}\n", "basic_auth:", ""},
		{"*.a.test {\nreverse_proxy :3000\n}\nadmin.a.test {\nabort\n}\n", openLine, "admin.a.test"},
	} {
		o.check(t, "Caddyfile", o.text)
	}
}
