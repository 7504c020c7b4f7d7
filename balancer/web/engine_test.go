package web

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"go.uber.org/goleak"
	"golang.org/x/sys/unix"

	"meshnode/balancer"
	"meshnode/balancer/relay"
	"meshnode/balancer/relay/nonblock"
)

const testTimeout = 5 * time.Second

// site is a test server: an HTTP engine with one app, whose workers are net/http servers.
type site struct {
	t       testing.TB
	name    string
	e       *Engine
	bal     *balancer.Balancer
	addr    string
	wg      sync.WaitGroup
	open    atomic.Int64
	mu      sync.Mutex // guards all below
	workers map[string]netip.AddrPort
	peers   map[string]*site
	coming  bool
	arrival atomic.Pointer[Incoming] // template for the next connections
	former  atomic.Pointer[Engine]   // gets the next connections in place of e
	secrets atomic.Pointer[[][]byte]
	crashed func() bool // reports whether the workers have crashed
	backend *site       // the peer that runs the workers; nil = they run here
}

func newSite(t testing.TB, name string, routes ...Route) *site {
	t.Helper()
	leaks := goleak.IgnoreCurrent()
	r, err := relay.Open(1)
	if err != nil {
		t.Fatal(err)
	}
	s := &site{t: t, name: name, bal: balancer.New(name), workers: make(map[string]netip.AddrPort), peers: make(map[string]*site)}
	s.secrets.Store(&[][]byte{[]byte("secret")})
	s.e = New(Options{Node: name, Relay: r, Dialer: s, Secrets: func() [][]byte { return *s.secrets.Load() },
		WrapsSessions: func(string) bool { return true },
		IsHashed:      func(path string) bool { return strings.HasPrefix(path, "/assets/") },
		Logger:        hclog.NewNullLogger()})
	if len(routes) == 0 {
		routes = []Route{{Hosts: []string{"shop.test"}, Site: &Site{App: "shop", Picker: s.bal.Picker("shop")}}}
	}
	for i := range routes {
		for _, part := range slices.Concat(routes[i].Locations, routes[i].Named, []Location{{Site: routes[i].Site}}) {
			part.Site.Picker = s.bal.Picker(part.Site.App)
		}
	}
	s.e.SetTable(NewTable(routes))
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s.addr = ln.Addr().String()
	s.wg.Go(func() {
		for {
			c, err := ln.Accept()
			if err != nil {
				return
			}
			s.serveConn(c, "")
		}
	})
	t.Cleanup(func() {
		ln.Close()
		s.wg.Wait()
		s.e.Close()
		if err := r.Close(); err != nil {
			t.Error(err)
		}
		if n := s.open.Load(); n != 0 {
			t.Errorf("%d connections are not given back", n)
		}
		if c := s.bal.Picker("shop").Waits(); c.Waiting != 0 {
			t.Errorf("%+v", c)
		}
		if err := goleak.Find(leaks, goleak.IgnoreAnyFunction("net/http.(*conn).closeWriteAndWait")); err != nil {
			t.Errorf("goroutines are left: %v", err)
		}
	})
	return s
}

// serveConn passes an accepted connection to the engine, as the proxy's listener does.
func (s *site) serveConn(c net.Conn, peer string) {
	defer c.Close()
	s.open.Add(1)
	var a Incoming
	if template := s.arrival.Load(); template != nil {
		a = *template
	}
	a.Side, a.Client, a.Peer, a.OnClose = relay.Side{FD: dupFD(s.t, c)}, c.RemoteAddr().(*net.TCPAddr).AddrPort(), peer, func() {
		s.open.Add(-1)
	}
	cmp.Or(s.former.Load(), s.e).Serve(a)
}

func dupFD(t testing.TB, c net.Conn) (fd int) {
	raw, err := c.(*net.TCPConn).SyscallConn()
	if err == nil {
		err = raw.Control(func(old uintptr) { fd, _ = unix.FcntlInt(old, unix.F_DUPFD_CLOEXEC, 0) })
	}
	if err != nil {
		t.Error(err)
	}
	return fd
}

