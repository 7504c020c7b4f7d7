package sites

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/traffic"
)

// directives is an app file that uses the equivalents of NGINX's directives.
const directives = `module.exports = { apps: [{
  name: 'shop', script: %q, cwd: __dirname, instances: 1, total: 1, on: { node: 'h1' }, hosts: ['shop.test', 'www.shop.test'], tls: 'off', trusted_proxies: ['10.0.0.0/8', '127.0.0.0/8'],
  own_port: true,
  redirects: { '/old': '/new', '/blog/*': 'https://blog.test/*', 'www.shop.test': 'http://shop.test' },
  headers: { 'X-Frame-Options': 'DENY', 'X-Powered-By': null, '+Link': '</a.css>; rel=preload', 'Cache-Control': 'public, max-age=60' },
  request_headers: { 'X-Tenant': 'eu', 'Accept-Encoding': null },
  error_pages: { 403: 'no.json', '5xx': 'down.html' },
  locations: {
    '/admin': { allow: ['203.0.113.0/24'], deny: ['203.0.113.66'] }, '/staff': { basic_auth: { ann: 'secret' }, headers: { 'X-Frame-Options': 'SAMEORIGIN' } }, '/staff/open': { basic_auth: false },
    '/api': { strip_path: true }, '/ws': { port: 8081 }, '/nowhere': { port: 9999 }, '/small': { max_body: 3 },
  },
}, {
  name: 'pages', root: 'dist', cwd: __dirname, hosts: 'pages.test', tls: 'off', basic_auth: 'users', error_pages: { 404: 'dist/missing.html' }, headers: { 'X-Frame-Options': 'DENY' }, redirects: { '/old': '/' },
}] }`

