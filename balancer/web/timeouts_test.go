package web

import (
	"io"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"meshnode/balancer"
)

// onLoop calls f on the engine's loop with its only client until f returns true. It polls, because the loop does not signal state changes.
func (s *site) onLoop(f func(c *client) bool) {
	s.t.Helper()
	sh, done := s.e.shards[0], make(chan bool)
	for deadline, tick := time.Now().Add(time.Minute), time.Tick(time.Millisecond); time.Now().Before(deadline); <-tick {
		if sh.loop.Run(func() { done <- len(sh.clients) == 1 && f(sh.clients[0]) }) && <-done {
			return
		}
	}
	s.t.Fatal("the client did not reach the awaited state")
}

func (s *site) send(text string) net.Conn {
	s.t.Helper()
	c, err := net.Dial("tcp", s.addr)
	if err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(func() { c.Close() })
	_ = c.SetDeadline(time.Now().Add(time.Minute))
	if _, err := io.WriteString(c, text); err != nil {
		s.t.Fatal(err)
	}
	return c
}

func TestClientTimeLimits(t *testing.T) {
	const host = " HTTP/1.1\r\nHost: shop.test\r\n"
	for name, c := range map[string]struct {
		request string
		since   func(c *client) (time.Duration, bool)
		limit   time.Duration
		want    string
	}{
		"idle": {"GET /" + host + "\r\n", func(c *client) (time.Duration, bool) { return c.waitStart, c.served == 1 },
			75 * time.Second, "200"},
		"head": {"GET /" + host, func(c *client) (time.Duration, bool) { return c.waitStart, len(c.pending) > 0 }, 10 * time.Second, "408"},
		"body": {"PUT /hang" + host + "Content-Length: 2\r\n\r\nx", sentSince, time.Minute, "408"},
		"hang": {"GET /hang" + host + "\r\n", sentSince, time.Hour, "504"},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t, "a", Route{Hosts: []string{"shop.test"}, Site: &Site{App: "shop", Policy: Policy{ResponseTimeout: time.Hour}}})
			s.worker("w", func(_ http.ResponseWriter, r *http.Request) {
				if _, _ = io.Copy(io.Discard, r.Body); r.URL.Path == "/hang" {
					<-r.Context().Done()
				}
			})
			conn := s.send(c.request)
			s.onLoop(func(cl *client) bool {
				since, ok := c.since(cl)
				if !ok {
					return false
				}
				if cl.checkTimeouts(since + c.limit - 1); cl.state != clientOpen {
					t.Errorf("the connection ended before %v", c.limit)
					return true
				}
				cl.checkTimeouts(since + c.limit)
				return true
			})
			if got, _ := io.ReadAll(conn); !strings.HasPrefix(string(got), "HTTP/1.1 "+c.want) {
				t.Errorf("got %q, want the status %s", got, c.want)
			}
			if got := s.bal.Counts(); got.Taken != got.Returned {
				t.Errorf("got %+v, want all claims returned", got)
			}
		})
	}
}

func sentSince(c *client) (time.Duration, bool) {
	if c.exch == nil || c.exch.state != stateSent || c.exch.req.flow != flowing {
		return 0, false
	}
	if !c.exch.req.done {
		return c.exch.req.lastRead, true
	}
	return max(c.exch.req.lastRead, c.exch.resp.lastRead), true
}

func TestEachDirectionRestartsItsTimer(t *testing.T) {
	s := newSite(t, "a")
	next := make(chan string, 2)
	defer close(next)
	s.worker("w", func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		for text := range next {
			if text == "" {
				return
			}
			_, _ = io.WriteString(w, text)
			_ = http.NewResponseController(w).Flush()
		}
	})
	conn := s.send("PUT / HTTP/1.1\r\nHost: shop.test\r\nContent-Length: 1\r\n\r\n")
	old := time.Duration(0)
	age := func(c *client, timer *time.Duration) { old = c.shard.now() - time.Second; *timer = old }
	step := func(ready func(c *client) bool, aged, toAge func(c *client) *time.Duration) {
		t.Helper()
		s.onLoop(func(c *client) bool {
			if !ready(c) {
				return false
			}
			if aged != nil && *aged(c) == old {
				t.Error("the timer was not restarted")
			}
			age(c, toAge(c))
			return true
		})
	}
	upload := func(c *client) *time.Duration { return &c.exch.req.lastRead }
	download := func(c *client) *time.Duration { return &c.exch.resp.lastRead }
	idle := func(c *client) *time.Duration { return &c.waitStart }
	step(func(c *client) bool { return c.exch != nil && c.exch.state == stateSent }, nil, upload)
	_, _ = io.WriteString(conn, "x")
	next <- "a"
	step(func(c *client) bool { return c.exch.resp.sent == 1 }, upload, download)
	next <- "b"
	step(func(c *client) bool { return c.exch.resp.sent == 2 }, download, idle)
	next <- ""
	step(func(c *client) bool { return c.served == 1 }, idle, idle)
	_, _ = io.WriteString(conn, "GET")
	step(func(c *client) bool { return len(c.pending) > 0 }, idle, idle)
}

