package web

import (
	"errors"
	"io"
	"net/http"
	"net/netip"
	"strings"
	"testing"
	"time"

	"meshnode/balancer"
)

func TestRequestWaitsLongerForAComingWorker(t *testing.T) {
	for coming, limit := range map[bool]time.Duration{false: 5 * time.Second, true: time.Minute} {
		page := func() []byte { return []byte("back soon") }
		s := newSite(t, "a", Route{Hosts: []string{"shop.test"}, Site: &Site{App: "shop", Policy: Policy{DownPage: page}}})
		setComing := func(coming bool) {
			s.mu.Lock()
			defer s.mu.Unlock()
			s.coming = coming
		}
		setComing(true)
		conn := s.send("GET / HTTP/1.1\r\nHost: shop.test\r\n\r\n")
		s.onLoop(func(c *client) bool {
			if c.exch == nil {
				return false
			}
			setComing(coming)
			c.exch.backdate(time.Now().Add(-limit / 4))
			if c.exch.dispatch(); c.exch == nil {
				t.Errorf("coming = %v: refused after %v", coming, limit/4)
				return true
			}
			c.exch.backdate(time.Now().Add(-limit))
			if c.exch.dispatch(); c.exch != nil {
				t.Errorf("coming = %v: still waits after %v", coming, limit)
			}
			return true
		})
		b, _ := io.ReadAll(conn)
		if got := string(b); !strings.HasPrefix(got, "HTTP/1.1 503") || !strings.HasSuffix(got, "back soon") ||
			!strings.Contains(got, "Retry-After: 1\r\n") || s.e.Stats().Failed != 1 {
			t.Errorf("got %q and %+v, want the site's page and one failure", got, s.e.Stats())
		}
	}
}

// fullBacklogs is a dialer that fails for every worker.
type fullBacklogs struct{ Dialer }

func (fullBacklogs) DialWorker(Endpoint, netip.AddrPort, bool) (WorkerConn, error) {
	return WorkerConn{}, errors.New("the backlog is full")
}

func TestRequestIsTriedFourTimes(t *testing.T) {
	s := newSite(t, "a")
	for _, id := range []string{"1", "2", "3", "4", "5"} {
		s.worker(id, hello)
	}
	swapped := make(chan struct{})
	s.e.shards[0].loop.Run(func() { s.e.opts.Dialer = fullBacklogs{s}; close(swapped) })
	<-swapped
	if got := s.fetch("GET / HTTP/1.1\r\nHost: shop.test\r\n\r\n"); !strings.Contains(got, textBusy) {
		t.Errorf("got %q, want %q", got, textBusy)
	}
	if st, claims := s.e.Stats(), s.bal.Counts(); st.Retried != 4 ||
		st.Failed != 1 ||
		claims.Taken != 4 ||
		claims.Returned != 4 {
		t.Errorf("got %+v and %+v, want four tries and their claims back", st, claims)
	}
}

func TestBodyInChunksIsLimited(t *testing.T) {
	s := newSite(t, "a", Route{Hosts: []string{"shop.test"}, Site: &Site{App: "shop", MaxBody: 4}})
	s.worker("w", hello)
	const head = "POST / HTTP/1.1\r\nHost: shop.test\r\nConnection: close\r\nTransfer-Encoding: chunked\r\n\r\n2\r\nab\r\n"
	for rest, want := range map[string]string{"2\r\ncd": "HTTP/1.1 200", "3\r\ncde": "HTTP/1.1 413"} {
		if got := s.fetch(head + rest + "\r\n0\r\n\r\n"); !strings.HasPrefix(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestInterimAnswersAreBounded(t *testing.T) {
	s := newSite(t, "a")
	s.worker("w", func(w http.ResponseWriter, r *http.Request) {
		for range max1xxResponses + len(r.URL.RawQuery) {
			w.WriteHeader(http.StatusProcessing)
		}
	})
	for target, want := range map[string]string{"/": "HTTP/1.1 200", "/?x": "HTTP/1.1 502"} {
		got := s.fetch("GET " + target + " HTTP/1.1\r\nHost: shop.test\r\nConnection: close\r\n\r\n")
		if n := strings.Count(got, "HTTP/1.1 102"); n != max1xxResponses || !strings.Contains(got, want) {
			t.Errorf("got %d interim answers, want %d and then %q", n, max1xxResponses, want)
		}
	}
}

// backdate sets the arrival time of a waiting request.
func (x *exchange) backdate(at time.Time) {
	x.site.Picker.Leave(&x.attempt)
	x.attempt.ArrivedAt, x.attempt.Deadline = at, at.Add(balancer.ReadyTimeout)
}

// passiveWaiter keeps its place in the queue and ignores wake-ups.
type passiveWaiter struct{}

func (passiveWaiter) WakeFunc() func()     { return func() {} }
func (passiveWaiter) IsWorkerComing() bool { return false }