// The request rules of an app file apply on every server, even one without a worker of the app. Changing them replaces no worker.
func TestDirectives(t *testing.T) {
	lab.Beside(t)
	lab.NeedNode(t)
	l := lab.New(t, 2)
	nodes := l.Cluster()
	dir := t.TempDir()
	write := func(name, text string) string {
		name = filepath.Join(dir, name)
		if err := os.WriteFile(name, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
		return name
	}
	if err := os.Mkdir(filepath.Join(dir, "dist"), 0o755); err != nil {
		t.Fatal(err)
	}
	for name, text := range map[string]string{"no.json": `{"no":1}`, "down.html": "<h1>down</h1>", "dist/index.html": "home", "dist/missing.html": "not here",
		"users": "ann:$2y$05$i2nl.biOjC5snNIxZqbZTeK6hzABjWyLh7S.eeE68KS1xuznRxr2q\n"} {
		write(name, text)
	}
	file := write("ecosystem.config.js", fmt.Sprintf(directives, lab.App(t, "told.js")))
	nodes[0].Must("start", file)
	client := l.Client(true)
	client.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	expect := func(cases []traffic.Exchange) {
		t.Helper()
		for _, n := range nodes {
			for _, c := range cases {
				lab.Eventually(t, 20*time.Second, func() error {
					got, h, err := c.Send(client, n)
					if !strings.HasPrefix(got, c.Want) || err != nil {
						return fmt.Errorf("%s: %+v: %s, %w", n.Name, c, got, err)
					}
					if frames := h["X-Frame-Options"]; len(frames) != 1 || h["X-Powered-By"] != nil ||
						(c.Host == "shop.test") != slices.Contains(h["Link"], "</a.css>; rel=preload") {
						return fmt.Errorf("%s: %+v: %v", n.Name, c, h)
					}
					return nil
				})
			}
		}
	}
	expect(directiveCases)
	_, h, err := traffic.Exchange{Host: "shop.test", Path: "/new"}.Send(client, nodes[1])
	if err != nil || h.Get("Cache-Control") != "public, max-age=60" {
		t.Errorf("%v %v", h, err)
	}
	got, h, err := traffic.Exchange{Host: "www.shop.test", Path: "/a?b"}.Send(client, nodes[1])
	if err != nil || got != "301 http://shop.test/a?b" || h.Get("X-Frame-Options") != "DENY" {
		t.Errorf("%s %v %v", got, h, err)
	}
	var app struct {
		Headers map[string]string
	}
	got, _, err = traffic.Exchange{Host: "shop.test", Path: "/api"}.Send(client, nodes[1])
	if err == nil {
		err = json.Unmarshal([]byte(strings.TrimPrefix(got, "200 ")), &app)
	}
	if err != nil ||
		app.Headers["x-tenant"] != "eu" ||
		app.Headers["accept-encoding"] != "" ||
		app.Headers["x-forwarded-prefix"] != "/api" {
		t.Errorf("the app was told %s, %v", got, err)
	}

	workerPIDs := func() (all []int) {
		workers, err := nodes[0].Workers()
		if err != nil {
			t.Fatal(err)
		}
		for _, w := range workers {
			all = append(all, w.PID)
		}
		return all
	}
	before := workerPIDs()
	if out := nodes[1].Must("status").Out; !strings.Contains(out, "shop: its own port :3000 is open to the network, and clients there bypass allow, deny, basic_auth") {
		t.Errorf("nothing says that port 3000 is open: %s", out)
	}
	if out := nodes[0].Must("start", file).Out + nodes[1].Must("describe", "-json", "shop").Out; strings.Contains(out, "$2") || strings.Contains(out, "secret\"") || !strings.Contains(out, "unchanged") {
		t.Errorf("the same file again: %s", out)
	}
	write("ecosystem.config.js", strings.Replace(fmt.Sprintf(directives, lab.App(t, "told.js")), "ann: 'secret'", "ann: 'changed'", 1))
	nodes[1].Must("start", file)
	expect([]traffic.Exchange{{Host: "shop.test", Path: "/staff", Login: "ann:secret", Want: "401 "},
		{Host: "shop.test", Path: "/staff", Login: "ann:changed", Want: "200 "}})
	if now := workerPIDs(); !slices.Equal(now, before) || len(now) != 3 {
		t.Errorf("workers %v were replaced by %v", before, now)
	}
}

var directiveCases = []traffic.Exchange{
	{Host: "shop.test", Path: "/new?a", Want: `200 {"port":"public","url":"/new?a"`},
	{Host: "shop.test", Path: "/old?a", Want: "301 /new?a"},
	{Host: "shop.test", Path: "/blog/x", Want: "301 https://blog.test/x"},
	{Host: "shop.test", Path: "/admin", Want: `403 {"no":1}`},
	{Host: "shop.test", Path: "/x/..//%61dmin", From: "203.0.113.66", Want: `403 {"no":1}`},
	{Host: "shop.test", Path: "/admin", From: "203.0.113.7", Want: "200 "},
	{Host: "shop.test", Path: "/staff", Want: "401 "},
	{Host: "shop.test", Path: "/staff", Login: "ann:wrong", Want: "401 "},
	{Host: "shop.test", Path: "/staff", Login: "ann:secret", Body: "x", Want: "200 "},
	{Host: "shop.test", Path: "/staff/open", Want: "200 "},
	{Host: "shop.test", Path: "/api/v1?b", Want: `200 {"port":"public","url":"/v1?b"`},
	{Host: "shop.test", Path: "/broken", Want: `500 {"port":"public"`},
	{Host: "shop.test", Path: "/ws/x", Want: `200 {"port":"second","url":"/ws/x"`},
	{Host: "shop.test", Path: "/ws", Upgrades: true, Want: "101 second /ws"},
	{Host: "shop.test", Path: "/nowhere", Want: "502 <h1>down</h1>"},
	{Host: "shop.test", Path: "/small", Body: "four", Want: "413 "},
	{Host: "pages.test", Path: "/", Want: "401 "},
	{Host: "pages.test", Path: "/", Login: "ann:sécret 1", Want: "200 home"},
	{Host: "pages.test", Path: "/old", Want: "301 /"},
	{Host: "pages.test", Path: "/x", Login: "ann:sécret 1", Want: "404 not here"},
}
