package web

import (
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"meshnode/balancer"
	"meshnode/balancer/relay"
	"meshnode/balancer/relay/nonblock"
	"meshnode/balancer/web/cache"
)

// slowFiles simulates a disk whose lookups block until release is closed. Every path exists except /api.
type slowFiles struct {
	server  *httptest.Server
	lookups chan string
	release chan struct{}
}

func (f *slowFiles) Name() string { return "slow" }

func (f *slowFiles) Lookup([]byte) Presence { return Unsure }

func (f *slowFiles) Find(path string) Found {
	f.lookups <- path
	<-f.release
	return Found{Exists: path != "/api"}
}

func (f *slowFiles) Connect() (WorkerConn, error) {
	fd, _, ok := nonblock.Dial(f.server.Listener.Addr().(*net.TCPAddr).AddrPort())
	if !ok {
		return WorkerConn{}, errors.New("it does not listen")
	}
	return WorkerConn{Side: relay.Side{FD: fd}}, nil
}

// A slow disk delays only the requests that need it. They then get the file, or the worker's response.
func TestSlowDiskHoldsUpNoOtherSite(t *testing.T) {
	slow := &slowFiles{lookups: make(chan string, 2), release: make(chan struct{})}
	s := newSite(t, "a", Route{Hosts: []string{"shop.test"}, Site: &Site{App: "shop", Files: slow}}, Route{Hosts: []string{"other.test"}, Site: &Site{App: "shop"}})
	slow.server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { fmt.Fprint(w, "file") }))
	defer slow.server.Close()
	s.worker("w", func(w http.ResponseWriter, r *http.Request) { fmt.Fprint(w, "worker") })
	got := make(chan string, 2)
	for _, path := range []string{"/api", "/a.css"} {
		go func() { got <- s.fetch("GET " + path + " HTTP/1.1\r\n" + shopEnd) }()
		<-slow.lookups
	}
	if _, body := parseResponse(t, s.fetch("GET / HTTP/1.1\r\nHost: other.test\r\nConnection: close\r\n\r\n")); body != "worker" {
		t.Errorf("the other site: %q", body)
	}
	close(slow.release)
	both := <-got + <-got
	if !strings.Contains(both, "worker") || !strings.Contains(both, "file") {
		t.Errorf("%q", both)
	}
}

func (f *slowFiles) HasPages() bool { return true }

// lateAssets has no files until a rollback.
type lateAssets struct {
	someFiles
	rolledBack atomic.Bool
}

func (f *lateAssets) Lookup([]byte) Presence {
	if f.rolledBack.Load() {
		return MaybeAsset
	}
	return Absent
}

func TestRequestThatWaitedThroughARollbackGetsItsAsset(t *testing.T) {
	for request, byWorker := range map[string]bool{"GET /there?v=1": false, "GET /other": true, "DELETE /there": true} {
		files := &lateAssets{someFiles: newSomeFiles(t)}
		s := newSite(t, "a", Route{Hosts: []string{"shop.test"}, Site: &Site{App: "shop", Files: files}})
		conn := s.send(request + " HTTP/1.1\r\n" + shopEnd)
		s.onLoop(func(c *client) bool { return c.exch != nil })
		files.rolledBack.Store(true)
		s.worker("w", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "worker") })
		got, err := io.ReadAll(conn)
		if text := string(got); err != nil || !strings.HasPrefix(text, "HTTP/1.1 200") || strings.HasSuffix(text, "worker") != byWorker {
			t.Errorf("%s: got %q, %v; want it from the worker: %v", request, got, err, byWorker)
		}
	}
}

func TestRequestReturnsToAFullQueueAfterAskingTheAssets(t *testing.T) {
	files := &lateAssets{someFiles: newSomeFiles(t)}
	s := newSite(t, "a", Route{Hosts: []string{"shop.test"}, Site: &Site{App: "shop", Files: files}})
	p, claim := s.addBusyWorker()
	conn := s.send("GET /other HTTP/1.1\r\n" + shopEnd)
	s.onLoop(func(c *client) bool { return c.exch != nil && c.exch.queued })
	var other balancer.Attempt
	var step balancer.Step
	s.onLoop(func(c *client) bool {
		files.rolledBack.Store(true)
		c.exch.dispatch()
		other.ArrivedAt = time.Now()
		step = p.Next(&other, passiveWaiter{}, balancer.PickInfo{Now: time.Now()})
		return true
	})
	if !step.ShouldWait() {
		t.Fatalf("another client cannot take the place: %v", step.Err)
	}
	defer p.Leave(&other)
	s.onLoop(func(c *client) bool { return c.exch == nil || c.exch.queued })
	claim.Done(balancer.DoneInfo{Now: time.Now()})
	if got, err := io.ReadAll(conn); !strings.HasPrefix(string(got), "HTTP/1.1 200") {
		t.Errorf("got %q, %v; want the worker's answer", got, err)
	}
}

func (f *slowFiles) Shelf() *cache.Shelf { return nil }

func (f *slowFiles) Read(string, string) (cache.Response, error) {
	return cache.Response{}, errors.ErrUnsupported
}

func (f *slowFiles) Peek(string, []byte) (cache.Response, bool) { return cache.Response{}, false }
