package web

import (
	"io"
	"net"
	"net/http"
	"testing"
	"time"

	"meshnode/balancer"
	"meshnode/balancer/stats"
)

// requestCountedSite sends a request to a site whose requests are counted. A nil handler means that the site has no worker.
func requestCountedSite(t *testing.T, counter *stats.Counter, handler http.HandlerFunc) {
	t.Helper()
	if testing.Short() {
		t.Skip("takes 5 s, because the engine runs on epoll and the real clock; make test-all runs it")
	}
	s := local.site(t, Route{Hosts: []string{"shop.test"}, Site: &Site{App: "shop"}, Counter: counter})
	if handler != nil {
		s.worker("w", handler)
	}
	c, err := net.Dial("tcp", s.addr)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	_ = c.SetDeadline(time.Now().Add(balancer.ReadyTimeout + 2*testTimeout))
	if _, err := io.WriteString(c, "GET / HTTP/1.1\r\n"+shopEnd); err != nil {
		t.Fatal(err)
	}
	if _, err := c.Read(make([]byte, 1)); err != nil {
		t.Fatal(err)
	}
}

func TestStreamThatBeginsLateDoesNotHang(t *testing.T) {
	counter := new(stats.Counter)
	requestCountedSite(t, counter, func(w http.ResponseWriter, r *http.Request) {
		// This polls, because a counter signals nothing. The client's deadline ends it.
		for tick := time.Tick(20 * time.Millisecond); counter.Totals().Overdue == 0 && r.Context().Err() == nil; {
			<-tick
		}
		_ = http.NewResponseController(w).Flush()
		<-r.Context().Done()
	})
	if got := counter.Totals(); got.Overdue != 1 || got.Classes[1] != 1 {
		t.Errorf("while the stream is open: %+v", got)
	}
}

func TestWaitForAMissingWorkerIsNoHang(t *testing.T) {
	counter := new(stats.Counter)
	requestCountedSite(t, counter, nil)
	if got := counter.Totals(); got.Overdue != 0 || got.Causes[causeNoWorker] != 1 {
		t.Errorf("%+v", got)
	}
}
