package importer

import "testing"

func TestKindsOfNginxLocations(t *testing.T) {
	const other = "proxy_pass http://127.0.0.1:4000"
	for _, o := range []outcome{
		{"location /api/ { " + other + "/; }", "strip|/api: /api/", ""},
		{"location /api/ { " + other + "/api/; }", "PORT: 4000|!strip", ""},
		{"location /api/ { " + other + "/v1/; }", "!strip", "gets /api/x where NGINX sent /v1/x"},
		{"location = /api { " + other + "/; }", "!strip", "where NGINX sent"},
		{"location /api { " + other + "; }", "PORT: 4000|!redirects", ""},
		{"location /api { try_files $uri =404; " + other + "; }", "PORT: 4000", "look for these files"},
		{"location /socket.io/ { " + other + "; }", "sticky: cookie", ""},
		{"location /.well-known/acme-challenge/ { root /srv/acme; }", "!/srv/acme", ""},
		{"location /a { internal; alias /srv/a; }", closedPart + "|!/srv/a", "X-Accel-Redirect"},
		{"location /a { location /a/b { " + other + "; } " + toApp + " }", "/a/b|PORT: 4000", ""},
		{"location /a/b { " + other + "; } location ~ ^/a/ { " + toApp + " }", "!4000", ""},
		{"location ^~ /a/b { " + other + "; } location ~ ^/a/ { " + toApp + " }", "PORT: 4000", ""},
		{"location /a/ { alias /srv/files/; }", "root: /srv/files|strip", ""},
		{"location /a/ { alias files/; }", "!root:", whyRelativeRoot},
		{"location /a/ { root files; }", "!root:", whyRelativeRoot},
		{"location = /robots.txt { alias /srv/x/robots.txt; }", "root: /srv/x|!strip", ""},
		{"location = /robots.txt { alias /srv/x/other.txt; }", "!root:", "under another name"},
		{"location /a { root /srv/x; try_files $uri /index.html; }", "root: /srv/x|spa", ""},
		{"location /a { root /srv/x; error_page 404 /index.html; }", "spa", ""},
		{"location /a { root /srv/x; try_files $uri =404; }", "root: /srv/x|!spa", ""},
		{"location /a { try_files $uri @b; } location @b { " + other + "; }", "PORT: 4000", ""},
		{"location /a { uwsgi_pass 127.0.0.1:4000; }", "PORT: 4000", "uwsgi is not supported"},
		{"location /a { fastcgi_pass 127.0.0.1:4000; }", "!PORT: 4000", "FastCGI"},
		{"location /a { }", "", "has no root folder"},
		{`location ~ \.png$ { ` + other + "; }", "", "routing by file name"},
	} {
		o.check(t, "nginx.conf", tlsServer(o.text+"\n"+rootToApp))
	}
}

func TestRedirectsAndConflictsBetweenServers(t *testing.T) {
	named := func(name, body string) string {
		return "server { listen 443 ssl; server_name " + name + "; " + body + " }\n"
	}
	const old = "location = /old { return 301 /new; } "
	for _, o := range []outcome{
		{named("b.test", "return 302 https://a.test$request_uri;"), "[a.test, b.test]|b.test/*: { to: https://a.test/*, code: 302 }", ""},
		{named("b.test", "return 301 https://c.test$request_uri;"), "b.test/*: https://c.test/*", ""},
		{named("b.test", old+rootToApp), "b.test/old: /new|!a.test/old", ""},
		{named("b.test", "location = /old { return 301 https://b.test/new?x=1; }"+rootToApp), "/new?x=1|!https://b.test/new", ""},
		{named("*.test", old+rootToApp), "!/new", "would also match a.test"},
		{named("a.test", "location / { proxy_pass http://127.0.0.1:4000; }"), "!PORT: 4000", "already routed to another app"},
		{named("a.test", "allow 10.0.0.1; deny all; "+rootToApp), openLine, "already has different access rules"},
		{named("a.test", "proxy_set_header X-A b; "+rootToApp), "!X-A", "different request rewrites"},
		{named("*.b.test", rootToApp) + named("x.b.test", "return 444;"), openLine, "x.b.test now reaches a wildcard"},
	} {
		o.check(t, "nginx.conf", tlsServer(rootToApp)+o.text)
	}
}

func TestEachGuardCounts(t *testing.T) {
	for name, r := range map[string]rules{
		"allow": {allow: []string{"10.0.0.1"}}, "deny": {deny: []string{"10.0.0.1"}}, "auth": {auth: "users"},
		"closed": {closedBy: "why"}, "rate": {rate: "1/s"}, "client_ca": {appWide: []entry{{key: "client_ca", value: "ca.pem"}}},
	} {
		if !r.isRestricted() || r.hasSameGuards(rules{}) || !r.hasSameGuards(r.clone()) {
			t.Errorf("%s is not taken for a restriction", name)
		}
	}
}
