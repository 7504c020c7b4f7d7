package web

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"meshnode/balancer"
)

func testFailuresOfASuspectAreHidden(t *testing.T, at topology) {
	var judged, posts atomic.Int64
	s := at.siteWith(t, Policy{OnResponse: func(_ string, status int) { judged.Add(int64(status / 500)) }})
	s.worker("good", hello)
	s.worker("bad", func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPost {
			posts.Add(1)
		}
		http.Error(w, "broken", http.StatusInternalServerError)
	})
	picker := s.workerSide().bal.Picker("shop")
	set := picker.Settings()
	set.Rolling = true // so that the failing worker is tried without pauses
	picker.Configure(set)
	seen := 0
	for range 40 {
		if res, _ := parseResponse(t, s.fetch("GET / HTTP/1.1\r\n"+shopEnd)); res.StatusCode != http.StatusOK {
			seen++
		}
	}
	if hidden := s.workerSide().e.Stats().Hidden; seen != 4 || hidden == 0 || judged.Load() != 4+hidden {
		t.Errorf("clients saw %d failures, %d were hidden, and a rollout saw %d", seen, hidden, judged.Load())
	}
	for range 10 {
		s.fetch("POST / HTTP/1.1\r\nContent-Length: 0\r\n" + shopEnd)
	}
	if posts.Load() > 0 {
		t.Errorf("the suspect got %d of 10 POSTs", posts.Load())
	}
}

func testFailedCallsMakeASuspect(t *testing.T, at topology) {
	for status, avoided := range map[string]bool{"13": true, "5": false} { // INTERNAL and NOT_FOUND
		t.Run(status, func(t *testing.T) {
			s := at.siteWith(t, Policy{Protocol: GRPC})
			var failed atomic.Int64
			for id, status := range map[string]string{"good": "0", "bad": status} {
				worker := &http.Server{Protocols: new(http.Protocols)}
				worker.Handler = http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
					if id == "bad" {
						failed.Add(1)
					}
					w.Header().Set("Content-Type", "application/grpc")
					_ = http.NewResponseController(w).Flush()
					w.Header().Set(http.TrailerPrefix+"Grpc-Status", status)
				})
				worker.Protocols.SetUnencryptedHTTP2(true)
				defer worker.Close()
				ln := s.listenAsWorker(id)
				s.wg.Go(func() { _ = worker.Serve(ln) })
			}
			conn := s.http2Client()
			for range 60 {
				roundTrip(conn, grpcCall(strings.NewReader("hello")))
			}
			if got := failed.Load(); (got <= 8) != avoided {
				t.Errorf("the worker got %d of 60 calls", got)
			}
		})
	}
}

// With a peer, the waiting requests are declined and sent again, and their bodies must survive that.
func testRequestsWaitForABusyWorker(t *testing.T, at topology) {
	s := at.site(t)
	set := balancer.DefaultSettings()
	set.Concurrency = 1
	s.workerSide().bal.Picker("shop").Configure(set)
	var active atomic.Int64
	entered, release := make(chan struct{}, 3), make(chan struct{})
	s.worker("w", func(w http.ResponseWriter, r *http.Request) {
		if active.Add(1) > 1 {
			t.Error("the worker has two requests at once")
		}
		entered <- struct{}{}
		<-release
		body, _ := io.ReadAll(r.Body)
		active.Add(-1)
		_, _ = w.Write(body)
	})
	bodies := []string{"first", "small", strings.Repeat("large", 30_000)}
	responses := make([]chan string, len(bodies))
	for i, body := range bodies {
		responses[i] = make(chan string, 1)
		go func() {
			responses[i] <- s.fetch(fmt.Sprintf("POST / HTTP/1.1\r\nContent-Length: %d\r\n%s%s", len(body), shopEnd, body))
		}()
		if i == 0 {
			<-entered
		}
	}
	for deadline, tick := time.Now().Add(testTimeout), time.Tick(time.Millisecond); s.bal.Waits().Waiting < 2; <-tick {
		if time.Now().After(deadline) {
			t.Errorf("the requests do not wait where they came in: %+v", s.bal.Waits())
			break
		}
	}
	close(release)
	for i, want := range bodies {
		if res, got := parseResponse(t, <-responses[i]); res.StatusCode != http.StatusOK || got != want {
			t.Errorf("request %d: status %d, %d bytes", i, res.StatusCode, len(got))
		}
	}
	if got := s.e.Stats(); got.Failed != 0 || got.Retried != 0 {
		t.Errorf("%+v", got)
	}
}
