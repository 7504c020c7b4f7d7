package balancer

import (
	"errors"
	"testing"
	"time"
)

func limited(n int) Settings {
	s := DefaultSettings()
	s.MaxConnections, s.Queue, s.BurstTimeout = n, 2, 0
	return s
}

// waiter is a client that may wait.
type waiter struct {
	Attempt
	info          PickInfo
	called, comes bool
}

func (w *waiter) WakeFunc() func()     { return func() { w.called = true } }
func (w *waiter) IsWorkerComing() bool { return w.comes }

func signalled(w *waiter) bool {
	defer func() { w.called = false }()
	return w.called
}

func (r *rig) newWaiter(info PickInfo) *waiter {
	return &waiter{Attempt: Attempt{ArrivedAt: r.n, Deadline: r.n.Add(ReadyTimeout), Forwarded: info.LocalOnly}, info: info}
}

func (r *rig) next(w *waiter) Step {
	w.info.Now, w.called = r.n, false
	return r.p.Next(&w.Attempt, w, w.info)
}

// wait has a new client wait. again makes it one that has had its turn, and was refused by its target.
func (r *rig) wait(again bool) (*waiter, error) {
	r.t.Helper()
	w := r.newWaiter(PickInfo{})
	if again {
		w.ArrivedAt, w.Queued = start.Add(-time.Second), true
	}
	step := r.next(w)
	switch {
	case step.Err == nil:
		r.t.Fatalf("%s has room", step.Claim.Target.ID)
	case !step.ShouldWait():
		return nil, step.Err
	}
	return w, nil
}

func (r *rig) gets(w *waiter, want string) PickResult {
	r.t.Helper()
	step := r.next(w)
	if step.Err != nil || step.Claim.Target.ID != want {
		r.t.Fatalf("picked %q, %v; want %q", step.Claim.Target.ID, step.Err, want)
	}
	return step.Claim
}

func (r *rig) waitsOn(w *waiter, why error) {
	r.t.Helper()
	if step := r.next(w); !step.ShouldWait() || !errors.Is(step.Err, why) {
		r.t.Fatalf("got %+v, want a wait because of %v", step, why)
	}
}

// timesOut lets the deadline of a client pass.
func (r *rig) timesOut(w *waiter) {
	r.t.Helper()
	r.n = w.Deadline
	if step := r.next(w); step.ShouldWait() || !errors.Is(step.Err, ErrFull) {
		r.t.Fatalf("got %+v, want a refusal", step)
	}
}

func TestLimit(t *testing.T) {
	r := newRig(t, Worker{ID: "w1"}, Worker{ID: "w2"})
	r.p.Configure(limited(2))
	open := []PickResult{r.must(PickInfo{}, "w1"), r.must(PickInfo{}, "w2"), r.must(PickInfo{LocalOnly: true}, "w1"), r.must(PickInfo{}, "w2")}
	r.refused(PickInfo{}, ErrFull)
	r.refused(PickInfo{LocalOnly: true}, ErrFull)
	r.p.Configure(limited(3)) // it holds at once
	open = append(open, r.must(PickInfo{}, "w1"))
	r.p.Configure(limited(2))
	open[1].Done(DoneInfo{Now: r.n})
	r.must(PickInfo{}, "w2").Done(DoneInfo{Now: r.n})
	for _, x := range open {
		x.Done(DoneInfo{Now: r.n})
	}
	r.settled()
}

// A rush fills the queue; when that does not empty, it is kept short, and open again as soon as the first in it has not waited long.
func TestQueueThatStandsIsKeptShort(t *testing.T) {
	r := newRig(t, Worker{ID: "w"})
	s := limited(1)
	s.Queue, s.QueueTimeout = 1000, time.Second
	r.p.Configure(s)
	has := r.must(PickInfo{}, "w")
	var line []*waiter
	join := func() error {
		w, err := r.wait(false)
		if err == nil {
			line = append(line, w)
		}
		return err
	}
	for range 145 { // one each 20 ms, and nobody is served
		if err := join(); err != nil {
			t.Fatalf("after %v: %v", r.n.Sub(start), err)
		}
		r.n = r.n.Add(20 * time.Millisecond)
	}
	r.n = r.n.Add(200 * time.Millisecond)
	if err := join(); !errors.Is(err, ErrQueueFull) {
		t.Errorf("nobody was served for %v: %v", r.n.Sub(start), err)
	}
	again, err := r.wait(true)
	if err != nil {
		t.Fatalf("who had its turn may wait on: %v", err)
	}
	r.p.Leave(&again.Attempt)
	serve := func(n int) {
		for _, w := range line[:n] {
			has.Done(DoneInfo{Now: r.n})
			r.n = r.n.Add(20 * ms)
			has = r.gets(w, "w")
		}
		line = line[n:]
	}
	serve(100)
	if err := join(); !errors.Is(err, ErrQueueFull) {
		t.Errorf("%d wait, one of whom is served each 20 ms: %v", len(line), err)
	}
	serve(37)
	if err := join(); err != nil {
		t.Errorf("%d wait, one of whom is served each 20 ms: %v", len(line), err)
	}
}

