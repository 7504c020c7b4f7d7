package appfile

import (
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"meshnode/store/spec"
)

const apr1 = "$apr1$WRYl/5AM$6lJVkUb.0WPbjKW3NxQVo." // hash of "secret"

// The keys that correspond to NGINX directives are accepted in every form.
func TestRuleKeys(t *testing.T) {
	check(t, func(in func(string) string, _ func(...string) []string) []keyCase {
		if err := os.WriteFile(in("users"), []byte("# staff\n\nann:"+apr1+":Ann of accounting\nbob:{PLAIN}pass word\r\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		rules := func(r spec.Rules) func(*spec.App) { return func(a *spec.App) { a.Web.Rules = r } }
		redirects := func(all ...spec.Redirect) func(*spec.App) {
			return func(a *spec.App) { a.Web.Redirects = all }
		}
		location := func(path string, l spec.Location) func(*spec.App) {
			return func(a *spec.App) { a.Web.Locations = map[string]spec.Location{path: l} }
		}
		cases := []keyCase{
			{`headers: { "X-Frame-Options": "DENY", "X-Powered-By": null, Server: "", "+Link": ["</a.css>", "</b.js>"], Vary: ["A", "B"], Age: 3 }`, rules(spec.Rules{Headers: []string{
				"X-Frame-Options: DENY", "X-Powered-By:", "Server:", "+Link: </a.css>", "+Link: </b.js>", "Vary: A", "+Vary: B", "Age: 3"}})},
			{`headers: ["X-A: b: c", "X-B:"], requestHeaders: "Host: db.internal:80"`, rules(spec.Rules{Headers: []string{"X-A: b: c", "X-B:"}, RequestHeaders: []string{"Host: db.internal:80"}})},
			{`strip_path: true, allow: "10.0.0.0/8, ::1", deny: ["all"]`, rules(spec.Rules{StripPath: true, Allow: []string{"10.0.0.0/8", "::1"}, Deny: []string{"all"}})},
			{`basic_auth: { ann: "secret", bob: "` + apr1 + `" }`, rules(spec.Rules{Users: map[string]string{"ann": "secret", "bob": apr1}})},
			{`basic_auth: ["ann:a:b"]`, rules(spec.Rules{Users: map[string]string{"ann": "a:b"}})},
			{`basic_auth: "ann:` + strings.ReplaceAll(apr1, "$", "$$") + `"`, rules(spec.Rules{Users: map[string]string{"ann": apr1}})},
			{`basic_auth: "users"`, rules(spec.Rules{Users: map[string]string{"ann": apr1, "bob": "pass word"}})},
			{`basic_auth: false`, rules(spec.Rules{})},
			{`error_pages: { 404: "404.html", "502 503": "/srv/down.html", "4XX": "x.html" }`, rules(spec.Rules{ErrorPages: map[string]string{
				"404": in("404.html"), "502": "/srv/down.html", "503": "/srv/down.html", "4xx": in("x.html")}})},
			{`redirects: { "/old": "/new", "/blog/*": "https://blog.example.com/*", "www.a.test/*": { to: "https://a.test/*", code: 308 }, "/caf%C3%A9/": "/café", "/x": null }`, redirects(
				spec.Redirect{From: "/old", To: "/new", Code: 301}, spec.Redirect{From: "/blog/*", To: "https://blog.example.com/*", Code: 301},
				spec.Redirect{From: "www.a.test/*", To: "https://a.test/*", Code: 308}, spec.Redirect{From: "/café/", To: "/caf%C3%A9", Code: 301})},
			{`redirects: [{ from: "/a", to: "/b", code: "302" }, "/c /d", "/e  /f?x=1 307"]`, redirects(
				spec.Redirect{From: "/a", To: "/b", Code: 302}, spec.Redirect{From: "/c", To: "/d", Code: 301}, spec.Redirect{From: "/e", To: "/f?x=1", Code: 307})},
			{`redirects: "# moved\n/a /b 302 # for now\n\n/c /d\n"`, redirects(spec.Redirect{From: "/a", To: "/b", Code: 302}, spec.Redirect{From: "/c", To: "/d", Code: 301})},
			{`redirects: { "https://www.A.test": "https://a.test" }`, redirects(spec.Redirect{From: "www.a.test/*", To: "https://a.test/*", Code: 301})},
			{
				`locations: { "/admin/*": { allow: "10.0.0.0/8", basic_auth: { ann: "secret" }, ` +
					`headers: false, rate_limit: false }, "/x": null }`, location("/admin",
					spec.Location{Rules: spec.Rules{Allow: []string{"10.0.0.0/8"}, Users: map[string]string{"ann": "secret"}},
						Off: []string{"headers", "rate_limit"}})},
			{
				`locations: { "/ws": { port: 8081, max_body: "50M", response_timeout: 0, rate_limit: "5/s", ` +
					`strip_path: true, error_pages: { 404: "x" } } }`, location("/ws",
					spec.Location{Rules: spec.Rules{StripPath: true, ErrorPages: map[string]string{"404": in("x")}}, Port: 8081,
						MaxBody: 50 << 20, ResponseTimeout: -1, RateLimit: spec.Rate{Requests: 5, Seconds: 1}})},
			{`locations: { "/a": { basic_auth: "users" } }`,
				location("/a", spec.Location{Rules: spec.Rules{Users: map[string]string{"ann": apr1, "bob": "pass word"}}})},
		}
		for i := range cases {
			set := cases[i].want
			cases[i].keys = `$, hosts: ["a.test", "www.a.test"], ` + cases[i].keys
			cases[i].want = func(a *spec.App) { a.Web.Hosts = []string{"a.test", "www.a.test"}; set(a) }
		}
		return cases
	})
}

// An invalid rule is a one-line error with a remedy, even in a PM2 file, because ignoring an access rule would leave the site open.
func TestWrongRules(t *testing.T) {
	dir := place(t)
	for name, text := range map[string]string{"plain": "ann:secret\n", "none": "# nobody\n"} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	for keys, want := range map[string]string{
		`headers: "DENY"`:                                  `headers: "DENY" is not a valid header like X-Frame-Options: DENY`,
		`headers: { "X-A": "a\r\nSet-Cookie: b" }`:         `X-A: the value holds a line break`,
		`headers: { "X-A": { b: 1 } }`:                     `X-A: must be a string or a list of strings`,
		`headers: { "Content-Length": 3 }`:                 `Content-Length cannot be changed`,
		`request_headers: { Host: null }`:                  `Host: can only be set`,
		`request_headers: { "X-Real-IP": "$remote_addr" }`: `$remote_addr would be sent literally`,
		`allow: "localhost"`:                               `"localhost" is neither an address nor a network like 10.0.0.0/8`,
		`basic_auth: true`:                                 `must be an object of users with their passwords, or a file made by htpasswd`,
		`basic_auth: "nowhere"`:                            `basic_auth: open`,
		`basic_auth: "plain"`:                              `basic_auth: line 1 of the file is not an htpasswd entry hashed with`,
		`basic_auth: "none"`:                               `basic_auth: the file names no user`,
		`basic_auth: { ann: "" }`:                          `the password of ann must have 1 to`,
		`error_pages: { 200: "x" }`:                        `"200" is not an error status like 404 or 5xx`,
		`error_pages: "404.html"`:                          `must be an object like { 404: '404.html' }`,
		`redirects: { "/a": "b" }`:                         `"b" is not a path like /new or a URL`,
		`redirects: { "/a": "//b.test/" }`:                 `"//b.test/" is not a path`,
		`redirects: { "/a*": "/b" }`:                       `/a*: is not a path like /old or /blog/*; a * is allowed only at the end`,
		`redirects: { "^/a/(.*)$": "/b/$1" }`:              `the only supported pattern is a trailing /*`,
		`redirects: { "/a/*": "/b/:splat" }`:               `the only supported pattern is a trailing /*`,
		`redirects: { "/a/*": "/a/b" }`:                    `/a/*: leads to /a/b, which it would redirect again`,
		`redirects: { "/*": "https://a.test/*" }`:          `begin it with the host that it is for`,
		`redirects: { "/a": "https://a.test/a?b" }`:        `which it would redirect again`,
		`redirects: { "b.test/*": "https://a.test/*" }`:    `b.test is not among the hosts of the app`,
		`redirects: "/a /b 200"`:                           `200 is none of the statuses`,
		`redirects: ["/a"]`:                                `"/a": must be a path and its target`,
		`redirects: [{ from: "/a" }]`:                      `a redirect needs from and to`,
		`redirects: ["/a /b", "/a /c"]`:                    `/a is named twice`,
		`locations: { admin: {} }`:                         `"admin": a path must begin with /`,
		`locations: { "/a": { allowed: "all" } }`:          `/a: allowed: there is no such key; did you mean allow?`,
		`locations: { "/a": { port: 70000 } }`:             `web.locations./a.port: 70000 is not between 0 and 65535`,
	} {
		for _, name := range []string{"ecosystem.json", "meshnode.json"} {
			_, _, err := load(t, dir, name, `{"apps": [{script: "server.js", name: "a", hosts: "a.test", `+keys+`}]}`)
			if err == nil ||
				!strings.Contains(err.Error(), want) ||
				strings.Contains(err.Error(), "secret") ||
				strings.Contains(err.Error(), "\n") {
				t.Errorf("%s: %s: %v, want %s", name, keys, err, want)
			}
		}
	}
	_, _, err := load(t, dir, "ecosystem.json", `{"apps": [{script: "server.js", allow: "10.0.0.0/8"}]}`)
	if err == nil || !strings.Contains(err.Error(), "allow has no effect here: the app has no hosts") {
		t.Errorf("without hosts: %v", err)
	}
}

// Paths and locations can be a folder (/a/*), a prefix (/b*) or an exact path (=/c). Locations can also match file names at any depth.
func TestBeginnings(t *testing.T) {
	dir := place(t)
	apps, warnings, err := load(t, dir, "ecosystem.json", `{"apps": [{"script": "server.js", "hosts": "a.test", "paths": ["/a/*", "/b*", "=/c", "/d/"], "locations": {"/a/x/*": {}, "/B%20b*": {}, "=/c": {}, ".* *.PHP": {"deny": "all"}}}]}`)
	if err != nil || len(warnings) > 0 || len(apps) != 1 {
		t.Fatal(apps, warnings, err)
	}
	if got := strings.Join(apps[0].Web.Paths, " "); got != "/a /b* =/c /d" {
		t.Error(got)
	}
	if got := slices.Sorted(maps.Keys(apps[0].Web.Locations)); !slices.Equal(got, []string{".* *.php", "/B b*", "/a/x", "=/c"}) {
		t.Errorf("%q", got)
	}
	for _, key := range []string{"admin", "*", "/a*b", "x/*.php", "=a"} {
		if _, _, err := load(t, dir, "ecosystem.json", `{"apps": [{"script": "server.js", "hosts": "a.test", "locations": {"`+key+`": {}}}]}`); err == nil {
			t.Errorf("%s is taken", key)
		}
	}
}

// An access rule that cannot be parsed must not leave its site open.
func TestUnreadableGuardsAreRefused(t *testing.T) {
	if _, err := exec.LookPath("node"); err != nil {
		t.Skip("no node in PATH")
	}
	for keys, want := range map[string]string{
		"basic_auth: { ann: process.env.UNSET }":                         "basic_auth: ann has no password",
		"locations: { '/a': { basicAuth: { ann: process.env.UNSET } } }": "ann has no password",
		"client_ca: ['a.pem', 'b.pem']":                                  "client_ca: ",
		"rate_limit: '100 a minute'":                                     "rate_limit: ",
		"basic_auth: { ann: 'secret', bob: process.env.UNSET }":          "<nil>",
	} {
		dir := t.TempDir()
		if err := os.WriteFile(filepath.Join(dir, "server.js"), nil, 0o600); err != nil {
			t.Fatal(err)
		}
		_, _, err := load(t, dir, "ecosystem.config.js", "module.exports = { apps: [{ script: 'server.js', hosts: 'a.test', "+keys+" }] }",
			func(s *Source) { s.Environ = os.Environ() })
		if !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: %v, want %q", keys, err, want)
		}
	}
}
