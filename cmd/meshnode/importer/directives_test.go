package importer

import (
	"fmt"
	"strings"
	"testing"
)

func TestCaddyProxiesAndMatchers(t *testing.T) {
	proxy := func(lines string) string { return "reverse_proxy /a/* :4000 {\n" + lines + "\n}" }
	for _, o := range []outcome{
		{"reverse_proxy /a/* {\nto :4000\n}", "PORT: 4000", ""},
		{"reverse_proxy /a/* :4000-4002", "instances: 3", ""},
		{"reverse_proxy /a/* h2c://localhost:4000", "PORT: 4000", whyGRPC},
		{"reverse_proxy /a/* https://localhost:4000", "PORT: 4000", whyPlainHTTP},
		{"reverse_proxy /a/* https://b.test", "!/a", whyExternalSite},
		{proxy("lb_policy cookie"), "sticky: cookie", ""},
		{proxy("lb_policy client_ip_hash"), "sticky: address", ""},
		{proxy("lb_policy first"), "!sticky", whyBalancing},
		{proxy("health_uri /up"), "/up", ""},
		{proxy("header_down X-A b"), " headers:|X-A|!request_headers", ""},
		{proxy("header_up X-A b"), "request_headers:|X-A|! headers:", ""},
		{proxy("trusted_proxies private_ranges"), "172.16.0.0/12|fd00::/8", ""},
		{proxy("transport http {\nread_timeout 121s\n}"), "response_timeout", ""},
		{proxy("transport http {\nread_timeout 120s\n}"), "!response_timeout", ""},
		{proxy("transport http {\nversions 2\n}"), "", "protocol: grpc"},
		{"tls internal", "tls: manual", "no internal CA"},
		{"tls /c.pem /k.pem", "tls: manual", "/c.pem"},
		{"@m path_regexp ^/old/\nrespond @m 403", "/old|" + closedPart, ""},
		{"@m path *.bak\nrespond @m 404", "*.bak|" + closedPart, ""},
		{"@m remote_ip 10.0.0.1\n@n remote_ip 10.0.0.2\nabort @m\nabort @n", "deny: [10.0.0.1, 10.0.0.2]", ""},
		{"@m not remote_ip 10.0.0.1\nabort @m", "allow: [10.0.0.1]", ""},
		{"@m not remote_ip 10.0.0.1\n@n not remote_ip 10.0.0.2\nabort @m\nabort @n", closedPart, whyClosed},
		{"@m remote_ip 10.0.0.1\nheader @m X-A b", "X-A", "applies to all clients"},
		{"header X-A {host}", "!  headers:", whyVariable},
	} {
		o.check(t, "Caddyfile", "a.test {\n"+o.text+"\nreverse_proxy :3000\n}\n")
	}
}

func TestNginxConditionsAndRewrites(t *testing.T) {
	for _, o := range []outcome{
		{"if ($host = www.a.test) { return 301 https://a.test$request_uri; }", "www.a.test/*: https://a.test/*", ""},
		{"if ($host != a.test) { return 302 https://a.test$request_uri; }", "www.a.test/*: { to: https://a.test/*, code: 302 }", ""},
		{`if ($host ~* ^www\.(.*)$) { return 301 https://$1$request_uri; }`, "www.a.test/*: https://a.test/*", ""},
		{"if ($host = www.a.test) { rewrite ^(.*)$ https://a.test$1 permanent; }", "www.a.test/*: https://a.test/*", ""},
		{"if ($request_method = OPTIONS) { return 204; }", "!" + closedPart, "OPTIONS requests now reach"},
		{"if ($http_user_agent ~ bot) { return 200; }", "!" + closedPart, "matching requests reach the app"},
		{"if (-f $document_root/down.html) { return 503; }", "!" + closedPart, "maintenance_page"},
		{"rewrite ^/old$ /new permanent;", "/old: /new", ""},
		{"rewrite ^/$ /app permanent;", "/: /app", ""},
		{"rewrite ^/$ https://b.test/ permanent;", "/: https://b.test/", ""},
		{"rewrite ^/old$ /new redirect;", "/old: { to: /new, code: 302 }", ""},
		{"rewrite ^/old/(.*)$ /new/$1 permanent;", "/old/*: /new/*", "itself is redirected too"},
		{"error_page 497 502 /e.html; location = /e.html { alias /srv/down.html; }", "502|/srv/down.html|!497:", ""},
	} {
		o.check(t, "nginx.conf", strings.Replace(tlsServer(o.text+"\n"+rootToApp), "a.test", "a.test www.a.test", 1))
	}
}

func TestNginxNamesHeadersAndLimits(t *testing.T) {
	for _, o := range []outcome{
		{"server_name .b.test;", "a.test, b.test,|*.b.test", ""},
		{`server_name ~^(?<n>.+)\.b\.test$;`, "*.b.test", ""},
		{"ssl_certificate /c.pem; ssl_certificate_key /k.pem;", "tls: manual", "/c.pem /k.pem"},
		{"listen 8443 ssl;", "", whyPort},
		{"listen 80 proxy_protocol;", "", "any client could send a PROXY header"},
		{"expires max;", "max-age=315360000", ""},
		{"expires -1;", "no-cache", ""},
		{"expires 2h; add_header Cache-Control public;", "max-age=7200, public", ""},
		{"add_header Vary Origin;", "+Vary", ""},
		{"more_set_headers 'X-A: b'; more_clear_headers X-B;", "X-A|X-B", ""},
		{"add_header X-A $scheme:$server_port;", "https:443", ""},
		{"proxy_set_header X-User $remote_user;", "request_headers|X-User", "only in the Authorization"},
		{"proxy_read_timeout 59;", "response_timeout: 59s", ""},
		{"proxy_read_timeout 60;", "!response_timeout", ""},
		{"proxy_read_timeout 120;", "!response_timeout", ""},
		{"proxy_read_timeout 121;", "response_timeout: 121s", ""},
		{"proxy_read_timeout 1d;", "!response_timeout", ""},
		{"limit_req zone=z burst=4;", "rate_limit: 5/10s", ""},
		{"location = /old { return 307 /new; }", "/old: { to: /new, code: 307 }", ""},
	} {
		o.check(t, "nginx.conf", "limit_req_zone $binary_remote_addr zone=z:1m rate=30r/m;\n"+tlsServer(o.text+"\n"+rootToApp))
	}
}

func TestCaddyfileWords(t *testing.T) {
	for text, want := range map[string]string{
		"a \\\n b # c\nd": "1:a 2:b| 3:d|", "\"a \\\" b\nc\" `d\\`\ne#f": "1:a \" b\nc 2:d\\| 3:e#f|",
	} {
		words, err := tokenizeCaddyfile("Caddyfile", text)
		var got []string
		for _, w := range words {
			got = append(got, fmt.Sprintf("%d:%s%s", w.line, w.text, map[bool]string{true: "|"}[w.endsLine]))
		}
		if strings.Join(got, " ") != want || err != nil {
			t.Errorf("%q: got %q, %v, want %q", text, got, err, want)
		}
	}
}
