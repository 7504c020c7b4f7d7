package tcp

import (
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

const maxEarlyData = 2 << 10 // bytes

const page = "GET / HTTP/1.1\r\nHost: a\r\n\r\n"

// Only a complete, repeatable HTTP request is sent early, together with the forward request. It stays in the client's socket until a peer
// has accepted the connection.
func TestFirstWords(t *testing.T) {
	for name, test := range map[string]struct{ sent, want string }{
		"a page":               {page, page},
		"a head":               {"HEAD / HTTP/1.0\r\n\r\n", "HEAD / HTTP/1.0\r\n\r\n"},
		"nothing yet":          {"", ""},
		"a part":               {page[:len(page)-2], ""},
		"more than a page":     {page + "GET", ""},
		"a form behind a page": {page + "POST / HTTP/1.1\r\n\r\n", ""},
		"a form":               {"POST / HTTP/1.1\r\nHost: a\r\n\r\n", ""},
		"another protocol":     {"*1\r\n$4\r\nPING\r\n\r\n", ""},
		"too much":             {"GET /" + strings.Repeat("a", maxEarlyData) + " HTTP/1.1\r\n\r\n", ""},
	} {
		t.Run(name, func(t *testing.T) {
			client := attemptWith(t, test.sent)
			if got := client.FirstWords(make([]byte, maxEarlyData)); string(got) != test.want {
				t.Errorf("%q goes, want %q", got, test.want)
			}
			b := make([]byte, 2*maxEarlyData)
			if n, _ := unix.Read(client.c.fd, b); string(b[:max(n, 0)]) != test.sent {
				t.Errorf("%q is left", b[:max(n, 0)])
			}
		})
	}
}

// The worker receives each HTTP request exactly once and complete, although a copy goes with every forward request: to a peer that refuses,
// to a peer whose worker is busy, and on new streams.
func TestRequestsGoWithTheQuestion(t *testing.T) {
	b := newBench(t)
	n := b.node("a", Options{})
	b.node("full", Options{})
	m := b.node("good", Options{})
	received := make(chan string, 1000)
	m.workers(b.listening("w1", func(c net.Conn) {
		got := make([]byte, len(page)+1)
		k, _ := io.ReadAtLeast(c, got, len(page))
		received <- string(got[:k])
		_, _ = c.Write([]byte("w1"))
	}))
	const clients = 200
	waiting := make([]*net.TCPConn, clients)
	for i := range waiting { // all clients send before any target exists
		waiting[i] = n.connect()
		if _, err := waiting[i].Write([]byte(page)); err != nil {
			t.Fatal(err)
		}
	}
	n.hears("full")
	n.hears("good")
	for i, c := range waiting {
		if got, err := io.ReadAll(c); err != nil || string(got) != "w1" {
			t.Fatalf("client %d: got %q, %v", i, got, err)
		}
		if got := <-received; got != page {
			t.Fatalf("asked for %q", got)
		}
		c.Close()
	}
	n.idle()
	if len(received) > 0 {
		t.Errorf("%d requests were made twice", len(received))
	}
	streak := &n.listener().options.clientFirst.count
	if streak.Load() == 0 {
		t.Error("no request went with a question")
	}
	// Once clients are expected to send first, the kernel defers the accept until data arrives. A silent client is still served.
	streak.Store(clientFirstThreshold)
	m.workers(b.listening("w2", func(c net.Conn) { _, _ = c.Write([]byte("welcome")) }))
	for range 3 {
		if got, err := io.ReadAll(n.connect()); err != nil || string(got) != "welcome" {
			t.Errorf("got %q, %v", got, err)
		}
	}
}

// listener returns the node's only listener.
func (n *tnode) listener() *listener {
	n.srv.Listeners.mu.Lock()
	defer n.srv.Listeners.mu.Unlock()
	for _, l := range n.srv.Listeners.listeners {
		return l
	}
	return nil
}

// Clients are expected to send first once many have done so. One silent client turns this off for a long time.
func TestHabit(t *testing.T) {
	var h clientFirstDetector
	at := time.Unix(1_800_000_000, 0)
	for range clientFirstThreshold - 1 {
		h.recordClient(true, at)
		h.recordClient(false, at) // ignored: accepts are not deferred yet
	}
	if h.isExpected() {
		t.Error("too early")
	}
	h.recordClient(true, at)
	h.recordClient(false, at.Add(time.Second)) // connected before accepts were deferred
	if !h.isExpected() {
		t.Error("they are not expected to speak")
	}
	h.recordClient(false, at.Add(3*time.Second))
	for range clientFirstThreshold {
		h.recordClient(true, at.Add(4*time.Second))
	}
	if h.isExpected() {
		t.Error("soon after a client that waited to be spoken to")
	}
}