// A worker that takes ten seconds for each has clients who wait while another is served, however long that lasts.
func TestQueueOfASlowWorker(t *testing.T) {
	r := newRig(t, Worker{ID: "w"})
	s := limited(1)
	s.Queue, s.QueueTimeout = 1000, time.Minute
	r.p.Configure(s)
	has := r.must(PickInfo{}, "w")
	var next *waiter
	for range 20 {
		w, err := r.wait(false)
		if err != nil {
			t.Fatalf("after %v: %v", r.n.Sub(start), err)
		}
		if next == nil {
			next = w
			continue
		}
		r.n = r.n.Add(10 * time.Second)
		has.Done(DoneInfo{Now: r.n})
		has = r.gets(next, "w")
		next = w
	}
}

// A connection whose worker has sent all it will makes room for the next, and still holds up the end of its worker.
func TestEndedMakesRoom(t *testing.T) {
	r := newRig(t, Worker{ID: "w"})
	r.p.Configure(limited(1))
	a := r.must(PickInfo{}, "w")
	a.Taken()
	r.refused(PickInfo{}, ErrFull)
	changed := r.p.Changed()
	r.n = r.n.Add(3 * time.Millisecond)
	a.Ended(r.n)
	select {
	case <-changed:
	default:
		t.Error("nobody who waits is told")
	}
	if s := r.p.Local(r.n).Service; s != 3*time.Millisecond {
		t.Errorf("the service time is %v, want 3ms: to the end of the answer", s)
	}
	b := r.must(PickInfo{}, "w")
	if n := r.p.Open("w"); n != 2 {
		t.Errorf("%d connections are open on the worker, want 2", n)
	}
	b.Ended(r.n)
	b.Ended(r.n) // nothing more happens
	r.p.SetWorkers(nil)
	b.Done(DoneInfo{Now: r.n})
	b.Ended(r.n)
	if n := r.p.Open("w"); n != 1 {
		t.Errorf("%d connections are open on the worker that has left, want 1", n)
	}
	a.Done(DoneInfo{Now: r.n.Add(time.Second)})
	a.Done(DoneInfo{Now: r.n.Add(time.Second)})
	if n := r.p.Open("w"); n != 0 {
		t.Errorf("%d connections are open on the worker, want none", n)
	}
	r.settled()

	r.b.SetLink("peer", true)
	r.p.SetReport("peer", Report{Ready: 1}, r.n)
	c := r.must(PickInfo{}, "peer")
	c.Taken()
	r.refused(PickInfo{}, ErrFull)
	c.Ended(r.n)
	d := r.must(PickInfo{}, "peer")
	c.Done(DoneInfo{Now: r.n})
	d.Done(DoneInfo{Now: r.n})
	r.settled()
}

// TestPeersLimit reckons a peer's room by its report and what was sent there since.
func TestPeersLimit(t *testing.T) {
	r := newRig(t)
	r.p.Configure(limited(4))
	r.b.SetLink("b", true)
	r.p.SetReport("b", Report{Ready: 2, Outstanding: 5, Long: 1}, r.n)
	a, b := r.must(PickInfo{}, "b"), r.must(PickInfo{}, "b")
	r.refused(PickInfo{}, ErrFull)
	a.Taken()
	a.Done(DoneInfo{Now: r.n})
	c := r.must(PickInfo{}, "b")
	r.refused(PickInfo{}, ErrFull)
	c.Done(DoneInfo{Now: r.n, Refused: true}) // others were faster; its report does not say it yet
	r.refused(PickInfo{}, ErrFull)
	r.n = r.n.Add(serviceSeed / refusedSteps) // by then one of its connections has probably ended
	r.must(PickInfo{}, "b").Done(DoneInfo{Now: r.n, Refused: true})
	r.n = r.n.Add(serviceSeed / refusedSteps)
	r.refused(PickInfo{}, ErrFull)
	r.p.SetReport("b", Report{Ready: 2, Outstanding: 7}, r.n)
	c = r.must(PickInfo{}, "b")
	r.refused(PickInfo{}, ErrFull)
	b.Done(DoneInfo{Now: r.n})
	c.Done(DoneInfo{Now: r.n})
	r.settled()
}

