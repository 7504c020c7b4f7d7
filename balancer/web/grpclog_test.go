package web

import (
	"net/http"
	"strings"
	"testing"
	"time"
)

// A failed gRPC call has the HTTP status 200. Its own status is in the trailers, or in the headers if it has no messages.
func testLogHasTheStatusOfACall(t *testing.T, at topology) {
	lines := make(chan string, 1)
	s := at.siteWith(t, Policy{Protocol: GRPC, Log: func(line []byte) { lines <- string(line) }})
	worker := &http.Server{Protocols: new(http.Protocols), Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/grpc")
		if r.Header.Get("Status-In") == "trailers" {
			_ = http.NewResponseController(w).Flush()
			w.Header().Set(http.TrailerPrefix+"Grpc-Status", r.Header.Get("Status"))
		} else {
			w.Header().Set("Grpc-Status", r.Header.Get("Status"))
		}
	})}
	worker.Protocols.SetUnencryptedHTTP2(true)
	defer worker.Close()
	ln := s.listenAsWorker("w1")
	s.wg.Go(func() { _ = worker.Serve(ln) })
	conn := s.http2Client()
	for _, c := range [][3]string{{"trailers", "0", `"grpc_status":0,`}, {"head", "05", `"grpc_status":5,`}, {"trailers", `"`, ""}} {
		call := grpcCall(strings.NewReader("hello"))
		call.Header.Set("Status-In", c[0])
		call.Header.Set("Status", c[1])
		roundTrip(conn, call)
		select {
		case line := <-lines:
			if !strings.Contains(line, `"status":200,`+c[2]+`"received"`) || !strings.Contains(line, `"protocol":"HTTP/2.0"`) {
				t.Errorf("%s in the %s: %s", c[1], c[0], line)
			}
		case <-time.After(testTimeout):
			t.Fatal("no line")
		}
	}
}
