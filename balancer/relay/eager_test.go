package relay

import (
	"errors"
	"io"
	"net"
	"testing"

	"golang.org/x/sys/unix"
)

// A connection's first bytes are sent together with the forward request. They arrive before any later bytes even if the response is slow,
// and a refusal discards them.
func TestFirstBytesGoWithTheQuestion(t *testing.T) {
	plainAndLayered(t, func(t *testing.T, layered bool) {
		k := newRig(t, 1).newStreamPair(layered)
		request := func(first string) {
			t.Helper()
			if err := k.entry.stream.SendRequest([]byte("question"), []byte(first)); err != nil {
				t.Fatal(err)
			}
			receive(t, "the question", k.remote.messages)
		}
		refuse := func() {
			t.Helper()
			if err := k.remote.stream.SendMessage([]byte("no")); err != nil {
				t.Fatal(err)
			}
			receive(t, "the refusal", k.entry.messages)
			if err := k.entry.stream.Withdraw(); err != nil { // the stream is paused until its owner decides
				t.Fatal(err)
			}
			receive(t, "that it is given up", k.remote.abandoned)
		}
		for range 3 {
			request("of nobody")
			refuse()
			request("given up")
			if err := k.entry.stream.Withdraw(); err != nil {
				t.Fatal(err)
			}
			receive(t, "that it is given up", k.remote.abandoned)
			refuse()
			request("first, ")
			served := k.accept()
			client := k.attachClient()
			say(t, client, "second")
			_ = client.CloseWrite()
			if b, err := io.ReadAll(served); err != nil || string(b) != "first, second" {
				t.Errorf("got %q, %v", b, err)
			}
			served.Close()
			k.expectEnd(Ended)
		}
	})
}

// acceptor is a stream owner that accepts every connection at once.
type acceptor struct {
	*streamOwner
	connect func() int // returns the socket to the worker
}

// abortDuringBulk accepts a connection that the other node then resets in the middle of a bulk response.
func (a *acceptor) abortDuringBulk(t *testing.T, l *Loop, remoteFD int) {
	t.Helper()
	deliver := func(b []byte) {
		t.Helper()
		if _, err := unix.Write(remoteFD, b); err != nil {
			t.Fatal(err)
		}
		a.stream.event(1, a.stream.mark, unix.EPOLLIN)
		l.serve(a.stream)
	}
	deliver(appendFrame(nil, frameMessage, []byte("?")))
	expectPacket(t, remoteFD, "\x04\x00\x00\x03yes")
	a.stream.out.bulk = true
	deliver(appendFrame(nil, frameReset, nil))
	expectPacket(t, remoteFD, "\x03\x00\x00\x00")
	if c := receive(t, "the end", a.ended); c != Broken {
		t.Errorf("it ended with cause %d", c)
	}
}

func (a *acceptor) OnMessage([]byte) bool {
	if err := a.stream.Carry(Endpoint{FD: a.connect(), OnClose: func(c Cause) { a.ended <- c }}, []byte("yes")); err != nil {
		a.t.Error(err)
	}
	return false
}

// If the first bytes came with the request, the acceptance is sent together with the worker's first output, or alone after a delay.
func TestAnswerGoesWithTheFirstBytes(t *testing.T) {
	l, err := newLoop(&Engine{}) // not started: the test drives the loop
	if err != nil {
		t.Fatal(err)
	}
	defer l.end()
	l.e.loops = []*Loop{l}
	fds, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_SEQPACKET|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer unix.Close(fds[0])
	var served *net.TCPConn
	a := &acceptor{streamOwner: &streamOwner{t: t, gone: make(chan bool, 1), free: make(chan bool, 4), ended: make(chan Cause, 1)},
		connect: func() (fd int) {
			served, fd = tcp(t)
			return fd
		}}
	if a.stream, err = l.e.NewPeerStream(Side{FD: fds[1]}, "peer", a, nil); err != nil {
		t.Fatal(err)
	}
	l.arrivals()
	l.tardy.enabled = true
	const yes, end, hello = "\x04\x00\x00\x03yes", "\x02\x00\x00\x00", "\x01\x00\x00\x05hello"
	for i, late := range []bool{false, true, false} {
		if i == 2 { // the previous connection was reset during a bulk transfer
			a.abortDuringBulk(t, l, fds[0])
		}
		if _, err := unix.Write(fds[0], appendFrame(appendFrame(nil, frameMessage, []byte("?")), frameData, []byte("first"))); err != nil {
			t.Fatal(err)
		}
		a.stream.event(1, a.stream.mark, unix.EPOLLIN)
		l.serve(a.stream)
		if _, err := io.ReadFull(served, make([]byte, len("first"))); err != nil {
			t.Fatal(err)
		}
		l.tardy.flushDue(l.now+maxFrameDelay-1, true)
		want := yes + hello
		if late {
			l.tardy.flushDue(l.now+maxFrameDelay, true)
			expectPacket(t, fds[0], yes)
			want = hello
		}
		say(t, served, "hello")
		a.stream.event(0, a.stream.conn.gen, unix.EPOLLIN)
		l.serve(a.stream)
		expectPacket(t, fds[0], want)
		served.Close()
		a.stream.event(0, a.stream.conn.gen, unix.EPOLLIN|unix.EPOLLRDHUP)
		l.serve(a.stream)
		expectPacket(t, fds[0], end)
		if _, err := unix.Write(fds[0], []byte(end)); err != nil {
			t.Fatal(err)
		}
		a.stream.event(1, a.stream.mark, unix.EPOLLIN)
		l.serve(a.stream)
		if c := receive(t, "the end", a.ended); c != Ended {
			t.Errorf("it ended with cause %d", c)
		}
	}
}

func expectPacket(t *testing.T, fd int, want string) {
	t.Helper()
	b := make([]byte, 100)
	for {
		p := []unix.PollFd{{Fd: int32(fd), Events: unix.POLLIN}}
		if _, err := unix.Poll(p, int(limit.Milliseconds())); !errors.Is(err, unix.EINTR) {
			break
		}
	}
	if n, err := unix.Read(fd, b); string(b[:max(n, 0)]) != want {
		t.Fatalf("%q came (%v), want %q", b[:max(n, 0)], err, want)
	}
}