func TestAbandonedRequestGivesEverythingBack(t *testing.T) {
	var entered, left int
	var judged []int
	site := &Site{App: "shop", Policy: Policy{Compress: true, OnResponse: func(_ string, status int) { judged = append(judged, status) }}}
	site.AcquireConn = countingGate(&entered, &left)
	s := newSite(t, "a", Route{Hosts: []string{"shop.test"}, Site: site})
	s.worker("w", func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/first" {
			w.WriteHeader(http.StatusInternalServerError)
			return
		}
		w.Header().Set("Content-Type", "text/html")
		_ = http.NewResponseController(w).Flush()
		<-r.Context().Done()
	})
	const rest = " HTTP/1.1\r\nHost: shop.test\r\nAccept-Encoding: gzip\r\n\r\n"
	s.send("GET /first" + rest + "GET /" + rest)
	s.onLoop(func(c *client) bool { return s.e.compressors.inUse.Load() == 1 && c.served == 1 })
	s.onLoop(func(c *client) bool { c.sock.Close(true); return true })
	if got, want := s.e.Stats(), (Stats{Requests: 2, HTTP2: &s.e.stats.http2}); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
	if n, claims := s.e.compressors.inUse.Load(), s.bal.Counts(); n != 0 ||
		claims.Returned != 2 ||
		entered != 1 ||
		left != 1 {
		t.Errorf("got %d busy compressors, the claims %+v, and %d entries at the gate of which %d left", n, claims, entered, left)
	}
	if want := []int{500, 200}; !slices.Equal(judged, want) {
		t.Errorf("the worker was judged by %v, want %v", judged, want)
	}
}

func countingGate(entered, left *int) func(netip.Addr) func() {
	return func(netip.Addr) func() {
		*entered++
		return func() { *left++ }
	}
}

// addBusyWorker adds a worker limited to one connection, which the returned claim occupies, and a queue for one request.
func (s *site) addBusyWorker() (*balancer.Picker, balancer.PickResult) {
	s.t.Helper()
	p, set := s.bal.Picker("shop"), balancer.DefaultSettings()
	set.MaxConnections, set.Queue, set.QueueTimeout = 1, 1, time.Hour
	p.Configure(set)
	s.worker("w", hello)
	claim, err := p.Pick(balancer.PickInfo{Now: time.Now()})
	if err != nil {
		s.t.Fatal(err)
	}
	claim.Taken()
	return p, claim
}

func TestQueueOfRequests(t *testing.T) {
	const request = "GET / HTTP/1.1\r\nHost: shop.test\r\nConnection: close\r\n\r\n"
	for _, end := range []string{"room", "timeout", "client leaves"} {
		t.Run(end, func(t *testing.T) {
			s := newSite(t, "a")
			_, claim := s.addBusyWorker()
			conn := s.send(request)
			s.onLoop(func(c *client) bool { return c.exch != nil && c.exch.queued })
			if got := s.fetch(request); !strings.Contains(got, textBusy) {
				t.Errorf("beyond the queue: got %q, want %q", got, textBusy)
			}
			want, status := balancer.Waits{Refused: 1}, ""
			switch end {
			case "room":
				status = "HTTP/1.1 200"
				claim.Done(balancer.DoneInfo{Now: time.Now()})
			case "timeout":
				status, want.TimedOut = "HTTP/1.1 503", 1
				s.onLoop(func(c *client) bool { c.exch.attempt.Deadline = time.Now(); c.exch.dispatch(); return true })
			default:
				s.onLoop(func(c *client) bool { c.sock.Close(true); return true })
			}
			if got, _ := io.ReadAll(conn); !strings.HasPrefix(string(got), status) {
				t.Errorf("got %q, want %q", got, status)
			}
			if got := s.bal.Waits(); got != want {
				t.Errorf("got %+v, want %+v", got, want)
			}
		})
	}
}
