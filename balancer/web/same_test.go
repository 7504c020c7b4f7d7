package web

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"strings"
	"testing"
	"time"

	"meshnode/balancer/web/http1"
)

// The sticky cookie depends on the client's connection and on the final response, whatever headers the site's rules change in between.
func testCookieFollowsTheClient(t *testing.T, at topology) {
	part := func(path string, responses, requests []HeaderEdit) Location {
		return Location{Path: path,
			Site: &Site{App: "shop", Cookie: true,
				Rules: &Rules{ResponseHeaders: NewHeaderEdits(responses), RequestHeaders: NewHeaderEdits(requests)}}}
	}
	s := at.site(t, Route{Hosts: []string{"shop.test"}, Site: &Site{App: "shop", Cookie: true}, Locations: []Location{
		part("/cached", []HeaderEdit{{Name: "Cache-Control", Value: "public"}}, nil),
		part("/private", []HeaderEdit{{Name: "Cache-Control", Value: "no-store"}}, nil),
		part("/bare", []HeaderEdit{{Name: "Set-Cookie"}}, []HeaderEdit{{Name: "Cookie"}, {Name: "X-Forwarded-Proto", Value: "http"}}),
	}})
	s.arrival.Store(&Incoming{Secure: true, ServerName: "shop.test"})
	for _, id := range []string{"shop/0#1", "shop/1#2", "shop/2#3"} {
		s.worker(id, func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("Cache-Control", r.URL.RawQuery)
			fmt.Fprint(w, id)
		})
	}
	for path, want := range map[string]bool{"/": true, "/cached": false, "/private?public": true, "/bare": true} {
		res, _ := parseResponse(t, s.fetch("GET "+path+" HTTP/1.1\r\n"+shopEnd))
		if got := res.Header["Set-Cookie"]; len(got) > 1 || want != strings.HasSuffix(strings.Join(got, ""), "Secure; SameSite=None") {
			t.Errorf("%s: %q", path, got)
		}
	}
	first, worker := parseResponse(t, s.fetch("GET / HTTP/1.1\r\n"+shopEnd))
	cookie, _, _ := strings.Cut(first.Header.Get("Set-Cookie"), ";")
	for range 12 {
		if res, got := parseResponse(t, s.fetch("GET /bare HTTP/1.1\r\nCookie: "+cookie+"\r\n"+shopEnd)); got != worker ||
			len(res.Cookies()) > 0 {
			t.Fatalf("%s after %s, with the cookies %v", got, worker, res.Cookies())
		}
	}
}

func testOwnErrorsGetTheSitesPage(t *testing.T, at topology) {
	page := func(status int) *Page { return &Page{"text/html", fmt.Append(nil, "page for ", status)} }
	s := at.site(t, Route{Hosts: []string{"shop.test"}, Site: &Site{App: "shop", Rules: &Rules{ErrorPage: page}}})
	s.worker("w", func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/cut" {
			panic(http.ErrAbortHandler)
		}
		w.Header().Set(headerError, "forged")
		http.Error(w, "the app's own", http.StatusUnauthorized)
	})
	for path, want := range map[string]string{"/cut": "page for 502", "/": "the app's own\n"} {
		if res, body := parseResponse(t, s.fetch("POST "+path+" HTTP/1.1\r\n"+shopEnd)); body != want || res.Header.Get(headerError) != "" {
			t.Errorf("%s: %q, %v", path, body, res.Header)
		}
	}
}

// Header limits count only the client's headers, not the ones that the servers add.
func testLargestHeadsAreServed(t *testing.T, at topology) {
	added := NewHeaderEdits([]HeaderEdit{{Name: "api_key", Value: "1"}})
	s := at.site(t, Route{Hosts: []string{"shop.test"}, Site: &Site{App: "shop", Cookie: true, Rules: &Rules{RequestHeaders: added}}})
	s.scriptedWorker("w", func(c net.Conn) {
		const head = "HTTP/1.1 200 OK\r\nConnection: close\r\nX: "
		fmt.Fprint(c, head, strings.Repeat("x", http1.MaxHeaderBytes-len(head)-4), "\r\n\r\n")
	})
	const line = "GET / HTTP/1.1\r\n"
	for headers, want := range map[string]int{
		strings.Repeat("X: a\r\n", http1.MaxHeaders-2):                                 200,
		strings.Repeat("X: a\r\n", http1.MaxHeaders-1):                                 431,
		"X: " + strings.Repeat("a", http1.MaxHeaderBytes-len(line+shopEnd)-5) + "\r\n": 200,
	} {
		if res, _ := parseResponse(t, s.fetch(line+headers+shopEnd)); res.StatusCode != want {
			t.Errorf("%d bytes of fields: %s", len(headers), res.Status)
		}
	}
}

