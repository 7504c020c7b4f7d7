package web

import (
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"path"
	"regexp"
	"strings"
	"testing"
	"time"
)

// pathReaders are the ways in which apps read the target of a request.
var pathReaders = map[string]func(string) string{
	"as it came": func(p string) string { return p },
	"Express":    strings.ToLower,
	"decoded":    decode,
	"cleaned":    func(p string) string { return path.Clean(decode(p)) },
	"twice":      func(p string) string { return path.Clean(decode(decode(p))) },
	"Flask":      func(p string) string { return strings.TrimRight(decode(p), " \t") },
	"servlet":    func(p string) string { return path.Clean(decode(regexp.MustCompile(";[^/]*").ReplaceAllString(p, ""))) },
	"WHATWG URL": func(p string) string {
		p = strings.NewReplacer(`\`, "/", "%2e", ".", "%2E", ".").Replace(p)
		if strings.HasPrefix(p, "//") { // a host follows
			_, p, _ = strings.Cut(strings.TrimLeft(p, "/"), "/")
			p = "/" + p
		}
		return new(url.URL).ResolveReference(&url.URL{Path: p}).Path
	},
}

func decode(p string) string {
	if decoded, err := url.PathUnescape(p); err == nil {
		return decoded
	}
	return p
}

func pickOne(random *rand.Rand, all ...string) string { return all[random.IntN(len(all))] }

func randomPath(random *rand.Rand) string {
	p := pickOne(random, "/", "/", "/", "//", `/\`)
	for i := range 1 + random.IntN(4) {
		if i > 0 {
			p += pickOne(random, "/", "/", "/", "/", "/", "//", `\`, "%2f", "%2F", "%5c", "%252f")
		}
		p += pickOne(random, "admin", "admin", "ADMIN", "%61dmin", "%2561dmin", "open", "open", "%6fpen", "x", "a.sql", "a.SQL", "a.css",
			"..", "..", ".", "%2e%2e", ".%2E", "", ".well-known/acme-challenge/token")
		p += pickOne(random, "", "", "", "", "", "", ";a", ";", ";.css", "%20", "%09", "%3b")
	}
	return p
}

func isUnder(p, prefix string) bool { return p == prefix || strings.HasPrefix(p, prefix+"/") }

func hasSegmentSuffix(p, ending string) bool {
	return strings.Contains(strings.ToLower(p)+"/", ending+"/")
}

// guardedLayouts put a guard (a password, an address list or a limit) on a site in each possible way. guarded reports whether a path is
// protected.
var guardedLayouts = map[string]struct {
	route   func(guard func() *Site, open func() *Site) Route
	guarded func(path string) bool
}{
	"site": {func(guard, _ func() *Site) Route { return Route{Site: guard()} }, func(string) bool { return true }},
	"location": {func(guard, open func() *Site) Route {
		return Route{Site: open(), Locations: []Location{{Path: "/admin", Site: guard()}, {Path: "/admin/open", Site: open()}}}
	}, func(p string) bool { return isUnder(p, "/admin") && !isUnder(p, "/admin/open") }},
	"exact path and prefix": {func(guard, open func() *Site) Route {
		return Route{Site: open(), Locations: []Location{{Path: "=/admin", Site: guard()}, {Path: "/x/ad*", Site: guard()}}}
	}, func(p string) bool { return p == "/admin" || p == "/admin/" || strings.HasPrefix(p, "/x/ad") }},
	"name": {func(guard, open func() *Site) Route {
		return Route{Site: open(), Named: []Location{{Path: "*.sql", Site: guard()}}}
	}, func(p string) bool { return hasSegmentSuffix(p, ".sql") }},
	"exemptions": {func(guard, open func() *Site) Route {
		return Route{Site: guard(), Locations: []Location{{Path: "/open", Site: open()}}, Named: []Location{{Path: "*.css", Site: open()}}}
	}, func(p string) bool { return !isUnder(p, "/open") && !hasSegmentSuffix(p, ".css") }},
}

func plainGuard(users map[string]string) *BasicAuth {
	return NewBasicAuth("x", users, func(hash, password string) bool { return hash == password })
}

// guardKinds each refuse the requests of testNoPathPassesAGuard with their status.
var guardKinds = map[int]func() *Site{
	401: func() *Site {
		return &Site{App: "shop", Rules: &Rules{Auth: plainGuard(map[string]string{"ann": "secret"})}}
	},
	403: func() *Site { return &Site{App: "shop", Rules: &Rules{Access: NewAccess(nets("10.0.0.0/8"), nil)}} },
	413: func() *Site { return &Site{App: "shop", MaxBody: 1} },
	429: func() *Site {
		used := NewRateLimit(1, time.Hour)
		used.Take(nets("127.0.0.1/32")[0].Addr(), time.Now())
		return &Site{App: "shop", Policy: Policy{Limit: used}}
	},
}

// However an app interprets a path, an unauthorized request does not reach a guarded one.
func testNoPathPassesAGuard(t *testing.T, at topology) {
	for status, guard := range guardKinds {
		for name, layout := range guardedLayouts {
			t.Run(fmt.Sprint(status, " ", name), func(t *testing.T) {
				route := layout.route(guard, func() *Site { return &Site{App: "shop"} })
				route.Hosts = []string{"shop.test"}
				s := at.site(t, route)
				s.worker("w", func(w http.ResponseWriter, r *http.Request) {
					target, _, _ := strings.Cut(r.RequestURI, "?")
					for reader, read := range pathReaders {
						if layout.guarded(read(target)) {
							t.Errorf("%s %s has reached the worker, which may read it as %s (%s)", r.Method, target, read(target), reader)
						}
					}
					_, _ = io.Copy(io.Discard, r.Body)
				})
				random, seen, stream := rand.New(rand.NewPCG(45, uint64(status))), make(map[int]int), s.http2Client()
				for range 400 {
					seen[sendRandomRequest(s, stream, random)]++
				}
				if seen[status] == 0 || seen[status]+seen[200] != 400 || (seen[200] == 0) != (name == "site") {
					t.Errorf("statuses: %v", seen)
				}
			})
		}
	}
}

// sendRandomRequest sends a body of two bytes to a random path, in a random form, and returns the status.
func sendRandomRequest(s *site, stream http.RoundTripper, random *rand.Rand) int {
	method, target := pickOne(random, "GET", "POST", "PUT", "DELETE", "OPTIONS", "PATCH", "PROPFIND"), randomPath(random)
	body := "Content-Length: 2\r\n" + shopEnd + "ab"
	switch random.IntN(5) {
	case 0:
		r := streamRequest(method, "shop.test", strings.NewReader("ab"), nil)
		if r.URL.Opaque = target; strings.HasPrefix(target, "//") {
			r.URL.Opaque = "//shop.test" + target
		}
		var status int
		_, _ = fmt.Sscan(roundTrip(stream, r), &status)
		return status
	case 1:
		target = "http://shop.test" + target
	case 2:
		body = "Transfer-Encoding: chunked\r\n" + shopEnd + "2\r\nab\r\n0\r\n\r\n"
	}
	var status int
	_, _ = fmt.Sscanf(s.fetch(method+" "+target+pickOne(random, "", "?/open")+" HTTP/1.1\r\n"+body), "HTTP/1.1 %d", &status)
	return status
}

// Paths that no app would read as a guarded path need no password, and the password works for every spelling.
func testUnusualPathsAreServed(t *testing.T, at topology) {
	guard := func(user string) *Site {
		return &Site{App: "shop", Rules: &Rules{Auth: plainGuard(map[string]string{user: "secret"})}}
	}
	s := at.site(t,
		Route{Hosts: []string{"shop.test"}, Site: &Site{App: "shop"}, Locations: []Location{{Path: "/admin", Site: guard("ann")},
			{Path: "/admin/café", Site: &Site{App: "shop"}}, {Path: "/admin/bob", Site: guard("bob")},
			{Path: "/keys/büro", Site: guard("ann")}}})
	s.worker("w", hello)
	for _, c := range []struct {
		path, login string
		want        int
	}{
		{"/blog/admin", "", 200}, {"/projects/group%2Fadmin", "", 200}, {"/a/../b", "", 200}, {"/a//admin", "", 200}, {"/a;admin", "", 200},
		{"/Administrator", "", 200}, {"/admin/caf%c3%a9/x", "", 200}, {"/ADMIN", "", 401}, {"/ADMIN", "ann:secret", 200},
		{"/admin/../x", "ann:secret", 200}, {"/admin/bob", "bob:secret", 200}, {"/admin/BOB", "", 401}, {"/admin/BOB", "ann:secret", 400},
		{"/%E2%84%AAeys/B%C3%9CRO", "", 401},
	} {
		if res, _ := parseResponse(t, s.fetch("GET "+c.path+" HTTP/1.1\r\n"+authHeader(c.login)+shopEnd)); res.StatusCode != c.want {
			t.Errorf("%s as %q: %s, want %d", c.path, c.login, res.Status, c.want)
		}
	}
}

func authHeader(login string) string {
	if login == "" {
		return ""
	}
	return basicAuth(login)
}

// someFiles has every path that ends in "there". Each lookup goes to the simulated disk.
type someFiles struct{ *slowFiles }

func (someFiles) Find(path string) Found { return Found{Exists: strings.HasSuffix(path, "there")} }

func newSomeFiles(t *testing.T) someFiles {
	t.Helper()
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "file") }))
	server.Config.SetKeepAlivesEnabled(false)
	server.Start()
	t.Cleanup(server.Close)
	return someFiles{&slowFiles{server: server}}
}

// A certificate authority gets the file of its challenge through a guard, and nothing else.
func testChallengesReachOnlyFiles(t *testing.T, at topology) {
	guarded := guardKinds[401]()
	guarded.Files = newSomeFiles(t)
	s := at.site(t, Route{Hosts: []string{"shop.test"}, Site: guarded})
	s.worker("w", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "worker") })
	const folder = "/.well-known/acme-challenge/"
	for _, c := range []struct{ request, login, want string }{
		{"GET " + folder + "there", "", "file"}, {"GET " + folder + "missing", "", "401"}, {"POST " + folder + "there", "", "401"},
		{"GET " + folder + "../../there", "", "401"}, {"GET " + folder + "..%2f..%2fthere", "", "401"},
		{"GET /a/.." + folder + "there", "", "401"}, {"GET " + folder + "missing", "ann:secret", "worker"},
	} {
		if _, body := parseResponse(t, s.fetch(c.request+" HTTP/1.1\r\n"+authHeader(c.login)+shopEnd)); !strings.HasPrefix(body, c.want) {
			t.Errorf("%s as %q: %q, want %q", c.request, c.login, body, c.want)
		}
	}
}

// /report also stands for the files report.html and report/index.html, so their guards apply to it.
func testGuardsOfPagesHoldWithoutTheirEnding(t *testing.T, at topology) {
	files := newSomeFiles(t)
	for static, hidden := range map[bool]string{true: "403", false: "worker"} {
		denied := func() *Site {
			return &Site{App: "shop", Files: files, Rules: &Rules{Access: NewAccess(nil, nets("all")), IsStatic: static}}
		}
		s := at.site(t, Route{Hosts: []string{"shop.test"}, Site: &Site{App: "shop", Files: files},
			Locations: []Location{{Path: "/a/there.html", Site: denied()}, {Path: "=/b/there/index.html", Site: denied()}},
			Named:     []Location{{Path: "*-there.html", Site: denied()}, {Path: ".ht*", Site: denied()}}})
		s.worker("w", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "worker") })
		for page, want := range map[string]string{"/there": "file", "/a/there": "403", "/b/there": "403", "/c/not-there": hidden,
			"/a/there/x/..": "403", "/a/there/there.x/%2e%2e": "403", "/c/not-there/x.y/../../not-there": hidden, "/": "worker"} {
			if _, body := parseResponse(t, s.fetch("GET "+page+" HTTP/1.1\r\n"+shopEnd)); !strings.HasPrefix(body, want) {
				t.Errorf("%s, static %v: %q, want %q", page, static, body, want)
			}
		}
	}
}

// With strip_path on /app*, the worker gets /admin for /appadmin as for /app/admin.
func testGuardsHoldForStrippedPaths(t *testing.T, at topology) {
	s := at.site(t, Route{Hosts: []string{"shop.test"}, Site: &Site{App: "shop"}, Locations: []Location{
		{Path: "/app*", Site: &Site{App: "shop", Rules: &Rules{StripPrefix: "/app"}}},
		{Path: "/app/admin", Site: &Site{App: "shop", Rules: &Rules{StripPrefix: "/app", Access: NewAccess(nil, nets("all"))}}}}})
	s.worker("w", hello)
	for path, want := range map[string]int{"/app/admin": 403, "/appadmin": 403, "/%61ppADMIN;x": 403, "/apple": 200} {
		if res, _ := parseResponse(t, s.fetch("GET "+path+" HTTP/1.1\r\n"+shopEnd)); res.StatusCode != want {
			t.Errorf("%s: %s, want %d", path, res.Status, want)
		}
	}
}

// A location with strip_path leads to the same files as the site does, and an app's own port to the same handlers.
func testGuardsHoldOnEveryWayToAPath(t *testing.T, at topology) {
	files := newSomeFiles(t)
	location := func(path, strip string, deny ...string) Location {
		return Location{Path: path,
			Site: &Site{App: "shop", Files: files, Rules: &Rules{StripPrefix: strip, Access: NewAccess(nil, nets(deny...))}}}
	}
	s := at.site(t, Route{Hosts: []string{"shop.test"}, Site: &Site{App: "shop", Files: files}, Stripped: []string{"/app"},
		Locations: []Location{location("/app", "/app"), location("/app/api", "/app/api"), location("/app/private", "/app", "all")}})
	s.worker("w", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "worker") })
	for _, c := range []struct{ ownPort, path, want string }{
		{"", "/app/private/there", "403"}, {"", "/app/api/there", "file"}, {"", "/app/api/private/there", "worker"},
		{"shop", "/private", "403"}, {"shop", "/app/private", "403"}, {"shop", "/public", "worker"},
	} {
		s.arrival.Store(&Incoming{App: c.ownPort})
		if _, body := parseResponse(t, s.fetch("GET "+c.path+" HTTP/1.1\r\n"+shopEnd)); !strings.HasPrefix(body, c.want) {
			t.Errorf("%+v: %q", c, body)
		}
	}
}

// After an upgrade to HTTP or TLS, requests would reach the worker unchecked.
func testUpgradesCarryNoRequests(t *testing.T, at topology) {
	s := at.site(t)
	s.worker("w", func(w http.ResponseWriter, r *http.Request) { fmt.Fprint(w, r.Header["Upgrade"]) })
	for _, to := range []string{"h2c", "h2c-14", "h2", "HTTP/2.0", "websocket, TLS/1.2"} {
		if _, body := parseResponse(t, s.fetch("GET / HTTP/1.1\r\nConnection: Upgrade\r\nUpgrade: "+to+"\r\n"+shopEnd)); body != "[]" {
			t.Errorf("%s: the worker has got %s", to, body)
		}
	}
}

// Some servers merge trailers into the headers, so a client must not be able to forge its address there.
func testTrailersCannotForgeFields(t *testing.T, at topology) {
	s := at.site(t)
	s.worker("w", func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		fmt.Fprint(w, r.Trailer)
	})
	c, err := new(net.Dialer).DialContext(t.Context(), "tcp", s.addr)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	fmt.Fprint(c, "POST / HTTP/1.1\r\nTransfer-Encoding: chunked\r\n"+shopEnd+"0\r\nSum: 1\r\nX-Forwarded-For: 10.0.0.1\r\n"+
		"X_Real_IP: 10.0.0.1\r\nMeshnode-Client: 10.0.0.1:1\r\nClient-Cert: :a:\r\nAuthorization: Basic a\r\n\r\n")
	if got, err := io.ReadAll(c); !strings.HasSuffix(string(got), "map[Sum:[1]]") {
		t.Errorf("%q, %v", got, err)
	}
}