// DialWorker dials a worker for the engine.
func (s *site) DialWorker(to Endpoint, client netip.AddrPort, _ bool) (WorkerConn, error) {
	s.mu.Lock()
	addr := s.workers[to.Worker]
	s.mu.Unlock()
	fd, _, ok := nonblock.Dial(addr)
	if !ok {
		return WorkerConn{}, errors.New("nobody listens")
	}
	conn := WorkerConn{Side: relay.Side{FD: fd}, Crashed: s.crashed, Port: 3000}
	if to.Local.IsValid() {
		conn.Header = fmt.Appendln(nil, client.Addr(), to.Local)
	}
	return conn, nil
}

// DialPeer opens a stream to a peer for the engine.
func (s *site) DialPeer(_ context.Context, node string) (relay.Side, error) {
	s.mu.Lock()
	p := s.peers[node]
	s.mu.Unlock()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return relay.Side{}, err
	}
	defer ln.Close()
	fd, _, _ := nonblock.Dial(ln.Addr().(*net.TCPAddr).AddrPort())
	c, err := ln.Accept()
	if err != nil {
		return relay.Side{}, err
	}
	if p == nil { // simulates a peer that exits
		go func() {
			_, _ = c.Read(make([]byte, 1024)) // the request
			c.Close()
		}()
		return relay.Side{FD: fd}, nil
	}
	p.serveConn(c, s.name)
	return relay.Side{FD: fd}, nil
}

// ExpectsWorker reports whether a worker is starting.
func (s *site) ExpectsWorker(string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.coming
}

// worker starts a worker that serves h.
func (s *site) worker(id string, h http.HandlerFunc) *http.Server {
	ln := s.listenAsWorker(id)
	srv := &http.Server{Handler: h, DisableGeneralOptionsHandler: true}
	s.wg.Go(func() { _ = srv.Serve(ln) })
	s.t.Cleanup(func() { srv.Close() }) // runs before the engine's cleanup
	return srv
}

// listenAsWorker opens a listener and registers it as a ready worker.
func (s *site) listenAsWorker(id string) net.Listener {
	s.t.Helper()
	if s.backend != nil {
		return s.backend.listenAsWorker(id)
	}
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		s.t.Fatal(err)
	}
	s.addWorker(id, ln.Addr())
	return ln
}

func (s *site) addWorker(id string, addr net.Addr) {
	s.mu.Lock()
	s.workers[id] = addr.(*net.TCPAddr).AddrPort()
	s.mu.Unlock()
	s.publishWorkers()
}

func (s *site) publishWorkers() {
	s.mu.Lock()
	defer s.mu.Unlock()
	var all []balancer.Worker
	for id := range s.workers {
		all = append(all, balancer.Worker{ID: id, Name: strings.Split(id, "#")[0]})
	}
	s.bal.Picker("shop").SetWorkers(all)
}

// fetch sends raw bytes on a new connection and returns everything received until EOF.
func (s *site) fetch(request string) string {
	s.t.Helper()
	c, err := net.Dial("tcp", s.addr)
	if err != nil {
		s.t.Fatal(err)
	}
	defer c.Close()
	_ = c.SetDeadline(time.Now().Add(testTimeout))
	if _, err := io.WriteString(c, request); err != nil {
		s.t.Fatal(err)
	}
	got, err := io.ReadAll(c)
	if err != nil {
		s.t.Errorf("%q, %v", got, err)
	}
	return string(got)
}

func hello(w http.ResponseWriter, r *http.Request) {
	b, err := io.ReadAll(r.Body)
	fmt.Fprintf(w, "%s %s %s for %s: %s%v", r.Method, r.URL, r.Host, r.Header.Get("X-Forwarded-For"), b, errText(err))
}

func errText(err error) string {
	if err == nil {
		return ""
	}
	return err.Error()
}

