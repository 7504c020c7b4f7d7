package udp

import (
	"fmt"
	"net"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"golang.org/x/sys/unix"
)

// pass takes over all sessions of a node, three at a time, as the keeper does.
func (n *tnode) pass() (passed []Passed, calls int, err error) {
	err = n.srv.Pass(3, func(some []Passed) error {
		calls++
		for _, p := range some {
			fd, err := unix.FcntlInt(uintptr(p.FD), unix.F_DUPFD_CLOEXEC, 0)
			if err != nil {
				return err
			}
			p.FD = fd
			passed = append(passed, p)
		}
		return nil
	})
	return passed, calls, err
}

// Sessions go on in another process, with the worker that they had, and with the answers that were under way.
func TestSessionsGoOnInAnotherProcess(t *testing.T) {
	b := newBench(t)
	n := b.node("a", false)
	ws := n.start("one", "two")
	of := make(map[string][]*net.UDPConn)
	for range 8 {
		c := n.client()
		by, _, _ := strings.Cut(b.ask(c, "first"), ":")
		of[by] = append(of[by], c)
	}
	if len(of["one"]) != 4 || len(of["two"]) != 4 {
		t.Fatalf("answered by %v", of)
	}
	waits := of["one"][0]
	if _, err := fmt.Fprint(waits, "hold it"); err != nil {
		t.Fatal(err)
	}
	passed, calls, err := n.pass()
	if err != nil || calls != 3 || len(passed) != 8 {
		t.Fatalf("%d sessions in %d calls, %v", len(passed), calls, err)
	}
	other := passed[0]
	other.App, other.FD = "another", func() int { fd, _ := unix.Dup(passed[0].FD); return fd }() // which nobody serves
	n.srv.Close()
	close(ws[0].hold)
	n.srv = New(Options{Picker: n.bal.Picker, Logger: hclog.NewNullLogger(), Worker: n.worker, DialPeer: b.dial, Passed: append(passed, other)})
	if err := n.srv.Serve(app, key, n.file, false); err != nil {
		t.Fatal(err)
	}
	buf := make([]byte, maxPayload)
	_ = waits.SetReadDeadline(time.Now().Add(limit))
	if k, err := waits.Read(buf); err != nil || string(buf[:k]) != "one:hold it" {
		t.Errorf("%q %v", buf[:max(k, 0)], err)
	}
	for by, cs := range of {
		for _, c := range cs {
			if got := b.ask(c, "then"); got != by+":then" {
				t.Errorf("answered %q, want it of %s", got, by)
			}
		}
	}
	if st := n.srv.Stats(); st.Open != 8 {
		t.Errorf("%d sessions, want the 8: %+v", st.Open, st)
	}
}

// A datagram that was read as the sessions were passed on is with its worker before them: the successor finds it neither in the socket nor anywhere else.
func TestWhatWasReadIsServedBeforeSessionsArePassed(t *testing.T) {
	b := newBench(t)
	taken, goOn := make(chan struct{}), make(chan struct{})
	n := b.node("a", false, func(o *Options) {
		of := o.Worker
		o.Worker = func(worker, key string) (netip.AddrPort, bool) {
			close(taken)
			<-goOn
			return of(worker, key)
		}
	})
	w := n.start("one")[0]
	c := n.client()
	if _, err := fmt.Fprint(c, "hold it"); err != nil {
		t.Fatal(err)
	}
	<-taken
	n.srv.mu.Lock()
	k := n.srv.sockets[socketID{app, key}]
	n.srv.mu.Unlock()
	over := make(chan struct{})
	go func() {
		select {
		case <-k.closed: // it reads no more
		case <-over:
		}
		close(goOn)
	}()
	passed, _, err := n.pass()
	close(over)
	if err != nil || len(passed) != 1 {
		t.Fatalf("%d sessions were passed, want the one that had begun; %v", len(passed), err)
	}
	n.srv.Close()
	close(w.hold)
	n.srv = New(Options{Picker: n.bal.Picker, Logger: hclog.NewNullLogger(), Worker: n.worker, DialPeer: b.dial, Passed: passed})
	if err := n.srv.Serve(app, key, n.file, false); err != nil {
		t.Fatal(err)
	}
	buf := make([]byte, maxPayload)
	_ = c.SetReadDeadline(time.Now().Add(limit))
	if k, err := c.Read(buf); err != nil || string(buf[:k]) != "one:hold it" {
		t.Errorf("%q %v", buf[:max(k, 0)], err)
	}
}

func TestPassedSessionsRespectTheLimit(t *testing.T) {
	b := newBench(t)
	n := b.node("a", false)
	n.start("w")
	for range 3 {
		b.ask(n.client(), "hi")
	}
	passed, _, err := n.pass()
	if err != nil {
		t.Fatal(err)
	}
	n.srv.Close()
	n.srv = New(Options{Picker: n.bal.Picker, Logger: hclog.NewNullLogger(), Worker: n.worker, Passed: passed, Sessions: 2})
	if err := n.srv.Serve(app, key, n.file, false); err != nil {
		t.Fatal(err)
	}
	if got := n.srv.Stats(); got.Open != 2 || got.NoSession == 0 || n.bal.Picker(app).Open("w") != 2 {
		t.Errorf("got %+v, want two sessions claimed on the worker and one dropped", got)
	}
}
