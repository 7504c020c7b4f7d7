package web

import (
	"bufio"
	"cmp"
	"crypto/sha1"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"meshnode/balancer"
	"meshnode/balancer/web/http2/wstest"
)

const (
	clientMessage = "\x81\x81\x00\x00\x00\x00x"
	workerMessage = "\x81\x01y"
)

// owner returns the server that has the workers.
func (s *site) owner() *site { return cmp.Or(s.backend, s) }

// endStreams ends those of the worker w at once, and waits for their clients for a second.
func (s *site) endStreams() {
	now := time.Now()
	s.owner().bal.Picker("shop").DrainStreams("w", now, now)
	s.owner().bal.TendStreams(now, 0)
}

func (s *site) awaitOpen(want int) {
	s.t.Helper()
	picker, timeout := s.owner().bal.Picker("shop"), time.After(testTimeout)
	for changed := picker.Changed(); picker.Open("w") != want; changed = picker.Changed() {
		select {
		case <-changed:
		case <-timeout:
			s.t.Fatalf("the worker has %d clients, want %d", picker.Open("w"), want)
		}
	}
}

// acceptWebSocket returns the worker's side.
func acceptWebSocket(t *testing.T, w http.ResponseWriter, r *http.Request) net.Conn {
	t.Helper()
	c, _, err := http.NewResponseController(w).Hijack()
	if err != nil {
		t.Error(err)
	}
	sum := sha1.Sum([]byte(r.Header.Get("Sec-WebSocket-Key") + "258EAFA5-E914-47DA-95CA-C5AB0DC85B11"))
	fmt.Fprintf(c, "HTTP/1.1 101 \r\nConnection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Accept: %s\r\n\r\n",
		base64.StdEncoding.EncodeToString(sum[:]))
	return c
}

// openWebSocket returns the client's side, and the worker's.
func (s *site) openWebSocket(t *testing.T, isHTTP2 bool) (receive io.Reader, send io.WriteCloser, worker net.Conn) {
	t.Helper()
	accepted := make(chan net.Conn, 1)
	s.worker("w", func(w http.ResponseWriter, r *http.Request) { accepted <- acceptWebSocket(t, w, r) })
	if isHTTP2 {
		body, pipe := io.Pipe()
		res, err := s.http2Client().RoundTrip(streamRequest(wstest.Method, "shop.test", body, nil))
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { pipe.Close(); res.Body.Close() })
		receive, send = res.Body, pipe
	} else {
		conn := s.send("GET / HTTP/1.1\r\nHost: shop.test\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n")
		reader := bufio.NewReader(conn)
		_, err := http.ReadResponse(reader, nil) //nolint:bodyclose // it ends with the connection
		if err != nil {
			t.Fatal(err)
		}
		receive, send = reader, conn
	}
	worker = <-accepted
	t.Cleanup(func() { worker.Close() })
	_ = worker.SetDeadline(time.Now().Add(testTimeout))
	return receive, send, worker
}

func expectBytes(t *testing.T, from io.Reader, want string) {
	t.Helper()
	got := make([]byte, len(want))
	_, err := io.ReadFull(from, got)
	if err != nil || string(got) != want {
		t.Fatalf("got %q and %v, want %q", got, err, want)
	}
}

func testEndedWebSocketLosesNoMessage(t *testing.T, at topology) {
	for _, isHTTP2 := range []bool{false, true} {
		t.Run(fmt.Sprint("HTTP/2 ", isHTTP2), func(t *testing.T) {
			s := at.site(t)
			receive, send, worker := s.openWebSocket(t, isHTTP2)
			fmt.Fprint(worker, workerMessage)
			expectBytes(t, receive, workerMessage)
			s.endStreams()
			rest, err := io.ReadAll(receive)
			if len(rest) > 0 || err != nil {
				t.Errorf("the client gets %q and %v, want only the end", rest, err)
			}
			fmt.Fprint(send, clientMessage) // it was on its way
			send.Close()
			expectBytes(t, worker, clientMessage+closeFrame)
			s.awaitOpen(1)
			fmt.Fprint(worker, "\x88\x00")
			worker.Close()
			s.awaitOpen(0)
		})
	}
}

