package relay

import (
	"bytes"
	"errors"
	"io"
	"net"
	"os"
	"sync"
	"syscall"
	"testing"
	"time"
)

// streamOwner owns one end of a peer stream and passes its callbacks to channels.
type streamOwner struct {
	t         *testing.T
	stream    *PeerStream
	messages  chan string
	abandoned chan bool
	free      chan bool
	gone      chan bool
	ended     chan Cause
	pauses    bool // after each message, until the connection is relayed or dropped
}

func (o *streamOwner) OnMessage(msg []byte) bool {
	o.messages <- string(msg)
	return o.pauses
}
func (o *streamOwner) OnWithdrawn() { o.abandoned <- true }
func (o *streamOwner) OnIdle()      { o.free <- true }
func (o *streamOwner) OnClosed()    { o.gone <- true }

// receive waits for a value from the channel, and fails the test on a timeout.
func receive[T any](t *testing.T, what string, from chan T) (v T) {
	t.Helper()
	select {
	case v = <-from:
	case <-time.After(limit):
		t.Fatal("not told in time: " + what)
	}
	return v
}

// streamPair holds both ends of a peer stream: the entry node forwards connections, and the remote node serves them.
type streamPair struct {
	t             *testing.T
	entry, remote *streamOwner
}

func (r *rig) newStreamPair(layered bool) *streamPair {
	r.t.Helper()
	c, there := tcp(r.t)
	here := bare(r.t, c)
	p := &streamPair{t: r.t}
	for o, fd := range map[**streamOwner]int{&p.entry: here, &p.remote: there} {
		*o = &streamOwner{t: r.t, messages: make(chan string, 8), abandoned: make(chan bool, 8), free: make(chan bool, 8),
			gone: make(chan bool, 8), ended: make(chan Cause, 8)}
		s := Side{FD: fd}
		if layered {
			s.Layer = &veil{}
		}
		var err error
		if (*o).stream, err = r.e.NewPeerStream(s, "peer", *o, nil); err != nil {
			r.t.Fatal(err)
		}
	}
	p.entry.pauses = true
	return p
}

// negotiate sends a forward request, has the remote node accept it, and returns the server's end of the connection.
func (p *streamPair) negotiate() (server *net.TCPConn) {
	p.t.Helper()
	if err := p.entry.stream.SendMessage([]byte("question")); err != nil {
		p.t.Fatal(err)
	}
	if q := receive(p.t, "the question", p.remote.messages); q != "question" {
		p.t.Fatalf("heard %q", q)
	}
	return p.accept()
}

// accept has the remote node accept the pending request, and returns the server's end of the connection.
func (p *streamPair) accept() (server *net.TCPConn) {
	p.t.Helper()
	server, fd := tcp(p.t)
	if err := p.remote.stream.Carry(Endpoint{FD: fd, OnClose: func(c Cause) { p.remote.ended <- c }}, []byte("yes")); err != nil {
		p.t.Fatal(err)
	}
	if a := receive(p.t, "the answer", p.entry.messages); a != "yes" {
		p.t.Fatalf("heard %q", a)
	}
	return server
}

// connect relays a new connection over the stream and returns both of its ends.
func (p *streamPair) connect() (client, server *net.TCPConn) {
	p.t.Helper()
	server = p.negotiate()
	return p.attachClient(), server
}

// attachClient attaches a client to the connection that the remote node has accepted, and returns the client's end.
func (p *streamPair) attachClient() (client *net.TCPConn) {
	p.t.Helper()
	client, fd := tcp(p.t)
	if err := p.entry.stream.Carry(Endpoint{FD: fd, IsClient: true, OnClose: func(c Cause) { p.entry.ended <- c }}, nil); err != nil {
		p.t.Fatal(err)
	}
	return client
}

// expectEnd checks why the connection ended, and waits until both ends of the stream are free.
func (p *streamPair) expectEnd(want Cause) {
	p.t.Helper()
	for name, o := range map[string]*streamOwner{"asking": p.entry, "answering": p.remote} {
		if c := receive(p.t, "the end", o.ended); c != want {
			p.t.Errorf("on the %s side the connection ended with cause %d, want %d", name, c, want)
		}
		receive(p.t, "that the line is free", o.free)
	}
}

