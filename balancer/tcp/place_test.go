package tcp

import (
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"golang.org/x/sys/unix"

	"meshnode/balancer"
	"meshnode/balancer/tcp/forward"
	"meshnode/balancer/tcp/handshake"
)

func TestWorkerMayBeComingHereOrOnAPeer(t *testing.T) {
	here := false
	c := &conn{s: &Server{o: Options{Balancer: balancer.New("a"), Coming: func(a string) bool { return here && a == app }}}, app: app}
	if c.IsWorkerComing() {
		t.Error("no worker is on its way")
	}
	if here = true; !c.IsWorkerComing() {
		t.Error("a worker is on its way here")
	}
	c.s.o.Coming = nil
	c.s.o.Balancer.SetLink("b", true)
	if c.s.o.Balancer.Picker(app).SetReport("b", balancer.Report{Coming: true}, time.Now()); !c.IsWorkerComing() {
		t.Error("a worker is on its way on a peer")
	}
}

func TestWhoMayGoToAPeer(t *testing.T) {
	yes := func(string) bool { return true }
	for name, c := range map[string]struct {
		change func(c *conn)
		want   bool
	}{
		"any client":             {func(c *conn) { c.s.o.Runs = yes }, true},
		"forwarded":              {func(c *conn) { c.scope = localOnly }, false},
		"home without a worker":  {func(c *conn) { c.scope = preferLocal }, true},
		"home, worker runs":      {func(c *conn) { c.scope, c.s.o.Runs = preferLocal, yes }, false},
		"home, worker comes":     {func(c *conn) { c.scope, c.s.o.Coming = preferLocal, yes }, false},
		"others have all relays": {func(c *conn) { c.s.relays <- struct{}{} }, false},
		"has the last relay":     {func(c *conn) { c.takeRoom() }, true},
	} {
		b := balancer.New("a")
		b.SetLink("b", true)
		b.Picker(app).SetReport("b", balancer.Report{Ready: 1}, time.Now())
		client := &conn{s: &Server{Workers: &WorkerRegistry{}, limits: limits{relays: make(chan struct{}, 1)}},
			app: app, picker: b.Picker(app)}
		c.change(client)
		r, err := client.picker.Pick(client.pickInfo())
		if (err == nil) != c.want {
			t.Errorf("%s: got %v, want a peer = %v", name, err, c.want)
		}
		if err == nil && !client.relay { // the last relay is taken between the pick and its use
			client.s.relays <- struct{}{}
			if client.giveNow(r) || b.Counts().Returned != 1 {
				t.Errorf("%s: the claim is not given back", name)
			}
		}
	}
}

func TestPeerIsNotBlamedForOurShortages(t *testing.T) {
	for _, err := range []error{forward.ErrRefused, forward.ErrCongested, unix.EMFILE, unix.ENFILE, unix.ENOBUFS, unix.ENOMEM,
		unix.EADDRNOTAVAIL, unix.ECONNREFUSED, io.EOF} {
		want := errors.Is(err, unix.ECONNREFUSED) || errors.Is(err, io.EOF)
		if got := isFault(fmt.Errorf("dial: %w", err)); got != want {
			t.Errorf("%v: got %v, want %v", err, got, want)
		}
	}
}

func TestAttemptTellsOfItsClientAndEarnsHedges(t *testing.T) {
	s := &Server{o: Options{Balancer: balancer.New("a")}}
	want := handshake.Preamble{App: app, Key: key, Client: addrOf("127.0.0.8:1"), Local: addrOf("127.0.0.9:2")}
	a := &attempt{c: &conn{s: s, app: app, key: key, origin: origin{client: want.Client, local: want.Local}}}
	if got := a.Preamble(); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
	for range hedgeShare - 1 {
		a.Heard()
	}
	if s.stats.mayHedge() {
		t.Error("answers earn a hedge too soon")
	}
	a.Heard()
	if !s.stats.mayHedge() || s.stats.mayHedge() {
		t.Error("want exactly one hedge")
	}
}

func TestForwardWithoutARelayIsRefused(t *testing.T) {
	b := newBench(t)
	n := b.node("a", Options{Relays: 1})
	n.workers(b.listening("w", echo))
	n.srv.relays <- struct{}{}
	for _, name := range []string{app, "unknown"} {
		peer := b.dialLine("a")
		got, err := exchange(peer, handshake.Preamble{App: name, Key: key, Client: addrOf("127.0.0.8:1")})
		if got != handshake.Refused || err != nil {
			t.Errorf("%s: got %v, %v, want a refusal", name, got, err)
		}
	}
	if got, want := n.srv.Stats(), (Stats{Accepted: 2, Closed: 2, Refused: 2, Stopped: 1}); got != want || n.srv.Crossing() != 1 {
		t.Errorf("got %+v and %d relays, want %+v and 1", got, n.srv.Crossing(), want)
	}
}

func TestRefusalNamesItsCause(t *testing.T) {
	for _, c := range []struct {
		attempts     []error
		reason, want error
	}{
		{[]error{forward.ErrCongested}, balancer.ErrNoTarget, forward.ErrCongested},
		{[]error{forward.ErrCongested}, balancer.ErrFull, balancer.ErrFull},
		{[]error{forward.ErrCongested, unix.ECONNREFUSED}, balancer.ErrNoTarget, balancer.ErrNoTarget},
		{[]error{unix.EADDRNOTAVAIL, forward.ErrCongested}, balancer.ErrNoTarget, errPorts},
	} {
		var logged strings.Builder
		client := &conn{s: &Server{log: hclog.NewNullLogger()}, app: app, fd: -1}
		for _, err := range c.attempts {
			client.wants(err)
		}
		// a new server, as the first may have hit its log rate limit
		client.s = &Server{log: hclog.New(&hclog.LoggerOptions{Output: &logged})}
		client.refuse(c.reason)
		if !strings.Contains(logged.String(), c.want.Error()) {
			t.Errorf("after %v: logged %q, want %q", c.attempts, &logged, c.want)
		}
	}
}
