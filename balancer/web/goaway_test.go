package web

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	xhttp2 "golang.org/x/net/http2"
)

// An upgrade and a stop each send a warning GOAWAY before the one that names the client's last stream.
func TestUpgradeAndStopSendGoAwayTwice(t *testing.T) {
	handOver := func(e *Engine) { e.HandOver(nil) } // no request comes
	for name, end := range map[string]func(*Engine){"upgrade": handOver, "stop": (*Engine).Drain} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t, "a")
			c, err := new(net.Dialer).DialContext(t.Context(), "tcp", s.addr)
			if err != nil {
				t.Fatal(err)
			}
			defer c.Close()
			_ = c.SetDeadline(time.Now().Add(testTimeout))
			_, _ = io.WriteString(c, xhttp2.ClientPreface)
			frames := xhttp2.NewFramer(c, c)
			_ = frames.WriteSettings()
			var got []string
			f, err := frames.ReadFrame()
			for end(s.e); err == nil; f, err = frames.ReadFrame() {
				switch f := f.(type) {
				case *xhttp2.GoAwayFrame:
					got = append(got, fmt.Sprint("GOAWAY ", f.LastStreamID, " ", f.ErrCode))
				case *xhttp2.PingFrame:
					got = append(got, "PING")
					_ = frames.WritePing(true, f.Data)
				}
			}
			if all := strings.Join(append(got, err.Error()), "; "); all != "GOAWAY 2147483647 NO_ERROR; PING; GOAWAY 0 NO_ERROR; EOF" {
				t.Error(all)
			}
		})
	}
}

// A reload needs no GOAWAY. The client keeps its connection, and the connection to the old worker closes after its last call.
func testReloadEndsOnlyTheWorkersConnection(t *testing.T, at topology) {
	s, worker := at.grpcSite(t, 100)
	defer worker.Close()
	closed := make(chan struct{}, 2)
	old := &http.Server{Protocols: worker.Protocols, Handler: worker.Handler, ConnState: func(_ net.Conn, state http.ConnState) {
		if state == http.StateClosed {
			closed <- struct{}{}
		}
	}}
	defer old.Close()
	ln := s.listenAsWorker("w1") // takes the place of the worker that does not report its connections
	s.wg.Go(func() { _ = old.Serve(ln) })
	conn := s.http2Client()
	body, send := io.Pipe()
	res, err := conn.RoundTrip(grpcCall(body))
	if err != nil {
		t.Fatal(err)
	}
	defer res.Body.Close()
	s.workerSide().e.Retire("shop", "w1")
	expectEcho(t, send, res.Body)
	send.Close()
	if _, err := io.ReadAll(res.Body); err != nil || res.Trailer.Get("Grpc-Status") != "0" {
		t.Errorf("the open call: %v, %v", res.Trailer, err)
	}
	select {
	case <-closed:
	case <-time.After(testTimeout):
		t.Error("the connection to the old worker stays open")
	}
	if got := roundTrip(conn, grpcCall(strings.NewReader("hello"))); got != "200 hello 0" {
		t.Errorf("the client's next call: %s", got)
	}
}
