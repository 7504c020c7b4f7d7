package relay

import (
	"errors"
	"io"
	"net"
	"syscall"
	"testing"
)

// pauseLoop blocks the engine's only loop until release is called.
func (r *rig) pauseLoop() (release func()) {
	r.t.Helper()
	held, free := make(chan bool), make(chan bool)
	if !r.e.Loops()[0].Run(func() { held <- true; <-free }) {
		r.t.Fatal("the loop is closed")
	}
	receive(r.t, "that the loop is held", held)
	return func() { close(free) }
}

// Data sent just before a reset still arrives, even while the other side is sending. A server that refuses a long request causes such a
// reset by closing with unread bytes.
func TestWordsBeforeAReset(t *testing.T) {
	eitherWay(t, func(r *rig, closer, other *net.TCPConn, over chan Cause) {
		say(r.t, other, "much")
		if _, err := io.ReadFull(closer, make([]byte, 1)); err != nil {
			r.t.Fatal(err)
		}
		release := r.pauseLoop()
		say(r.t, other, "more")
		say(r.t, closer, "too much")
		closer.Close()
		release()
		if b, err := io.ReadAll(other); string(b) != "too much" || !errors.Is(err, syscall.ECONNRESET) {
			r.t.Errorf("got %q, %v; want all that was said, and a reset", b, err)
		}
		r.ends(over, Broken)
	})
}

// Data sent just before a reset also arrives over a peer stream. The test plays the other node.
func TestWordsBeforeAResetOverALine(t *testing.T) {
	r := newRig(t, 1)
	wire, fd := tcp(t)
	o := &streamOwner{t: t, free: make(chan bool, 1), gone: make(chan bool, 1), ended: make(chan Cause, 1)}
	var err error
	if o.stream, err = r.e.NewPeerStream(Side{FD: fd}, "", o, nil); err != nil {
		t.Fatal(err)
	}
	server, fd := tcp(t)
	if err := o.stream.Carry(Endpoint{FD: fd, OnClose: func(c Cause) { o.ended <- c }}, nil); err != nil {
		t.Fatal(err)
	}
	say(t, wire, "\x01\x00\x00\x04much")
	if _, err := io.ReadFull(server, make([]byte, 1)); err != nil {
		t.Fatal(err)
	}
	release := r.pauseLoop()
	say(t, wire, "\x01\x00\x00\x04more")
	say(t, server, "too much")
	server.Close()
	release()
	const want = "\x01\x00\x00\x08too much\x03\x00\x00\x00"
	b := make([]byte, len(want))
	if n, err := io.ReadFull(wire, b); string(b[:n]) != want {
		t.Errorf("got %q, %v; want %q", b[:n], err, want)
	}
	say(t, wire, "\x03\x00\x00\x00")
	if c := receive(t, "the end", o.ended); c != Broken {
		t.Errorf("it ended with cause %d", c)
	}
	receive(t, "that the line is free", o.free)
}

// A client that reads only after sending everything still gets the response of a server that replied early and closed. The relay ends when
// the client closes.
func TestAnswerToWhoStillSends(t *testing.T) {
	r := newRig(t, 1)
	for name, connect := range map[string]func() (client, server *net.TCPConn, expectEnd func()){
		"pair": func() (client, server *net.TCPConn, expectEnd func()) {
			a, afd := tcp(t)
			b, bfd := tcp(t)
			ended := r.carry(Side{FD: afd}, Side{FD: bfd})
			return a, b, func() { r.ends(ended, Broken) }
		},
		"line": func() (client, server *net.TCPConn, expectEnd func()) {
			k := r.newStreamPair(false)
			client, server = k.connect()
			return client, server, func() { k.expectEnd(Broken) }
		},
	} {
		t.Run(name, func(t *testing.T) {
			client, server, expectEnd := connect()
			sent := make(chan error, 1)
			go func() {
				_, err := client.Write(make([]byte, 16<<20))
				sent <- err
			}()
			if _, err := io.ReadFull(server, make([]byte, 1)); err != nil {
				t.Fatal(err)
			}
			say(t, server, "too much")
			server.Close()
			if err := receive(t, "that all is sent", sent); err != nil {
				t.Errorf("the client cannot send: %v", err)
			}
			answer := make([]byte, 8)
			if _, err := io.ReadFull(client, answer); err != nil || string(answer) != "too much" {
				t.Errorf("got %q, %v", answer, err)
			}
			client.Close()
			expectEnd()
		})
	}
}
