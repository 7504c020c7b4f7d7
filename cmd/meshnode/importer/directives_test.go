package importer

import (
	"strings"
	"testing"
)

func TestCaddyProxiesAndMatchers(t *testing.T) {
	proxy := func(lines string) string { return "reverse_proxy /a/* :4000 {\n" + lines + "\n}" }
	for _, o := range []outcome{
		{"reverse_proxy /a/* {\nto :4000\n}", "PORT: 4000", ""},
		{"reverse_proxy /a/* :4000-4002", "instances: 3", ""},
		{"reverse_proxy /a/* h2c://localhost:4000", "PORT: 4000", whyGRPC},
		{"reverse_proxy /a/* https://localhost:4000", "PORT: 4000", whyPlain},
		{"reverse_proxy /a/* https://b.test", "!/a", whyForeign},
		{proxy("lb_policy cookie"), "sticky: cookie", ""},
		{proxy("lb_policy client_ip_hash"), "sticky: address", ""},
		{proxy("lb_policy first"), "!sticky", whyBusy},
		{proxy("health_uri /up"), "/up", ""},
		{proxy("header_down X-A b"), " headers:|X-A|!request_headers", ""},
		{proxy("header_up X-A b"), "request_headers:|X-A|! headers:", ""},
		{proxy("trusted_proxies private_ranges"), "172.16.0.0/12|fd00::/8", ""},
		{proxy("transport http {\nread_timeout 121s\n}"), "response_timeout", ""},
		{proxy("transport http {\nread_timeout 120s\n}"), "!response_timeout", ""},
		{proxy("transport http {\nversions 2\n}"), "", "protocol: grpc"},
		{"tls internal", "tls: manual", "no authority"},
		{"tls /c.pem /k.pem", "tls: manual", "/c.pem"},
		{"@m path_regexp ^/old/\nrespond @m 403", "/old|" + closedPart, ""},
		{"@m path *.bak\nrespond @m 404", "*.bak|" + closedPart, ""},
		{"@m remote_ip 10.0.0.1\n@n remote_ip 10.0.0.2\nabort @m\nabort @n", "deny: [10.0.0.1, 10.0.0.2]", ""},
		{"@m not remote_ip 10.0.0.1\nabort @m", "allow: [10.0.0.1]", ""},
		{"@m not remote_ip 10.0.0.1\n@n not remote_ip 10.0.0.2\nabort @m\nabort @n", closedPart, whyClosed},
		{"@m remote_ip 10.0.0.1\nheader @m X-A b", "X-A", "all addresses"},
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
		{"if ($request_method = OPTIONS) { return 204; }", "!" + closedPart, "gets OPTIONS"},
		{"if ($http_user_agent ~ bot) { return 200; }", "!" + closedPart, "these requests as well"},
		{"if (-f $document_root/down.html) { return 503; }", "!" + closedPart, "maintenance_page"},
		{"rewrite ^/old$ /new permanent;", "/old: /new", ""},
		{"rewrite ^/old$ /new redirect;", "/old: { to: /new, code: 302 }", ""},
		{"rewrite ^/old/(.*)$ /new/$1 permanent;", "/old/*: /new/*", "itself is redirected too"},
		{"error_page 497 502 /e.html; location = /e.html { alias /srv/down.html; }", "502|/srv/down.html|!497:", ""},
	} {
		o.check(t, "nginx.conf", strings.Replace(tlsServer(o.text+"\n"+rootToApp), "a.test", "a.test www.a.test", 1))
	}
}
