package supervisor

import (
	"io"
	"net"
	"strings"
	"sync"
	"testing"
	"time"
)

// gRPC servers start with a SETTINGS frame, which the HTTP client would report as a malformed response.
func TestHTTPCheckOfAGRPCWorkerNamesTheHealthType(t *testing.T) {
	ln, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var worker sync.WaitGroup
	defer worker.Wait()
	defer ln.Close()
	worker.Go(func() {
		if c, err := ln.Accept(); err == nil {
			_, _ = io.WriteString(c, "\x00\x00\x00\x04\x00\x00\x00\x00\x00") // an empty SETTINGS frame
			_, _ = io.ReadFull(c, make([]byte, len("GET")))
			c.Close()
		}
	})
	p := &workerProcess{spec: Spec{Health: Health{Path: "/healthz", Timeout: time.Minute}}}
	p.Addr, p.Checks = ln.Addr().String(), newChecks(p.spec)
	if err := (healthCheck{p}).check(); err == nil || !strings.Contains(err.Error(), "use the health type grpc") {
		t.Error(err)
	}
}