func testRequests(t *testing.T, at topology) {
	s := at.site(t)
	s.worker("w", hello)
	const end = "Host: shop.test\r\nConnection: close\r\n\r\n"
	for name, c := range map[string]struct{ request, want string }{
		"get":            {"GET /a?b HTTP/1.1\r\n" + end, "GET /a?b shop.test for 127.0.0.1: "},
		"forged address": {"GET / HTTP/1.1\r\nX-Forwarded-For: 6.6.6.6\r\nMeshnode-Client: 6.6.6.6:1\r\n" + end, "GET / shop.test for 127.0.0.1: "},
		"length":         {"POST / HTTP/1.1\r\nContent-Length: 4\r\n" + end + "body", "POST / shop.test for 127.0.0.1: body"},
		"chunks":         {"POST / HTTP/1.1\r\nTransfer-Encoding: chunked\r\n" + end + "2\r\nbo\r\n2\r\ndy\r\n0\r\n\r\n", "POST / shop.test for 127.0.0.1: body"},
		"HTTP/1.0":       {"GET / HTTP/1.0\r\nHost: shop.test\r\n\r\n", "GET / shop.test for 127.0.0.1: "},
		"port":           {"GET / HTTP/1.1\r\nConnection: close\r\nHost: Shop.Test.:81\r\n\r\n", "GET / Shop.Test.:81 for"},
		"nobody's host":  {"GET / HTTP/1.1\r\nHost: other.test\r\n\r\n", "404 Not Found: no site of this name"},
		"not HTTP":       {"\x16\x03\x01", "400 Bad Request"},
		"two at once":    {"GET /1 HTTP/1.1\r\nHost: shop.test\r\n\r\nPOST /2 HTTP/1.1\r\nContent-Length: 1\r\n" + end + "x", "POST /2 shop.test for 127.0.0.1: x"},
	} {
		t.Run(name, func(t *testing.T) {
			if got := s.fetch(c.request); !strings.Contains(got, c.want) {
				t.Errorf("%q", got)
			}
		})
	}
	if n := strings.Count(s.fetch("GET /1 HTTP/1.1\r\nHost: shop.test\r\n\r\nGET /2 HTTP/1.1\r\n"+end), "HTTP/1.1 200 OK"); n != 2 {
		t.Errorf("%d answers to two requests", n)
	}
}

// client returns an HTTP client that connects to the engine for every host.
func (s *site) client() *http.Client {
	tr := &http.Transport{DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "tcp", s.addr)
	}}
	s.t.Cleanup(tr.CloseIdleConnections)
	return &http.Client{Transport: tr, Timeout: testTimeout}
}

func testLargeBodies(t *testing.T, at topology) {
	s := at.site(t)
	s.worker("w", func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/length" {
			w.Header().Set("Content-Length", r.Header.Get("Size"))
		}
		_ = http.NewResponseController(w).EnableFullDuplex() // responds while still reading
		_, _ = io.Copy(w, r.Body)
	})
	client := s.client()
	const size = 5<<20 + 7
	for _, path := range []string{"/length", "/chunks"} {
		for _, known := range []bool{true, false} {
			req, err := http.NewRequest("POST", "http://shop.test"+path, io.LimitReader(fillReader{}, size))
			if err != nil {
				t.Fatal(err)
			}
			req.Header.Set("Size", fmt.Sprint(size))
			if known {
				req.ContentLength = size
			}
			resp, err := client.Do(req)
			if err != nil {
				t.Fatal(path, err)
			}
			n, err := io.Copy(fillChecker{}, resp.Body)
			resp.Body.Close()
			if n != size || err != nil {
				t.Errorf("%s, length known: %v: %d bytes, %v", path, known, n, err)
			}
		}
	}
}

// fillReader yields the letter x endlessly.
type fillReader struct{}

func (fillReader) Read(b []byte) (int, error) {
	for i := range b {
		b[i] = 'x'
	}
	return len(b), nil
}

// fillChecker is a writer that fails on any byte other than x.
type fillChecker struct{}

func (fillChecker) Write(b []byte) (int, error) {
	if i := strings.IndexFunc(string(b), func(r rune) bool { return r != 'x' }); i >= 0 {
		return 0, fmt.Errorf("%q among the text", b[i])
	}
	return len(b), nil
}

func testUpgrade(t *testing.T, at topology) {
	s := at.site(t)
	s.worker("w", upgradeAndEcho)
	c, err := net.Dial("tcp", s.addr)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	expectUpgrade(t, c)
}

func upgradeAndEcho(w http.ResponseWriter, r *http.Request) {
	c, rw, err := http.NewResponseController(w).Hijack()
	if err != nil {
		return
	}
	defer c.Close()
	fmt.Fprintf(c, "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: %s\r\n\r\nhi ", r.Header.Get("Upgrade"))
	_, _ = io.Copy(c, rw)
}

