package peerport

import (
	"context"
	"errors"
	"io"
	"net"
	"sync"
	"testing"
)

func TestDrainDeliversEveryDialedStream(t *testing.T) {
	modes(t, func(t *testing.T, key *Key) {
		const streams = 8
		a, b := open(t, key, "a"), open(t, key, "b")
		l := b.Listen(Forward)
		for range streams {
			_, err := io.WriteString(dial(t, a, Forward, b), "POST")
			if err != nil {
				t.Fatal(err)
			}
		}
		var draining sync.WaitGroup
		defer draining.Wait()
		draining.Go(func() {
			b.Drain(t.Context(), Forward)
			_ = b.Close() // the cleanup of open checks that
		})
		for i := range streams {
			c, err := l.Accept()
			if err != nil {
				t.Fatalf("stream %d: %v", i, err)
			}
			got, err := io.ReadAll(io.LimitReader(c, 4))
			c.Close()
			if string(got) != "POST" {
				t.Errorf("stream %d has %q, %v", i, got, err)
			}
		}
		_, err := l.Accept()
		if !errors.Is(err, net.ErrClosed) {
			t.Errorf("after the last stream: %v", err)
		}
		c, err := a.Dial(t.Context(), Forward, b.Addr().String())
		if err == nil {
			c.Close()
			t.Error("the port still takes streams")
		}
	})
}

func TestDrainEndsWithItsContext(t *testing.T) {
	key := newKey(t)
	a, b := open(t, &key, "a"), open(t, &key, "b")
	l := b.Listen(Forward)
	silent, err := new(net.Dialer).DialContext(t.Context(), "tcp", b.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	dial(t, a, Forward, b) // accepted after silent, whose handshake has therefore begun
	c, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	c.Close()
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	b.Drain(ctx, Forward) // nobody calls Accept
	_, err = silent.Read(make([]byte, 1))
	if err == nil {
		t.Error("the unfinished handshake goes on")
	}
}