// plainAndLayered runs f without and with a layer that stands in for encryption.
func plainAndLayered(t *testing.T, f func(t *testing.T, layered bool)) {
	for name, layered := range map[string]bool{"plain": false, "layer": true} {
		t.Run(name, func(t *testing.T) { f(t, layered) })
	}
}

// One stream relays many connections in sequence. Either side may close first, and half-closes pass in both directions.
func TestLineCarriesOneAfterTheOther(t *testing.T) {
	plainAndLayered(t, func(t *testing.T, layered bool) {
		r := newRig(t, 1)
		p := r.newStreamPair(layered)
		for i := range 100 {
			if i == 50 { // on a busy loop, end frames wait for the next request
				r.keepBusy()
			}
			client, server := p.connect()
			first, second := client, server
			if i%2 == 1 {
				first, second = server, client
			}
			say(t, first, "first")
			_ = first.CloseWrite()
			if b, err := io.ReadAll(second); err != nil || string(b) != "first" {
				t.Fatalf("connection %d: got %q, %v", i, b, err)
			}
			say(t, second, "second")
			_ = second.CloseWrite()
			if b, err := io.ReadAll(first); err != nil || string(b) != "second" {
				t.Fatalf("connection %d: got %q, %v", i, b, err)
			}
			p.expectEnd(Ended)
		}
	})
}

// A reset on either side reaches the other side, and the stream stays usable.
func TestLinePassesResets(t *testing.T) {
	plainAndLayered(t, func(t *testing.T, layered bool) {
		p := newRig(t, 1).newStreamPair(layered)
		for i := range 10 {
			client, server := p.connect()
			first, second := client, server
			if i%2 == 1 {
				first, second = server, client
			}
			if i%4 > 1 { // reset after a half-close
				_ = first.CloseWrite()
				if _, err := io.ReadAll(second); err != nil {
					t.Fatal(err)
				}
			}
			_ = first.SetLinger(0)
			first.Close()
			if _, err := io.Copy(io.Discard, second); i%4 <= 1 && !errors.Is(err, syscall.ECONNRESET) {
				t.Errorf("connection %d: the other side saw %v", i, err)
			}
			if i%4 > 1 {
				waitForWriteError(t, second)
			}
			p.expectEnd(Broken)
		}
	})
}

func waitForWriteError(t *testing.T, c *net.TCPConn) {
	t.Helper()
	for {
		switch _, err := c.Write([]byte("x")); {
		case errors.Is(err, os.ErrDeadlineExceeded): // the deadline was set when c was created
			t.Fatal("the connection goes on")
		case err != nil:
			return
		}
	}
}

// Large transfers arrive intact in both directions at once.
func TestLineCarriesBulk(t *testing.T) {
	plainAndLayered(t, func(t *testing.T, layered bool) {
		p := newRig(t, 1).newStreamPair(layered)
		for range 3 {
			client, server := p.connect()
			up, down := noise(1, 3<<20+12345), noise(2, 2<<20+1)
			var wait sync.WaitGroup
			for _, d := range []struct {
				from, to *net.TCPConn
				data     []byte
			}{{client, server, up}, {server, client, down}} {
				wait.Go(func() {
					if _, err := d.from.Write(d.data); err != nil {
						t.Error(err)
					}
					_ = d.from.CloseWrite()
				})
				wait.Go(func() {
					got, err := io.ReadAll(d.to)
					if err != nil || !bytes.Equal(got, d.data) {
						t.Errorf("%d of %d bytes came, or others: %v", len(got), len(d.data), err)
					}
				})
			}
			wait.Wait()
			p.expectEnd(Ended)
		}
	})
}

