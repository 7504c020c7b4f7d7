package web

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"meshnode/balancer"
)

// A path is routed to the app that owns it, however the path is spelled.
func testPathsInAnyForm(t *testing.T, at topology) {
	s := at.site(t, Route{Hosts: []string{"shop.test"}, Site: &Site{App: "shop"}},
		Route{Hosts: []string{"shop.test"}, Paths: []string{"/admin"}, Site: &Site{App: "guarded", Policy: Policy{Stopped: true}}})
	s.worker("w", hello)
	for path, want := range map[string]int{"/admin/x": 503, "/%61dmin/x": 503, "/x/../admin/x": 503, "//admin/x": 503, "/x/%2e%2e/admin": 503, "/administrator": 200, "/%2561dmin": 200} {
		if resp, _ := parseResponse(t, s.fetch("GET "+path+" HTTP/1.1\r\n"+shopEnd)); resp.StatusCode != want {
			t.Errorf("%s: %s, want %d", path, resp.Status, want)
		}
	}
}

// If a worker closes the connection without responding, the request is retried on at most one other worker, and not at all after a crash.
func testRequestsThatEndWorkers(t *testing.T, at topology) {
	for _, crashes := range []bool{false, true} {
		s := at.site(t)
		s.workerSide().crashed = func() bool { return crashes }
		var attempts atomic.Int64
		for i := range 4 {
			s.worker(fmt.Sprint("w", i), func(w http.ResponseWriter, _ *http.Request) {
				attempts.Add(1)
				if c, _, err := http.NewResponseController(w).Hijack(); err == nil {
					c.Close()
				}
			})
		}
		resp, _ := parseResponse(t, s.fetch("GET / HTTP/1.1\r\n"+shopEnd))
		want := int64(2)
		if crashes {
			want = 1
		}
		if got := attempts.Load(); resp.StatusCode != 502 || got != want {
			t.Errorf("crashed %v: %s after %d workers, want %d", crashes, resp.Status, got, want)
		}
	}
}

// A repeatable request survives two peers in a row that exit, as happens during an upgrade.
func TestRequestsOutliveServers(t *testing.T) {
	a, b := newSite(t, "a"), newSite(t, "b")
	b.worker("w", hello)
	a.peers["b"], a.peers["ends"], a.peers["ends too"] = b, nil, nil
	for peer := range a.peers {
		a.bal.SetLink(peer, true)
	}
	for i := range 20 {
		for peer := range a.peers {
			a.bal.Picker("shop").SetReport(peer, balancer.Report{Ready: 1}, time.Now())
		}
		if resp, text := parseResponse(t, a.fetch("GET / HTTP/1.1\r\n"+shopEnd)); resp.StatusCode != 200 {
			t.Errorf("request %d: %s %s", i, resp.Status, text)
		}
	}
}

// The header of a small response is held back until the body is complete, because apps store the session between the two.
func testSmallAnswersAreWhole(t *testing.T, at topology) {
	s := at.site(t)
	var stored atomic.Bool
	s.worker("w", func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Length", "2")
		fmt.Fprint(w, "o")
		if err := http.NewResponseController(w).Flush(); err != nil {
			t.Error(err)
		}
		done := make(chan struct{})
		time.AfterFunc(50*time.Millisecond, func() { // simulates a database write
			stored.Store(true)
			close(done)
		})
		<-done
		fmt.Fprint(w, "k")
	})
	c, err := net.Dial("tcp", s.addr)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if _, err := io.WriteString(c, "GET / HTTP/1.1\r\n"+shopEnd); err != nil {
		t.Fatal(err)
	}
	r := bufio.NewReader(c)
	if _, err := r.ReadString('\n'); err != nil || !stored.Load() {
		t.Errorf("the head came before the end: %v", err)
	}
	if rest, err := io.ReadAll(r); err != nil || !strings.HasSuffix(string(rest), "\r\n\r\nok") {
		t.Errorf("%q %v", rest, err)
	}
}

// A worker notices when the client disconnects before the response.
func testClientsThatLeave(t *testing.T, at topology) {
	s := at.site(t)
	begun, left := make(chan struct{}), make(chan struct{})
	s.worker("w", func(_ http.ResponseWriter, r *http.Request) {
		close(begun)
		<-r.Context().Done()
		close(left)
	})
	c, err := net.Dial("tcp", s.addr)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := io.WriteString(c, "GET / HTTP/1.1\r\n"+shopEnd); err != nil {
		t.Fatal(err)
	}
	<-begun
	c.Close()
	select {
	case <-left:
	case <-time.After(testTimeout):
		t.Error("the worker does not hear of it")
	}
}

// Each app of a host has its own sticky cookie, and responses that shared caches may store carry none.
func testCookiesOfSeveralApps(t *testing.T, at topology) {
	s := at.site(t, Route{Hosts: []string{"shop.test"}, Site: &Site{App: "shop", Cookie: true}}, Route{Hosts: []string{"shop.test"}, Paths: []string{"/chat"}, Site: &Site{App: "shop", Cookie: true}})
	s.worker("w", func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Cache-Control", r.URL.Query().Get("cache"))
	})
	names := make(map[string]bool)
	for _, path := range []string{"/", "/chat", "/?cache=private,max-age=60"} {
		resp, _ := parseResponse(t, s.fetch("GET "+path+" HTTP/1.1\r\n"+shopEnd))
		for _, c := range resp.Cookies() {
			names[c.Name] = true
		}
		if len(resp.Cookies()) != 1 {
			t.Errorf("%s: cookies %v", path, resp.Cookies())
		}
	}
	if len(names) != 2 || !names[cookieName] {
		t.Errorf("the names are %v", names)
	}
	if resp, _ := parseResponse(t, s.fetch("GET /?cache=public,max-age=60 HTTP/1.1\r\n"+shopEnd)); len(resp.Cookies()) > 0 {
		t.Errorf("a cookie on an answer for everybody: %v", resp.Cookies())
	}
}