func TestQueue(t *testing.T) {
	r := newRig(t, Worker{ID: "w1"})
	r.p.Configure(limited(1))
	x := r.must(PickInfo{}, "w1")
	wait := func(front bool) *waiter {
		t.Helper()
		w, err := r.wait(front)
		if err != nil {
			t.Fatal(err)
		}
		return w
	}
	first, second := wait(false), wait(false)
	if _, err := r.wait(false); !errors.Is(err, ErrQueueFull) {
		t.Errorf("a third in a queue of two: %v", err)
	}
	if got := r.p.Local(r.n); got.Outstanding != 1 {
		t.Errorf("%+v", got)
	}
	x.Done(DoneInfo{Now: r.n})
	if !signalled(first) || signalled(second) {
		t.Error("the first is to be woken, and it alone")
	}
	if got := r.p.Local(r.n); got.Outstanding != 1 {
		t.Errorf("%+v, want what is free to be theirs who wait", got)
	}
	r.refused(PickInfo{}, ErrFull) // nobody overtakes
	r.waitsOn(second, ErrFull)
	x = r.gets(first, "w1")
	if !signalled(second) {
		t.Error("the next one is to look")
	}
	again := wait(true) // the first was refused by what it was given to
	x.Done(DoneInfo{Now: r.n})
	r.waitsOn(second, ErrFull)
	r.gets(again, "w1").Done(DoneInfo{Now: r.n})
	x = r.must(PickInfo{LocalOnly: true}, "w1")
	r.timesOut(second)
	r.p.Leave(&second.Attempt)
	x.Done(DoneInfo{Now: r.n})
	if got, want := r.b.Waits(), (Waits{Refused: 1, TimedOut: 1}); got != want {
		t.Errorf("%+v, want %+v", got, want)
	}
	if got := r.p.Waits(); got.Refused != 1 || got.TimedOut != 1 || got.Lately != 2 {
		t.Errorf("%+v, want one of each, lately", got)
	}
	r.must(PickInfo{}, "w1").Done(DoneInfo{Now: r.n})
	r.settled()
}

func TestAReportEndsTheWait(t *testing.T) {
	r := newRig(t)
	r.p.Configure(limited(1))
	r.b.SetLink("b", true)
	r.p.SetReport("b", Report{Ready: 1, Outstanding: 1}, r.n)
	w, err := r.wait(false)
	if err != nil {
		t.Fatal(err)
	}
	signalled(w)
	r.p.SetReport("b", Report{Ready: 1, Outstanding: 1}, r.n)
	if signalled(w) {
		t.Error("the peer is still full")
	}
	r.p.SetReport("b", Report{Ready: 1}, r.n)
	if !signalled(w) {
		t.Error("the peer has room")
	}
	r.gets(w, "b").Done(DoneInfo{Now: r.n})
	r.settled()
}

// TestWaitForFaster leaves a slow peer alone as long as the turn at a fast worker comes sooner.
func TestWaitForFaster(t *testing.T) {
	r := newRig(t, Worker{ID: "w1"})
	s := limited(1)
	s.Queue = 100
	r.p.Configure(s)
	r.p.ledger.service.timed(r.n, 10*ms)
	for _, name := range []string{"b", "slow"} {
		r.b.SetLink(name, true)
	}
	r.p.SetReport("b", Report{Ready: 1, Outstanding: 1, Service: 10 * ms}, r.n)
	r.p.SetReport("slow", Report{Ready: 1, Service: 100 * ms}, r.n)
	x := r.must(PickInfo{}, "w1")
	var line []*waiter
	var slow PickResult
	for len(line) < 50 {
		y, err := r.pick(PickInfo{})
		if err == nil {
			if slow = y; y.Target.ID != "slow" {
				t.Fatalf("picked %v", y.Target)
			}
			break
		}
		w, err := r.wait(false)
		if err != nil {
			t.Fatal(err)
		}
		line = append(line, w)
	}
	if n := len(line); n < 15 || n > 19 { // two fast workers end one each 5 ms; 90 ms are gained
		t.Errorf("the slow one had its first connection with %d waiting", n)
	}
	slow.Done(DoneInfo{Now: r.n})
	r.waitsOn(line[0], ErrFull)
	r.n = r.n.Add(95 * time.Millisecond) // nothing ended all that time
	r.p.SetReport("slow", Report{Ready: 1, Service: 100 * ms}, r.n)
	r.p.SetReport("b", Report{Ready: 1, Outstanding: 1, Service: 10 * ms}, r.n)
	r.gets(line[0], "slow")
	x.Done(DoneInfo{Now: r.n})
	r.gets(line[1], "w1")
}

func TestRecentLossesEndAfterAQuietMinute(t *testing.T) {
	var w Waits
	for _, tt := range [][2]int{{0, 1}, {50, 2}, {110, 3}, {171, 1}} {
		if w.lost(start.Add(time.Duration(tt[0]) * time.Second)); w.Lately != uint64(tt[1]) {
			t.Errorf("at second %d: got %d, want %d", tt[0], w.Lately, tt[1])
		}
	}
}
