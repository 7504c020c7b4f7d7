package proxy

import (
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

const wordsMost = 2 << 10 // room for the first words (bytes)

const page = "GET / HTTP/1.1\r\nHost: a\r\n\r\n"

// Only a whole request that may be made twice goes with the question, and it stays in the client's socket until a peer has taken the connection.
func TestFirstWords(t *testing.T) {
	for name, test := range map[string]struct{ says, goes string }{
		"a page":               {page, page},
		"a head":               {"HEAD / HTTP/1.0\r\n\r\n", "HEAD / HTTP/1.0\r\n\r\n"},
		"nothing yet":          {"", ""},
		"a part":               {page[:len(page)-2], ""},
		"more than a page":     {page + "GET", ""},
		"a form behind a page": {page + "POST / HTTP/1.1\r\n\r\n", ""},
		"a form":               {"POST / HTTP/1.1\r\nHost: a\r\n\r\n", ""},
		"another protocol":     {"*1\r\n$4\r\nPING\r\n\r\n", ""},
		"too much":             {"GET /" + strings.Repeat("a", wordsMost) + " HTTP/1.1\r\n\r\n", ""},
	} {
		t.Run(name, func(t *testing.T) {
			client := attemptWith(t, test.says)
			if got := client.FirstWords(make([]byte, wordsMost)); string(got) != test.goes {
				t.Errorf("%q goes, want %q", got, test.goes)
			}
			b := make([]byte, 2*wordsMost)
			if n, _ := unix.Read(client.c.fd, b); string(b[:max(n, 0)]) != test.says {
				t.Errorf("%q is left", b[:max(n, 0)])
			}
		})
	}
}

// Whoever serves a client has its request once and whole, though it goes with each question: to a peer that refuses, to one whose worker is busy, and on new streams.
func TestRequestsGoWithTheQuestion(t *testing.T) {
	b := newBench(t)
	yes := func(string) bool { return true }
	n := b.node("a", Options{Reuses: func(string) bool { return true }, Eager: yes})
	b.node("full", Options{})
	m := b.node("good", Options{})
	asked := make(chan string, 1000)
	m.workers(b.listening("w1", func(c net.Conn) {
		got := make([]byte, len(page)+1)
		k, _ := io.ReadAtLeast(c, got, len(page))
		asked <- string(got[:k])
		_, _ = c.Write([]byte("w1"))
	}))
	const clients = 200
	waiting := make([]*net.TCPConn, clients)
	for i := range waiting { // they have spoken before anybody is there to take them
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
		if got := <-asked; got != page {
			t.Fatalf("asked for %q", got)
		}
		c.Close()
	}
	n.idle()
	if len(asked) > 0 {
		t.Errorf("%d requests were made twice", len(asked))
	}
	spoke := &n.listener().options.speaksFirst.row
	if spoke.Load() == 0 {
		t.Error("no request went with a question")
	}
	// Once clients are expected to speak first, the kernel waits for that. One that says nothing is served all the same.
	spoke.Store(habitual)
	m.workers(b.listening("w2", func(c net.Conn) { _, _ = c.Write([]byte("welcome")) }))
	for range 3 {
		if got, err := io.ReadAll(n.connect()); err != nil || string(got) != "welcome" {
			t.Errorf("got %q, %v", got, err)
		}
	}
}

// listener is the node's only one.
func (n *tnode) listener() *listener {
	n.srv.Listeners.mu.Lock()
	defer n.srv.Listeners.mu.Unlock()
	for _, l := range n.srv.Listeners.listeners {
		return l
	}
	return nil
}

// Clients are expected to speak first once many have, and for long not after one that did not.
func TestHabit(t *testing.T) {
	var h speaksFirst
	at := time.Unix(1_800_000_000, 0)
	for range habitual - 1 {
		h.note(true, at)
		h.note(false, at) // nobody has waited for it
	}
	if h.speaks() {
		t.Error("too early")
	}
	h.note(true, at)
	h.note(false, at.Add(time.Second)) // it came before the kernel was told
	if !h.speaks() {
		t.Error("they are not expected to speak")
	}
	h.note(false, at.Add(3*time.Second))
	for range habitual {
		h.note(true, at.Add(4*time.Second))
	}
	if h.speaks() {
		t.Error("soon after a client that waited to be spoken to")
	}
}