func expectUpgrade(t *testing.T, c net.Conn) {
	t.Helper()
	_ = c.SetDeadline(time.Now().Add(testTimeout))
	fmt.Fprint(c, "GET / HTTP/1.1\r\nHost: shop.test\r\nConnection: keep-alive, Upgrade\r\nUpgrade: echo\r\n\r\n")
	r := bufio.NewReader(c)
	resp, err := http.ReadResponse(r, nil)
	if err != nil || resp.StatusCode != 101 || resp.Header.Get("Upgrade") != "echo" {
		t.Fatalf("%+v, %v", resp, err)
	}
	fmt.Fprint(c, "there")
	got := make([]byte, len("hi there"))
	if _, err := io.ReadFull(r, got); string(got) != "hi there" {
		t.Errorf("%q, %v", got, err)
	}
}

// Requests keep succeeding after a worker has closed, because they are retried on another worker.
func testWorkersThatEnd(t *testing.T, at topology) {
	s := at.site(t)
	first := s.worker("w1", hello)
	client := s.client()
	get := func() string {
		resp, err := client.Get("http://shop.test/")
		if err != nil {
			return err.Error()
		}
		defer resp.Body.Close()
		b, _ := io.ReadAll(resp.Body)
		return fmt.Sprint(resp.StatusCode, " ", string(b))
	}
	if got := get(); !strings.HasPrefix(got, "200") {
		t.Fatal(got)
	}
	first.Close()
	s.worker("w2", hello)
	for range 20 {
		if got := get(); !strings.HasPrefix(got, "200") {
			t.Error(got)
		}
	}
}

func TestPeers(t *testing.T) {
	a, b := newSite(t, "a"), newSite(t, "b")
	b.worker("w", func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Upgrade") != "" {
			upgradeAndEcho(w, r)
			return
		}
		hello(w, r)
	})
	a.peers["b"] = b
	a.bal.SetLink("b", true)
	a.bal.Picker("shop").SetReport("b", balancer.Report{Ready: 1}, time.Now())
	const end = "Host: shop.test\r\nConnection: close\r\n\r\n"
	for range 3 {
		if got := a.fetch("POST /x HTTP/1.1\r\nContent-Length: 4\r\n" + end + "body"); !strings.Contains(got,
			"POST /x shop.test for 127.0.0.1: body") {
			t.Errorf("%q", got)
		}
	}
	large := strings.Repeat("x", 200000)
	resp, err := http.ReadResponse(bufio.NewReader(strings.NewReader(a.fetch(fmt.Sprintf("POST /x HTTP/1.1\r\nContent-Length: %d\r\n%s%s",
		len(large), end, large)))), nil)
	if err != nil {
		t.Fatal(err)
	}
	if got, err := io.ReadAll(resp.Body); !strings.HasSuffix(string(got), ": "+large) || err != nil {
		t.Errorf("%d bytes, %.200q, %v", len(got), got, err)
	}
	c, err := net.Dial("tcp", a.addr)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	expectUpgrade(t, c)
	b.bal.Picker("shop").SetWorkers(nil)
	a.worker("here", hello)
	if got := a.fetch("GET /y HTTP/1.1\r\n" + end); !strings.Contains(got, "GET /y") {
		t.Errorf("%q, where the peer has nobody any more", got)
	}
}