func testSleepingClientKeepsNoWorker(t *testing.T, at topology) {
	for _, isHTTP2 := range []bool{false, true} {
		t.Run(fmt.Sprint("HTTP/2 ", isHTTP2), func(t *testing.T) {
			s := at.site(t)
			_, _, worker := s.openWebSocket(t, isHTTP2)
			var flood sync.WaitGroup
			defer flood.Wait()
			defer worker.Close()
			_ = worker.SetDeadline(time.Time{})
			flood.Go(func() { // it fills all buffers, and never reads
				for message, err := appendFrame(nil, 0x82, 8<<20), error(nil); err == nil; {
					_, err = worker.Write(message)
				}
			})
			s.endStreams()
			s.awaitOpen(0)
		})
	}
}

func testWorkerThatHasClosedAWebSocketIsFree(t *testing.T, at topology) {
	for _, isHTTP2 := range []bool{false, true} {
		t.Run(fmt.Sprint("HTTP/2 ", isHTTP2), func(t *testing.T) {
			s := at.site(t)
			_, _, worker := s.openWebSocket(t, isHTTP2)
			worker.Close()
			s.awaitOpen(0)
		})
	}
}

func testEndedEventStreamFails(t *testing.T, at topology) {
	for _, first := range []string{"", "data: a\n\n"} {
		s := at.site(t)
		s.worker("w", func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("Content-Type", eventStreamType)
			fmt.Fprint(w, first)
			_ = http.NewResponseController(w).Flush()
			<-r.Context().Done()
		})
		for _, client := range []http.RoundTripper{s.client().Transport, s.http2Client()} {
			res, err := client.RoundTrip(streamRequest("GET", "shop.test", nil, http.Header{"Accept": {eventStreamType}}))
			if err != nil {
				t.Fatal(err)
			}
			expectBytes(t, res.Body, first)
			s.endStreams()
			rest, err := io.ReadAll(res.Body)
			res.Body.Close()
			if err == nil || len(first)+len(rest) == 0 {
				t.Errorf("after %q the client gets %q and %v, want a byte and then an error", first, rest, err)
			}
			s.awaitOpen(0)
		}
	}
}

func testSilentAnswerToAPostBecomesAStream(t *testing.T, at topology) {
	s := at.site(t)
	s.worker("w", func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", eventStreamType)
		fmt.Fprint(w, ": ping\n")
		_ = http.NewResponseController(w).Flush()
		<-r.Context().Done()
	})
	res, err := s.http2Client().RoundTrip(streamRequest("POST", "shop.test", nil, nil))
	if err != nil {
		t.Fatal(err)
	}
	defer res.Body.Close()
	for _, c := range []struct {
		silence time.Duration
		streams int
	}{{0, 0}, {quietTime, 1}} {
		s.owner().e.visitExchanges("w", func(x *exchange) {
			x.rec.respondedAt -= c.silence
			x.tendEvents()
		})
		streams, _ := s.owner().bal.Picker("shop").CountStreams("w")
		open := s.owner().e.ListUnfinished("w")
		if streams != c.streams ||
			open.Requests != 1-streams ||
			len(open.Answers) != 1 ||
			open.Answers[0].IsQuiet != (streams == 1) {
			t.Errorf("after %v: %d streams and %+v", c.silence, streams, open)
		}
	}
}

