package web

import (
	"encoding/base64"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

func nets(all ...string) (out []netip.Prefix) {
	for _, text := range all {
		p, _ := netip.ParsePrefix(text) // "all" yields the zero prefix, which matches every address
		out = append(out, p)
	}
	return out
}

func basicAuth(login string) string {
	return "Authorization: Basic " + base64.StdEncoding.EncodeToString([]byte(login)) + "\r\n"
}

// describeRequest is a worker's handler that responds with a summary of the request.
func describeRequest(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("X-Powered-By", "PHP")
	w.Header()["Link"] = []string{"</own>"}
	w.Header()["X-Frame-Options"] = []string{"ALLOW", "SAMEORIGIN"}
	fmt.Fprintf(w, "%s %s host=%s tenant=%s encoding=%s prefix=%s proto=%s", r.Method, r.RequestURI, r.Host, r.Header["X-Tenant"], r.Header["Accept-Encoding"], r.Header["X-Forwarded-Prefix"], r.Header["X-Forwarded-Proto"])
}

var shopRules = func() Route {
	changes := NewHeaderEdits([]HeaderEdit{{Name: "X-Frame-Options", Value: "DENY"}, {Name: "x-powered-by"},
		{Name: "Link", Value: "</a.css>", Append: true}})
	redirects := NewRedirects([]Redirect{{Path: "/old", To: "/new", Code: 301}, {Path: "/blog", Below: true, To: "https://blog.test/*", Code: 302}, {Path: "/blog/2020", Below: true, To: "/archive", Code: 301},
		{Path: "/blog/about", To: "/about?from=blog", Code: 308}, {Host: "www.shop.test", Below: true, To: "http://shop.test/*", Code: 301}, {Host: "*.eu.test", Path: "/x", To: "/eu", Code: 307},
		{Path: "/moved", Below: true, To: "/*", Code: 301}})
	requests := NewHeaderEdits([]HeaderEdit{{Name: "X-Tenant", Value: "eu"}, {Name: "Accept-Encoding"},
		{Name: "Host", Value: "internal:80"}, {Name: "X-Forwarded-Proto", Value: "https"}})
	guard := NewBasicAuth("shop/staff", map[string]string{"ann": "hash of secret"}, func(hash, password string) bool {
		return hash == "hash of "+password
	})
	page := func(status int) *Page {
		if status == 403 {
			return &Page{"application/json", []byte(`{"no":1}`)}
		}
		return nil
	}
	part := func(path string, r Rules) Location {
		r.Redirects, r.ResponseHeaders, r.ErrorHeaders, r.ErrorPage = redirects, changes, changes, page
		return Location{Path: path, Site: &Site{App: "shop", Rules: &r, Policy: Policy{Trusted: nets("127.0.0.0/8")}}}
	}
	root := part("/", Rules{RequestHeaders: requests}).Site
	return Route{Hosts: []string{"shop.test", "www.shop.test", "*.eu.test"}, Site: root, Locations: []Location{
		part("/admin", Rules{Access: NewAccess(nets("10.0.0.0/8", "2001:db8::/32"), nets("10.0.0.66/32"))}),
		part("/staff", Rules{Auth: guard}), part("/api", Rules{StripPrefix: "/api"}), part("/api/v1/raw", Rules{}),
	}}
}

// A site's rules are applied exactly once, whichever server runs the worker.
func testRules(t *testing.T, at topology) {
	const from = "X-Forwarded-For: "
	for _, c := range []struct{ request, want string }{
		{"GET /new?a=1 HTTP/1.1\r\nX-Tenant: us\r\nAccept-Encoding: br\r\n", `200 GET /new?a=1 host=internal:80 tenant=[eu] encoding=[] prefix=[] proto=[https]`},
		{"GET /old?a=1 HTTP/1.1\r\n", "301 /new?a=1"}, {"HEAD /%6fld HTTP/1.1\r\n", "301 /new"}, {"GET //old HTTP/1.1\r\n", "301 /new"}, {"GET /x/../old HTTP/1.0\r\n", "301 /new"},
		{"GET /old/ HTTP/1.1\r\n", "200 GET /old/ host"}, {"GET /older HTTP/1.1\r\n", "200 GET /older host"},
		{"GET /blog HTTP/1.1\r\n", "302 https://blog.test/"}, {"GET /blog/ HTTP/1.1\r\n", "302 https://blog.test/"}, {"GET /blog/a%20b/%C3%A9?x HTTP/1.1\r\n", "302 https://blog.test/a%20b/%C3%A9?x"},
		{"GET /blog/2020/05 HTTP/1.1\r\n", "301 /archive"}, {"GET /blog/about?x HTTP/1.1\r\n", "308 /about?from=blog"}, {"POST /blog/x HTTP/1.1\r\nContent-Length: 0\r\n", "302 https://blog.test/x"},
		{"GET /moved//evil.test/ HTTP/1.1\r\n", "301 /evil.test/"}, {"GET /moved/\\evil.test HTTP/1.1\r\n", "301 /%5Cevil.test"}, {"GET /moved/%2Fevil.test HTTP/1.1\r\n", "301 /%2Fevil.test"}, {"GET /moved HTTP/1.1\r\n", "301 /"},
		{"GET /a?b HTTP/1.1\r\nHost: www.shop.test\r\n", "301 http://shop.test/a?b"}, {"GET /old HTTP/1.1\r\nHost: WWW.shop.test:80\r\n", "301 http://shop.test/old"}, {"GET /x HTTP/1.1\r\nHost: a.eu.test\r\n", "307 /eu"},
		{"GET /admin HTTP/1.1\r\n", `403 {"no":1}`}, {"GET /%61dmin/x HTTP/1.1\r\n", `403 {"no":1}`}, {"GET /x/..//admin HTTP/1.1\r\n" + from + "10.0.0.66\r\n", `403 {"no":1}`}, {"HEAD /admin HTTP/1.1\r\n", "403 "},
		{"GET /admin HTTP/1.1\r\n" + from + "10.0.0.67\r\n", "200 GET /admin host=shop.test"}, {"GET /admin HTTP/1.1\r\n" + from + "2001:db8::1\r\n", "200 GET /admin host"}, {"GET /admin HTTP/1.1\r\n" + from + "2001:db9::1\r\n", `403 {"no":1}`},
		{"GET /administrator HTTP/1.1\r\n", "200 GET /administrator host"},
		{"GET /staff HTTP/1.1\r\n", "401 401 Unauthorized: a user name and a password are needed"},
		{"POST /staff HTTP/1.1\r\nContent-Length: 4\r\n" + basicAuth("ann:wrong"),
			"401 401 Unauthorized: the user name or the password is wrong"},
		{"GET /staff HTTP/1.1\r\n" + basicAuth("bob:secret"), "401 401 "}, {"GET /staff HTTP/1.1\r\nAuthorization: Bearer x\r\n",
			"401 401 "}, {"GET /staff/a?b HTTP/1.1\r\n" + basicAuth("ann:secret"), "200 GET /staff/a?b host"},
		{"GET /api HTTP/1.1\r\n", "200 GET / host=shop.test tenant=[] encoding=[] prefix=[/api]"}, {"GET /api?a HTTP/1.1\r\nX-Forwarded-Prefix: /cdn\r\n", "200 GET /?a host=shop.test tenant=[] encoding=[] prefix=[/cdn/api]"},
		{"GET /api/@scope%2fname/?a=/api HTTP/1.1\r\n", "200 GET /@scope%2fname/?a=/api host"}, {"GET /%61pi/a%2fb HTTP/1.1\r\n", "200 GET /a/b host"}, {"GET /api/../api/%C3%A9%20?x HTTP/1.1\r\n", "200 GET /%C3%A9%20?x host"},
		{"GET /api//x HTTP/1.1\r\n", "200 GET /x host"}, {"GET /api/v1/raw HTTP/1.1\r\n", "200 GET /api/v1/raw host"}, {"OPTIONS * HTTP/1.1\r\n", "200 OPTIONS * host"},
	} {
		t.Run(fmt.Sprintf("%.40q", c.request), func(t *testing.T) {
			s := at.site(t, shopRules())
			s.worker("w", describeRequest)
			request := c.request
			if !strings.Contains(request, "Host: ") {
				request += "Host: shop.test\r\n"
			}
			body := ""
			if strings.Contains(request, "Length: 4") {
				body = "body"
			}
			text := s.fetch(request + "Connection: close\r\n\r\n" + body)
			if strings.HasPrefix(request, "HEAD") {
				text = strings.Replace(text, "Content-Length", "Would-Be", 1)
			}
			resp, got := parseResponse(t, text)
			if to := resp.Header.Get("Location"); to != "" {
				got = to
			}
			if got = fmt.Sprint(resp.StatusCode, " ", got); !strings.HasPrefix(got, c.want) ||
				(resp.StatusCode < 400 && resp.StatusCode != 200 && got != c.want) {
				t.Errorf("%q, want %q", got, c.want)
			}
			h := resp.Header
			links := []string{"</own>", "</a.css>"}
			if resp.StatusCode != 200 {
				links = links[1:]
			}
			if !slices.Equal(h["X-Frame-Options"], []string{"DENY"}) ||
				h["X-Powered-By"] != nil ||
				!slices.Equal(h["Link"], links) ||
				(h.Get("WWW-Authenticate") == `Basic realm="shop/staff", charset="UTF-8"`) != (resp.StatusCode == 401) {
				t.Errorf("%v", h)
			}
		})
	}
}

// The smallest network that a client is in decides, and an allow list refuses all other clients.
func TestAccess(t *testing.T) {
	for _, c := range []struct {
		allow, deny     []netip.Prefix
		allowed, denied string
	}{
		{nil, nets("10.0.0.0/8"), "11.0.0.1 2001:db8::1", "10.0.0.1 ::ffff:10.0.0.1"},
		{nets("10.0.0.0/8"), nil, "10.0.0.1", "11.0.0.1 ::1"},
		{nets("10.0.0.66/32", "all"), nets("10.0.0.0/24"), "10.0.0.66 10.0.1.0 ::1", "10.0.0.1"},
		{nets("10.0.0.0/8"), nets("10.0.0.0/8", "all"), "", "10.0.0.1 1.1.1.1"},
		{nets("::1/128", "fe80::/10"), nets("all"), "::1 fe80::1%eth0", "::2 127.0.0.1"},
		{nets("0.0.0.0/0"), nil, "1.1.1.1", "::1"},
	} {
		a := NewAccess(c.allow, c.deny)
		for i, list := range []string{c.allowed, c.denied} {
			for _, client := range strings.Fields(list) {
				if a.isAllowed(netip.MustParseAddr(client)) != (i == 0) {
					t.Errorf("allow %v, deny %v: %s: %v", c.allow, c.deny, client, i != 0)
				}
			}
		}
	}
	if NewAccess(nil, nil) != nil {
		t.Error("rules without networks are some")
	}
}

// A slow hash is computed once for a password, however many clients send it. Other clients do not wait meanwhile.
func testGuardIsSlowOnce(t *testing.T, at topology) {
	var checks atomic.Int32
	slow, begun := make(chan struct{}), make(chan struct{})
	g := NewBasicAuth("x", map[string]string{"ann": "secret"}, func(hash, password string) bool {
		if checks.Add(1) == 1 {
			close(begun)
		}
		<-slow
		return hash == password
	})
	s := at.site(t, Route{Hosts: []string{"shop.test"}, Site: &Site{App: "shop", Rules: &Rules{Auth: g}}},
		Route{Hosts: []string{"open.test"}, Site: &Site{App: "shop"}})
	s.worker("w", hello)
	const clients = 20
	responses := make(chan string, clients)
	for range clients {
		go func() {
			responses <- s.fetch("POST / HTTP/1.1\r\nContent-Length: 4\r\n" + basicAuth("ann:secret") + shopEnd + "body")
		}()
	}
	<-begun
	if got := s.fetch("GET / HTTP/1.1\r\nHost: open.test\r\nConnection: close\r\n\r\n"); !strings.Contains(got, "200 OK") {
		t.Errorf("another site, while a password is checked: %q", got)
	}
	close(slow)
	for range clients {
		if got := <-responses; !strings.Contains(got, "POST / shop.test for 127.0.0.1: body") {
			t.Errorf("%q", got)
		}
	}
	if n := checks.Load(); n != 1 {
		t.Errorf("%d checks", n)
	}
	if got := s.fetch("GET / HTTP/1.1\r\n" + basicAuth("ann:wrong") + shopEnd); !strings.Contains(got, "401 Unauthorized") {
		t.Errorf("%q", got)
	}
	if got := s.fetch("GET / HTTP/1.1\r\n" + basicAuth("ann:wrong") + shopEnd); !strings.Contains(got, "401 Unauthorized") ||
		checks.Load() != 2 {
		t.Errorf("%q after %d checks", got, checks.Load())
	}
}

// A request may find its password unknown, and ask for a check just after another request's check of it has ended.
func TestGuardDoesNotRepeatAFinishedCheck(t *testing.T) {
	s := newSite(t, "a")
	for password, want := range map[string]bool{"secret": true, "wrong": false} {
		var checks atomic.Int32
		g := NewBasicAuth("x", map[string]string{"ann": "secret"}, func(hash, password string) bool {
			checks.Add(1)
			return hash == password
		})
		results := make(chan bool, 1)
		for range 2 {
			l := &login{user: []byte("ann"), password: []byte(password)}
			if !g.startCheck(l, netip.MustParseAddr("10.0.0.1"), s.e, func(result checkResult) { results <- result == passwordRight }) {
				t.Fatalf("the check of %q was refused", password)
			}
			if got := <-results; got != want {
				t.Errorf("%q is right: %v, want %v", password, got, want)
			}
		}
		if n := checks.Load(); n != 1 {
			t.Errorf("%q was checked %d times", password, n)
		}
	}
}

// Every request on a keep-alive connection needs the password, and a different password is checked anew.
func testPasswordOnAKeptConnection(t *testing.T, at topology) {
	g := NewBasicAuth("x", map[string]string{"ann": "secret", "bob": "word"}, func(hash, password string) bool { return hash == password })
	s := at.site(t, Route{Hosts: []string{"shop.test"}, Site: &Site{App: "shop", Rules: &Rules{Auth: g}}})
	s.worker("w", hello)
	// a wrong password closes the connection when first checked
	for _, logins := range [][]string{{"ann:secret", "ann:secret", "ann:secret2"},
		{"ann:secret", "ann:secret2", "", "bob:secret2", "ann:secret"}} {
		requests, want, got := "", "", ""
		for _, login := range logins {
			if login == "" {
				requests += "GET / HTTP/1.1\r\nHost: shop.test\r\n\r\n"
			} else {
				requests += "GET / HTTP/1.1\r\nHost: shop.test\r\n" + basicAuth(login) + "\r\n"
			}
			want += map[bool]string{true: "200 ", false: "401 "}[login == "ann:secret"]
		}
		for _, response := range strings.Split(s.fetch(requests+"GET / HTTP/1.1\r\nConnection: close\r\nHost: shop.test\r\n\r\n"),
			"HTTP/1.1 ")[1:] {
			got += response[:4]
		}
		if !strings.HasPrefix(want+"401 ", got) || len(got) < 3*4 {
			t.Errorf("%v: %s, want %s401", logins, got, want)
		}
	}
}

// One address cannot keep all others from having their passwords checked.
func TestGuardIsBounded(t *testing.T) {
	s := newSite(t, "a")
	end := make(chan struct{})
	g := NewBasicAuth("x", map[string]string{"ann": "secret"}, func(string, string) bool { <-end; return false })
	onResult := func(checkResult) {}
	startCheck := func(client string, i int) bool {
		var l login
		return l.parseHeader([]byte(strings.TrimPrefix(basicAuth(fmt.Sprint("ann:", client, i)), "Authorization: "))) &&
			g.startCheck(&l, netip.MustParseAddr(client), s.e, onResult)
	}
	taken := 0
	for i := range 100 {
		if startCheck("10.0.0.1", i) {
			taken++
		}
	}
	if taken != maxChecksPerAddr || !startCheck("10.0.0.2", 0) {
		t.Errorf("%d of one address, and another one: %v", taken, startCheck("10.0.0.2", 1))
	}
	close(end)
}

// Rules apply to upgrades too: the password is required, and response headers are changed.
func testRulesOfUpgrades(t *testing.T, at topology) {
	s := at.site(t, shopRules())
	s.worker("w", upgradeAndEcho)
	c, err := net.Dial("tcp", s.addr)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	_ = c.SetDeadline(time.Now().Add(testTimeout))
	fmt.Fprintf(c, "GET /staff HTTP/1.1\r\nHost: shop.test\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n%s\r\n", basicAuth("ann:secret"))
	b := make([]byte, 4096)
	n, err := c.Read(b)
	if got := string(b[:n]); err != nil || !strings.HasPrefix(got, "HTTP/1.1 101 ") || !strings.Contains(got, "X-Frame-Options: DENY\r\n") {
		t.Errorf("%q %v", got, err)
	}
	if got := s.fetch("GET /staff HTTP/1.1\r\nHost: shop.test\r\nConnection: Upgrade, close\r\nUpgrade: " +
		"websocket\r\n\r\n"); !strings.HasPrefix(got, "HTTP/1.1 401 ") {
		t.Errorf("without a password: %q", got)
	}
}

// An app's own port has the same rules, whatever host is asked for.
func testRulesAtAnAppsOwnPort(t *testing.T, at topology) {
	s := at.site(t, shopRules())
	s.worker("w", describeRequest)
	s.arrival.Store(&Incoming{App: "shop"})
	for path, want := range map[string]string{"/admin": "HTTP/1.1 403 ", "/old": "HTTP/1.1 301 ", "/staff": "HTTP/1.1 401 ",
		"/api/x": "GET /x host=10.0.0.1"} {
		if got := s.fetch("GET " + path + " HTTP/1.1\r\nHost: 10.0.0.1\r\nConnection: close\r\n\r\n"); !strings.Contains(got, want) {
			t.Errorf("%s: %q, want %s", path, got, want)
		}
	}
}

// A redirect from a worker behind strip_path gets the stripped prefix back.
func testLocationsBehindAStrippedPath(t *testing.T, at topology) {
	s := at.site(t, shopRules())
	s.worker("w", func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Location", r.URL.Query().Get("to"))
		w.WriteHeader(http.StatusFound)
	})
	for to, want := range map[string]string{"/login?a=/api": "/api/login?a=/api", "/": "/api/", "/api/x": "/api/x", "/api": "/api", "/apis": "/api/apis", "x": "x", "./x/": "./x/", "//cdn.test/x": "//cdn.test/x",
		"http://shop.test/x": "http://shop.test/api/x", "http://shop.test:8080": "http://shop.test:8080/api", "https://other.test/x": "https://other.test/x", "https://shop.test/api/x": "https://shop.test/api/x"} {
		resp, _ := parseResponse(t, s.fetch("GET /api/old?to="+url.QueryEscape(to)+" HTTP/1.1\r\n"+shopEnd))
		if got := resp.Header.Get("Location"); got != want {
			t.Errorf("%s: %s, want %s", to, got, want)
		}
	}
	if resp, _ := parseResponse(t, s.fetch("GET /x?to=/login HTTP/1.1\r\n"+shopEnd)); resp.Header.Get("Location") != "/login" {
		t.Errorf("a path that is whole: %s", resp.Header.Get("Location"))
	}
}
