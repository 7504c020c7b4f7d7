package sockdiag

import (
	"io"
	"net"
	"slices"
	"testing"
	"time"
)

// measureWaitingShare runs a request loop between a client and a server, and returns the share of samples in which the client was waiting.
func measureWaitingShare(t *testing.T, serverTime, clientTime time.Duration) float64 {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	client, err := net.Dial("tcp", listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	server, err := listener.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer server.Close()
	echo := func(c net.Conn, after time.Duration) {
		for b := make([]byte, 1); ; {
			if _, err := io.ReadFull(c, b); err != nil {
				return
			}
			select {
			case <-time.After(after):
				_, _ = c.Write(b)
			case <-t.Context().Done():
			}
		}
	}
	go echo(server, serverTime)
	go echo(client, clientTime)
	_, _ = client.Write([]byte{1})
	var d WaitDetector
	const samples = 50
	seen, tick := 0, time.NewTicker(23*time.Millisecond)
	defer tick.Stop()
	for range samples {
		<-tick.C
		all, err := ListOutgoing()
		if err != nil {
			t.Fatal(err)
		}
		if slices.ContainsFunc(all, func(c Outgoing) bool { return c.Remote.String() == client.LocalAddr().String() }) {
			t.Fatal("the server's end counts as outgoing")
		}
		if slices.ContainsFunc(d.FilterWaiting(all), func(c Outgoing) bool {
			return c.Remote.String() == listener.Addr().String() && c.SinceSent < time.Minute && c.Sent < 1<<15
		}) {
			seen++
		}
	}
	return float64(seen) / samples
}

func TestWhoWaitsForWhom(t *testing.T) {
	for _, delay := range []time.Duration{20 * time.Millisecond, 250 * time.Millisecond} {
		if share := measureWaitingShare(t, delay, 0); share < 0.5 {
			t.Errorf("a client that asks at once, of a server that takes %s, waits in %.2f of the samples", delay, share)
		}
	}
	if share := measureWaitingShare(t, 0, 150*time.Millisecond); share > 0.4 {
		t.Errorf("the client of a quick server waits in %.2f of the samples", share)
	}
}