// The entry node may drop a connection before or after the response, and the stream is free again afterwards.
func TestLineDrops(t *testing.T) {
	p := newRig(t, 1).newStreamPair(true)
	if err := errors.Join(p.entry.stream.SendMessage([]byte("question")), p.entry.stream.Withdraw()); err != nil {
		t.Fatal(err)
	}
	receive(t, "the question", p.remote.messages)
	receive(t, "that it is given up", p.remote.abandoned)
	_, fd := tcp(t)
	if err := p.remote.stream.Carry(Endpoint{FD: fd}, []byte("yes")); !errors.Is(err, ErrWithdrawn) {
		t.Errorf("taken all the same: %v", err)
	}
	syscall.Close(fd)
	if err := p.remote.stream.SendMessage([]byte("no")); err != nil {
		t.Fatal(err)
	}
	receive(t, "the refusal", p.entry.messages)
	if err := p.entry.stream.Withdraw(); err != nil { // no effect without a pending request
		t.Fatal(err)
	}
	server := p.negotiate()
	say(t, server, "welcome")
	if err := p.entry.stream.Withdraw(); err != nil {
		t.Fatal(err)
	}
	if _, err := io.Copy(io.Discard, server); !errors.Is(err, syscall.ECONNRESET) {
		t.Errorf("who serves it saw %v", err)
	}
	receive(t, "the end", p.remote.free)
	receive(t, "the end of what was dropped", p.entry.abandoned)
	client, server := p.connect()
	say(t, server, "after all")
	_ = server.CloseWrite()
	if b, err := io.ReadAll(client); err != nil || string(b) != "after all" {
		t.Errorf("got %q, %v", b, err)
	}
}

// Closing a stream resets the connection that it relays.
func TestLineEndsWithItsConnection(t *testing.T) {
	p := newRig(t, 1).newStreamPair(false)
	client, server := p.connect()
	p.entry.stream.Close()
	for _, c := range []*net.TCPConn{client, server} {
		if _, err := c.Read(make([]byte, 1)); !errors.Is(err, syscall.ECONNRESET) {
			t.Errorf("its end saw %v", err)
		}
	}
	for _, o := range []*streamOwner{p.entry, p.remote} {
		if c := receive(t, "the end", o.ended); c != Broken {
			t.Errorf("cause %d", c)
		}
		receive(t, "that the line is gone", o.gone)
	}
	if err := p.entry.stream.SendMessage(nil); !errors.Is(err, ErrClosed) {
		t.Errorf("it still speaks: %v", err)
	}
}

// An idle connection is reset after the idle timeout, which does not apply to the stream itself.
func TestLineOutlivesAnIdleConnection(t *testing.T) {
	r := newRig(t, 1)
	p := r.newStreamPair(false)
	client, _ := p.connect()
	r.e.SetIdle(50 * time.Millisecond)
	if _, err := client.Read(make([]byte, 1)); !errors.Is(err, syscall.ECONNRESET) {
		t.Errorf("its end saw %v", err)
	}
	for _, o := range []*streamOwner{p.entry, p.remote} {
		receive(t, "the end", o.ended)
		receive(t, "that the line is free", o.free)
	}
	r.e.SetIdle(0)
	client, server := p.connect()
	say(t, client, "hello")
	if _, err := io.ReadFull(server, make([]byte, 5)); err != nil {
		t.Error(err)
	}
}

// Bytes that are not a valid frame close the stream.
func TestLineOfAnotherKind(t *testing.T) {
	for _, junk := range []string{"GET / HTTP/1.1\r\n\r\n", "\x02\x00\x00\x01x", "\x04\xff\xff\xff"} {
		c, fd := tcp(t)
		o := &streamOwner{t: t, gone: make(chan bool, 1)}
		var err error
		if o.stream, err = newRig(t, 1).e.NewPeerStream(Side{FD: fd}, "", o, nil); err != nil {
			t.Fatal(err)
		}
		say(t, c, junk)
		receive(t, "the end", o.gone)
	}
}

// Data that the layer buffered before the stream was set up is delivered, even if nothing more arrives on the socket.
func TestLineHearsWhatItsLayerHas(t *testing.T) {
	_, fd := tcp(t)
	frame := []byte("????early")
	putHeader(frame, frameMessage, len(frame)-headerSize)
	sealed, err := (&veil{}).Seal(nil, frame)
	if err != nil {
		t.Fatal(err)
	}
	o := &streamOwner{t: t, messages: make(chan string, 1), gone: make(chan bool, 1)}
	if o.stream, err = newRig(t, 1).e.NewPeerStream(Side{FD: fd, Layer: &veil{came: sealed}}, "", o, nil); err != nil {
		t.Fatal(err)
	}
	if w := receive(t, "what was said early", o.messages); w != "early" {
		t.Errorf("heard %q", w)
	}
}
