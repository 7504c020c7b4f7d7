package supervisor

import (
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"
)

// shows waits for what makes no news: a figure that changes.
func (b *bench) shows(what string, cond func() bool) {
	b.t.Helper()
	for until := time.Now().Add(limit); !cond(); <-time.After(time.Millisecond) {
		if time.Now().After(until) {
			b.t.Fatalf("%s: not within %s; status %+v; router %v", what, limit, b.sup.Status(), b.r.said())
		}
	}
}

// A stopped worker is out of the routing while another of its app talks, and back in at its next word; one that is alone stays.
func TestNodeWorkerThatSaysNothing(t *testing.T) {
	t.Parallel()
	b := newBench(t)
	script := `require('http').createServer().listen(3000);`
	two, alone := b.node(1, script), b.node(1, script)
	two.Health.Hang, alone.Health.Hang = time.Hour, time.Hour
	alone.App = "alone"
	b.sup.Start(0, two, StartFirst)
	b.sup.Start(1, two, StartFirst)
	b.sup.Start(0, alone, StartFirst)
	b.shows("all ready, and talk", func() bool {
		st := b.sup.Status()
		for _, s := range st {
			if s.State != StateReady || !s.Busy.Known {
				return false
			}
		}
		return len(st) == 3
	})
	st := b.sup.Status()
	single, x, y := st[0], st[1], st[2]
	for _, s := range []Status{single, x} {
		send(t, s.PID, syscall.SIGSTOP)
		defer func() { _ = syscall.Kill(s.PID, syscall.SIGCONT) }()
	}
	b.eventually("out of the routing", func() bool { return b.r.has("unroute " + x.Worker) })
	if b.r.has("unroute "+y.Worker) || b.r.has("unroute "+single.Worker) {
		t.Errorf("router: %v", b.r.said())
	}
	b.shows("busy", func() bool { s := b.sup.Status(); return s[1].Busy.Share > s[2].Busy.Share && s[1].Busy.Share > 0.2 })
	send(t, x.PID, syscall.SIGCONT)
	b.eventually("back", func() bool {
		said := b.r.said()
		out := slices.Index(said, "unroute "+x.Worker)
		return slices.Contains(said[out:], "route "+x.Worker)
	})
}

// When the only other worker pauses, clients must wait for that one, not for one that has long been silent.
func TestPauseDoesNotBringBackAHungWorker(t *testing.T) {
	t.Parallel()
	b := newBench(t)
	s := b.node(1, `require('http').createServer().listen(3000);
		process.on('SIGUSR2', () => { for (const end = Date.now() + 700; Date.now() < end;); console.log('free'); })`)
	s.Health.Hang = time.Hour
	b.sup.Start(0, s, StartFirst)
	b.sup.Start(1, s, StartFirst)
	b.shows("both ready, and talk", func() bool {
		st := b.sup.Status()
		return len(st) == 2 && st[0].Busy.Known && st[1].Busy.Known && st[0].State == StateReady && st[1].State == StateReady
	})
	output := b.follow()
	defer output.Close()
	hung, other := b.sup.Status()[0], b.sup.Status()[1]
	send(t, hung.PID, syscall.SIGSTOP)
	defer func() { _ = syscall.Kill(hung.PID, syscall.SIGCONT) }()
	b.shows("one is silent for long, and out of the routing", func() bool {
		var lead time.Duration
		for _, p := range b.sup.listServingWorkers() {
			if p.ID == hung.Worker {
				lead += p.Channel.Awaited()
			} else {
				lead -= p.Channel.Awaited()
			}
		}
		return lead > sharedStallSpread+100*time.Millisecond && b.r.has("unroute "+hung.Worker)
	})
	before := len(b.r.said())
	send(t, other.PID, syscall.SIGUSR2)
	line(t, output, "free")
	if slices.Contains(b.r.said()[before:], "route "+hung.Worker) {
		t.Errorf("router: %v", b.r.said())
	}
}

// One whose clients are tied to it keeps them while it says nothing for a moment.
func TestWorkerWithClientsOfItsOwn(t *testing.T) {
	t.Parallel()
	b := newBench(t)
	b.r.tie = 1500 * time.Millisecond
	s := b.node(1, `require('http').createServer().listen(3000); process.on('SIGUSR2', () => { for (const end = Date.now() + 700; Date.now() < end;); console.log('free'); })`)
	s.Health.Hang = time.Hour
	b.sup.Start(0, s, StartFirst)
	b.sup.Start(1, s, StartFirst)
	b.shows("both ready, and talk", func() bool {
		st := b.sup.Status()
		return len(st) == 2 && st[0].Busy.Known && st[1].Busy.Known && st[0].State == StateReady && st[1].State == StateReady
	})
	f := b.follow()
	defer f.Close()
	x := b.sup.Status()[0]
	send(t, x.PID, syscall.SIGUSR2)
	line(t, f, "free")
	if b.r.has("unroute " + x.Worker) {
		t.Error("it lost its clients for being busy")
	}
	send(t, x.PID, syscall.SIGSTOP)
	defer func() { _ = syscall.Kill(x.PID, syscall.SIGCONT) }()
	b.eventually("out of the routing", func() bool { return b.r.has("unroute " + x.Worker) })
}

// Ill and silent are reasons of their own: both must be gone before a worker is back.
func TestReasonsToStepOut(t *testing.T) {
	r := &router{poke: make(chan struct{}, 1), ws: make(map[string]Worker)}
	p := &workerProcess{Worker: Worker{ID: "w"}, routing: routingState{router: r}}
	p.addToRouting()
	p.setQuiet(true)
	p.setQuiet(true)
	if !p.setUnhealthy(true) || p.setUnhealthy(true) {
		t.Error("that it is ill is news once")
	}
	p.setQuiet(false)
	if got := strings.Join(r.said(), ","); got != "route w,unroute w" {
		t.Errorf("it is ill still: %s", got)
	}
	p.setUnhealthy(false)
	p.setQuiet(true)
	if !p.removeFromRouting() {
		t.Error("it belonged to the routing")
	}
	p.setQuiet(false)
	if got := strings.Join(r.said(), ","); got != "route w,unroute w,route w,unroute w" {
		t.Errorf("router: %s", got)
	}
}
