package api

import (
	"context"
	"errors"
	"net"
	"strings"
	"sync/atomic"
	"testing"
)

// A paced response is written in the sizes that the pacer allows, and an aborted one is an error for the client.
func TestPacedAnswer(t *testing.T) {
	body := Blob(strings.Repeat("0123456789", 10_000))
	var writes atomic.Int32
	done := make(chan struct{}, 2)
	stop := errors.New("the server goes down")
	fails := false
	handler := func(_ context.Context, r Request, _ ChunkNames) (Blob, error) {
		r.OnDone(func() { done <- struct{}{} })
		return body, nil
	}
	s := NewServer(Options{Routes: []Route{OpChunks.Handle(handler).Paced(func(_ context.Context, left int) (int, error) {
		if writes.Add(1); fails && left < len(body) {
			return 0, stop
		}
		return min(left, 30_000), nil
	})}})
	l, err := net.Listen("unix", t.TempDir()+"/s")
	if err != nil {
		t.Fatal(err)
	}
	served := make(chan error, 1)
	go func() { served <- s.Serve(l) }()
	client := NewClient(func(ctx context.Context) (net.Conn, error) {
		return (&net.Dialer{}).DialContext(ctx, "unix", l.Addr().String())
	})
	got, err := Ask(t.Context(), client, OpChunks, ChunkNames{})
	if err != nil || string(got) != string(body) {
		t.Errorf("%d bytes, %v; want %d", len(got), err, len(body))
	}
	if n := writes.Load(); n != 4 {
		t.Errorf("in %d pieces, want 4", n)
	}
	fails = true
	if got, err := Ask(t.Context(), client, OpChunks, ChunkNames{}); err == nil {
		t.Errorf("%d bytes of %d passed for all", len(got), len(body))
	}
	client.Close()
	if err := errors.Join(s.Close(), <-served); err != nil {
		t.Error(err)
	}
	for range 2 {
		<-done
	}
}