func testSiteAddsFieldsWithUnderscores(t *testing.T, at topology) {
	added := NewHeaderEdits([]HeaderEdit{{Name: "api_key", Value: "1"}, {Name: "Via"}})
	s := at.site(t, Route{Hosts: []string{"shop.test"}, Site: &Site{App: "shop", Rules: &Rules{RequestHeaders: added}}})
	s.worker("w", func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprint(w, r.Header["Api_key"], r.Header["Of_client"], r.Header["Via"])
	})
	if _, body := parseResponse(t, s.fetch("GET / HTTP/1.1\r\nof_client: 1\r\n"+shopEnd)); body != "[1] [] []" {
		t.Error(body)
	}
}

func testOtherPortOfAGRPCAppSpeaksHTTP1(t *testing.T, at topology) {
	s := at.site(t, Route{Hosts: []string{"shop.test"}, Site: &Site{App: "shop", Policy: Policy{Protocol: GRPC}},
		Locations: []Location{{Path: "/metrics", Site: &Site{App: "shop", Rules: &Rules{Port: 9090}}}}})
	s.worker("w", func(w http.ResponseWriter, r *http.Request) { fmt.Fprint(w, r.Proto) })
	if _, body := parseResponse(t, s.fetch("GET /metrics HTTP/1.1\r\n"+shopEnd)); body != "HTTP/1.1" {
		t.Error(body)
	}
}

func testVaryIsNamedOnce(t *testing.T, at topology) {
	s := at.siteWith(t, Policy{Compress: true})
	s.worker("w", func(w http.ResponseWriter, r *http.Request) { w.Header()["Vary"] = r.URL.Query()["vary"] })
	for own, want := range map[string]string{"": "Accept-Encoding", "vary=Origin": "Origin,Accept-Encoding", "vary=accept-encoding": "accept-encoding"} {
		if res, _ := parseResponse(t, s.fetch("GET /?"+own+" HTTP/1.1\r\n"+shopEnd)); strings.Join(res.Header["Vary"], ",") != want {
			t.Errorf("%q: %q", own, res.Header["Vary"])
		}
	}
}

// Python's client mistakes early hints for the final response.
func testEarlyHintsNeedHTTP2(t *testing.T, at topology) {
	s := at.site(t)
	s.worker("w", func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusEarlyHints)
		fmt.Fprint(w, "page")
	})
	if got := s.fetch("GET / HTTP/1.1\r\n" + shopEnd); !strings.HasPrefix(got, "HTTP/1.1 200 ") {
		t.Errorf("HTTP/1.1: %q", got)
	}
	c := s.rawHTTP2()
	c.request(1, true, ":method", "GET")
	if got := c.next(1) + "; " + c.next(1); !strings.HasPrefix(got, ":status=103; :status=200 x-request-id=") {
		t.Errorf("HTTP/2: %s", got)
	}
}

// Each connection to a worker that expects the PROXY protocol names the client of its requests.
func testWorkersGetAProxyHeader(t *testing.T, at topology) {
	s := at.siteWith(t, Policy{ProxyProtocol: true, Trusted: []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8")}})
	ln := s.listenAsWorker("w")
	defer ln.Close()
	s.wg.Go(func() {
		for c, err := ln.Accept(); err == nil; c, err = ln.Accept() {
			_ = c.SetDeadline(time.Now().Add(testTimeout))
			r := bufio.NewReader(c)
			header, _ := r.ReadString('\n')
			for _, err = http.ReadRequest(r); err == nil; _, err = http.ReadRequest(r) {
				_, _ = io.WriteString(c, fmt.Sprintf("HTTP/1.1 200 OK\r\nContent-Length: %d\r\n\r\n%s", len(header), header))
			}
			c.Close()
		}
	})
	for _, client := range []string{"203.0.113.1", "203.0.113.2"} {
		if _, body := parseResponse(t, s.fetch("GET / HTTP/1.1\r\nX-Forwarded-For: "+client+"\r\n"+shopEnd)); body != client+
			" "+s.addr+"\n" {
			t.Errorf("%s: %q", client, body)
		}
	}
}