func testCookies(t *testing.T, at topology) {
	route := Route{Hosts: []string{"shop.test"}, Site: &Site{App: "shop", Cookie: true}}
	a := at.site(t, route)
	for _, id := range []string{"shop/0#1", "shop/1#2", "shop/2#3"} {
		a.worker(id, func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, id) })
	}
	get := func(cookie string) (worker, newCookie string) {
		resp, err :=
			http.ReadResponse(bufio.NewReader(strings.NewReader(a.fetch("GET / HTTP/1.1\r\nHost: shop.test\r\nConnection: close\r\n"+
				"Cookie: other=1; meshnode="+cookie+"\r\n\r\n"))), nil)
		if err != nil {
			t.Fatal(err)
		}
		b, _ := io.ReadAll(resp.Body)
		for _, c := range resp.Cookies() {
			newCookie = c.Value
		}
		return string(b), newCookie
	}
	worker, cookie := get("")
	if cookie == "" {
		t.Fatal("no cookie")
	}
	for range 6 {
		if again, newCookie := get(cookie); again != worker || newCookie != "" {
			t.Errorf("%s after %s, and the cookie %q", again, worker, newCookie)
		}
	}
	if _, newCookie := get(strings.Repeat("0", cookieSize)); newCookie == "" {
		t.Error("a forged cookie counts")
	}
	// After a rotation of the cluster key, clients stay on their workers and get a cookie made with the new key.
	a.setSecrets([]byte("new"), []byte("secret"))
	again, renewed := get(cookie)
	if again != worker || renewed == "" || renewed == cookie {
		t.Errorf("%s after %s, and the cookie %q after %q", again, worker, renewed, cookie)
	}
	a.setSecrets([]byte("new"))
	if again, newCookie := get(renewed); again != worker || newCookie != "" {
		t.Errorf("%s after %s, and the cookie %q", again, worker, newCookie)
	}
}

// Draining closes idle connections, including one that becomes idle only when its running response ends.
func TestDrainEndsIdleClients(t *testing.T) {
	a := newSite(t, "a")
	drained := make(chan struct{})
	a.worker("w", func(w http.ResponseWriter, r *http.Request) {
		w.WriteHeader(http.StatusOK)
		if err := http.NewResponseController(w).Flush(); err != nil {
			t.Error(err)
		}
		if r.URL.Path == "/late" {
			<-drained
		}
	})
	var clients []net.Conn
	var late io.Reader
	for i := range 12 {
		c, err := net.Dial("tcp", a.addr)
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		path := "/"
		if i == 5 {
			path = "/late"
		}
		if _, err := io.WriteString(c, "GET "+path+" HTTP/1.1\r\nHost: shop.test\r\n\r\n"); err != nil {
			t.Fatal(err)
		}
		resp, err := http.ReadResponse(bufio.NewReader(c), nil)
		if err != nil {
			t.Fatal(err)
		}
		if clients = append(clients, c); i == 5 {
			late = resp.Body
		} else if _, err := io.Copy(io.Discard, resp.Body); err != nil {
			t.Fatal(err)
		}
	}
	a.e.Drain()
	close(drained)
	if _, err := io.Copy(io.Discard, late); err != nil {
		t.Errorf("the answer that had begun: %v", err)
	}
	for i, c := range clients {
		if err := c.SetReadDeadline(time.Now().Add(testTimeout)); err != nil {
			t.Fatal(err)
		}
		if _, err := c.Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
			t.Errorf("client %d: %v, want the end", i, err)
		}
	}
}

// When a peer retries a request on a second worker, that worker gets the body exactly once, however much of it had arrived.
func TestPeerWhoseWorkerLeaves(t *testing.T) {
	a, b := newSite(t, "a"), newSite(t, "b")
	b.worker("leaves", func(w http.ResponseWriter, _ *http.Request) {
		if c, _, err := http.NewResponseController(w).Hijack(); err == nil {
			c.Close()
		}
	})
	b.worker("stays", func(w http.ResponseWriter, r *http.Request) {
		n, err := io.Copy(io.Discard, r.Body)
		fmt.Fprintf(w, "%d bytes, %v", n, err)
	})
	a.peers["b"] = b
	a.bal.SetLink("b", true)
	a.bal.Picker("shop").SetReport("b", balancer.Report{Ready: 1}, time.Now())
	const size = 300000
	served := 0
	for range 60 {
		got := a.fetch(fmt.Sprintf("PUT / HTTP/1.1\r\nHost: shop.test\r\nConnection: close\r\nContent-Length: %d\r\n\r\n%s", size,
			strings.Repeat("x", size)))
		switch {
		case strings.Contains(got, fmt.Sprintf("%d bytes, <nil>", size)):
			served++
		case !strings.HasPrefix(got, "HTTP/1.1 502 "): // part of the body was lost with the first worker
			t.Fatalf("%.200q", got)
		}
	}
	if served == 0 {
		t.Error("none was served")
	}
}
