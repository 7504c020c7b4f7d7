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

// What an app guards at a path is its own however the path is written.
func testPathsInAnyForm(t *testing.T, at arrangement) {
	s := at.site(t, Route{Hosts: []string{"shop.test"}, Site: &Site{App: "shop"}}, Route{Hosts: []string{"shop.test"}, Paths: []string{"/admin"}, Site: &Site{App: "guarded", Edge: Edge{Stopped: true}}})
	s.worker("w", hello)
	for path, want := range map[string]int{"/admin/x": 503, "/%61dmin/x": 503, "/x/../admin/x": 503, "//admin/x": 503, "/x/%2e%2e/admin": 503, "/administrator": 200, "/%2561dmin": 200} {
		if resp, _ := answer(t, s.ask("GET "+path+" HTTP/1.1\r\n"+shopEnd)); resp.StatusCode != want {
			t.Errorf("%s: %s, want %d", path, resp.Status, want)
		}
	}
}

// A request on whose connection a worker has ended without an answer goes to one other worker at most, and to none where the worker has crashed.
func testRequestsThatEndWorkers(t *testing.T, at arrangement) {
	for _, crashes := range []bool{false, true} {
		s := at.site(t)
		s.workerSide().crashed = func() bool { return crashes }
		var asked atomic.Int64
		for i := range 4 {
			s.worker(fmt.Sprint("w", i), func(w http.ResponseWriter, _ *http.Request) {
				asked.Add(1)
				if c, _, err := http.NewResponseController(w).Hijack(); err == nil {
					c.Close()
				}
			})
		}
		resp, _ := answer(t, s.ask("GET / HTTP/1.1\r\n"+shopEnd))
		want := int64(2)
		if crashes {
			want = 1
		}
		if got := asked.Load(); resp.StatusCode != 502 || got != want {
			t.Errorf("crashed %v: %s after %d workers, want %d", crashes, resp.Status, got, want)
		}
	}
}

// Servers that end, as several do in an upgrade, take no request with them that may be made twice: two of them in a row cost nothing.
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
		if resp, text := answer(t, a.ask("GET / HTTP/1.1\r\n"+shopEnd)); resp.StatusCode != 200 {
			t.Errorf("request %d: %s %s", i, resp.Status, text)
		}
	}
}

// The head of a small answer comes with its end: programs store the session between the two.
func testSmallAnswersAreWhole(t *testing.T, at arrangement) {
	s := at.site(t)
	var stored atomic.Bool
	s.worker("w", func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Length", "2")
		fmt.Fprint(w, "o")
		if err := http.NewResponseController(w).Flush(); err != nil {
			t.Error(err)
		}
		done := make(chan struct{})
		time.AfterFunc(50*time.Millisecond, func() { // a database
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

// A worker hears of a client that does not wait for its answer.
func testClientsThatLeave(t *testing.T, at arrangement) {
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
	case <-time.After(limit):
		t.Error("the worker does not hear of it")
	}
}

// Each app of a host has a cookie of its own, and caches get none that they could give to others.
func testCookiesOfSeveralApps(t *testing.T, at arrangement) {
	s := at.site(t, Route{Hosts: []string{"shop.test"}, Site: &Site{App: "shop", Cookie: true}}, Route{Hosts: []string{"shop.test"}, Paths: []string{"/chat"}, Site: &Site{App: "shop", Cookie: true}})
	s.worker("w", func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Cache-Control", r.URL.Query().Get("cache"))
	})
	names := make(map[string]bool)
	for _, path := range []string{"/", "/chat", "/?cache=private,max-age=60"} {
		resp, _ := answer(t, s.ask("GET "+path+" HTTP/1.1\r\n"+shopEnd))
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
	if resp, _ := answer(t, s.ask("GET /?cache=public,max-age=60 HTTP/1.1\r\n"+shopEnd)); len(resp.Cookies()) > 0 {
		t.Errorf("a cookie on an answer for everybody: %v", resp.Cookies())
	}
}