func testCutWorkerRepeatsOnlyWhatIsSafe(t *testing.T, at topology) {
	s, arrived := at.site(t), make(chan struct{})
	s.worker("w", func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Begin") != "" {
			fmt.Fprint(w, "half")
			_ = http.NewResponseController(w).Flush()
		}
		arrived <- struct{}{}
		<-r.Context().Done()
	})
	client, results := s.http2Client(), make(chan string, 3)
	for _, r := range []*http.Request{streamRequest("GET", "shop.test", nil, nil), streamRequest("PUT", "shop.test", nil, nil)} {
		go func() { results <- r.Method + " " + roundTrip(client, r) }()
		<-arrived
	}
	download, err := client.RoundTrip(streamRequest("GET", "shop.test", nil, http.Header{"Begin": {"1"}}))
	if err != nil {
		t.Fatal(err)
	}
	defer download.Body.Close()
	<-arrived
	s.worker("next", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "successor") })
	s.owner().bal.Picker("shop").SetWorkers([]balancer.Worker{{ID: "next"}})
	failed := s.owner().e.CutWorker("w")
	_, err = io.ReadAll(download.Body)
	got := <-results + "\n" + <-results
	if failed != 2 ||
		err == nil ||
		!strings.Contains(got, "GET 200 successor") ||
		!strings.Contains(got, "PUT 502") {
		t.Errorf("%d have failed; the download ends with %v; the others:\n%s", failed, err, got)
	}
}

// After a crash the client gets a reset too. SockJS in Node.js never returns after a mere end.
func testCutAnswerEndsWithAReset(t *testing.T, at topology) {
	s := at.site(t)
	s.worker("w", func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprint(w, "half")
		_ = http.NewResponseController(w).Flush()
		<-r.Context().Done()
	})
	answer, err := http.ReadResponse(bufio.NewReader(s.send("POST / HTTP/1.1\r\nContent-Length: 0\r\n"+shopEnd)), nil)
	if err != nil {
		t.Fatal(err)
	}
	defer answer.Body.Close()
	s.owner().e.CutWorker("w")
	_, err = io.ReadAll(answer.Body)
	if !errors.Is(err, syscall.ECONNRESET) {
		t.Errorf("the answer ends with %v", err)
	}
}

func TestOnlySafeRequestsLeaveASilentPeer(t *testing.T) {
	s, arrived, wake := remote.site(t), make(chan struct{}), make(chan struct{})
	s.worker("w", func(w http.ResponseWriter, r *http.Request) {
		arrived <- struct{}{}
		select {
		case <-wake:
			fmt.Fprint(w, "stalled")
		case <-r.Context().Done():
		}
	})
	client, results := s.http2Client(), make(chan string, 3)
	for _, method := range []string{"PUT", "DELETE", "GET"} {
		go func() { results <- method + " " + roundTrip(client, streamRequest(method, "shop.test", nil, nil)) }()
		<-arrived
	}
	s.backend = nil
	s.worker("here", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "elsewhere") })
	s.e.AvoidPeer("b")
	first := <-results
	close(wake)
	rest := <-results + "\n" + <-results
	if first != "GET 200 elsewhere" || strings.Count(rest, "200 stalled") != 2 {
		t.Errorf("got:\n%s\n%s", first, rest)
	}
}

func TestHeartbeatIsNoFlow(t *testing.T) {
	const s = time.Second
	for name, c := range map[string]struct {
		every, pause time.Duration
		size         int64
		flows        bool
	}{
		"words":               {s / 2, 0, 10, true},
		"words and a tool":    {s / 2, 40 * s, 10, true},
		"words that are over": {s / 2, time.Minute, 10, false},
		"progress":            {4 * s, 0, 30, true},
		"a slow download":     {30 * s, 20 * s, 1 << 20, true},
		"a heartbeat":         {10 * s, 0, 20, false},
	} {
		var m flowMeter
		for now := time.Duration(0); now <= 2*time.Minute+c.pause; now += s / 2 {
			m.measure(int64(min(now, 2*time.Minute)/c.every)*c.size, now)
		}
		if m.score >= minFlow != c.flows {
			t.Errorf("%s: the score is %.1f", name, m.score)
		}
	}
}
