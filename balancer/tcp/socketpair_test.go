package tcp

import (
	"io"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"meshnode/balancer"
)

// A burst exceeds the workers' windows, and one worker refuses. Each request is in the socket before it is offered, and arrives once.
func TestBurstOfRequestsToWorkersThatTakeSockets(t *testing.T) {
	b := newBench(t)
	entry, remote := b.node("door", Options{}), b.node("far", Options{})
	echo := func(c net.Conn) { _, _ = io.Copy(c, c) } // the client compares
	var refused atomic.Int64
	remote.workers(b.passing("w1", accepts, echo), b.passing("w2", func() Outcome { refused.Add(1); return Refused }, echo))
	for range 2 { // the first request on a stream goes without the client's bytes
		entry.bal.SetLink("far", false) // so that all clients have sent before a target is picked
		clients := make([]*net.TCPConn, 150)
		for i := range clients {
			clients[i] = entry.connect()
			if _, err := clients[i].Write([]byte(page)); err != nil {
				t.Fatal(err)
			}
		}
		entry.hears("far")
		for i, c := range clients {
			if err := c.CloseWrite(); err != nil {
				t.Fatal(err)
			}
			if got, err := io.ReadAll(c); err != nil || string(got) != page {
				t.Fatalf("client %d: got %q, %v", i, got, err)
			}
			c.Close()
		}
		entry.idle()
		remote.idle()
	}
	if refused.Load() == 0 || entry.listener().options.clientFirst.count.Load() == 0 {
		t.Errorf("%d offers were refused, or no request went with its question", refused.Load())
	}
}

// attemptWith returns an attempt whose client has sent a text.
func attemptWith(t *testing.T, text string) *attempt {
	t.Helper()
	fds, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { unix.Close(fds[0]); unix.Close(fds[1]) })
	if _, err := unix.Write(fds[0], []byte(text)); err != nil {
		t.Fatal(err)
	}
	return &attempt{c: &conn{s: &Server{Listeners: &ListenerSet{}}, picker: balancer.New("a").Picker(app), fd: fds[1]}, race: &race{}}
}

func TestHasRequest(t *testing.T) {
	for text, want := range map[string]bool{
		"": false, page: true, page[:len(page)-1]: false, "POST / HTTP/1.1\r\n\r\na body": true,
		"\x16\x03\x01\x00\x03abc": true, "\x16\x03\x01\x00\x04abc": false, "\x16\x03": false,
	} {
		if got := attemptWith(t, text).HasRequest(); got != want {
			t.Errorf("%q: %v", text, got)
		}
	}
}

// Once another target has won the connection, its descriptor number may belong to another client.
func TestLostAttemptReadsNothing(t *testing.T) {
	lost := attemptWith(t, page)
	lost.race.finish()
	if got := lost.FirstWords(make([]byte, maxEarlyData)); got != nil || lost.HasRequest() {
		t.Errorf("it has read %q", got)
	}
}

// A worker with a PROXY header is dialed by a goroutine. The end of that dial must let the next connection in.
func TestBurstToADialedWorkerIsNotRefused(t *testing.T) {
	b := newBench(t)
	entry := b.node("door", Options{})
	// No deadline refuses a connection on a slow machine, and no timer makes up for a wake-up that is missing.
	remote := b.node("far", Options{ingressPatience: time.Hour, minRetryDelay: time.Hour})
	w := b.listening("w1", func(c net.Conn) { _, _ = io.Copy(io.Discard, c) })
	w.header = 1
	remote.workers(w)
	entry.hears("far")
	for range 3 { // the later bursts find idle streams, and arrive all at once
		before := remote.srv.Stats().ForwardedIn
		clients := make([]*net.TCPConn, 100)
		for i := range clients {
			clients[i] = entry.connect()
		}
		remote.await("all are taken", func() bool { return remote.srv.Stats().ForwardedIn == before+uint64(len(clients)) })
		for _, c := range clients {
			c.Close()
		}
		remote.idle()
	}
	refused := remote.srv.Stats().Refused
	if refused > 0 {
		t.Errorf("%d connections were refused", refused)
	}
}
