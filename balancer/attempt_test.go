package balancer

import (
	"slices"
	"testing"
	"time"
)

func TestHowLongAClientWaits(t *testing.T) {
	request, forwarded := PickInfo{Request: true}, PickInfo{LocalOnly: true}
	noWorker := func(*rig) {}
	fullWindow := func(r *rig) { r.p.SetWorkers([]Worker{{ID: "w", Window: 1}}); r.must(PickInfo{}, "w") }
	atLimit := func(r *rig) {
		set := limited(1)
		set.QueueTimeout = 2 * time.Second
		r.p.Configure(set)
		fullWindow(r)
	}
	busyLoop := func(r *rig) { r.addLoop("w", 20*ms); r.must(request, "w") }
	for name, c := range map[string]struct {
		prepare      func(*rig)
		info         PickInfo
		workerComing bool
		want         time.Duration
	}{
		"no worker":                    {noWorker, PickInfo{}, false, ReadyTimeout},
		"a worker comes":               {noWorker, PickInfo{}, true, StartupTimeout},
		"a worker takes nothing":       {fullWindow, PickInfo{}, true, ReadyTimeout},
		"explicit limit":               {atLimit, request, true, 2 * time.Second},
		"busy loop":                    {busyLoop, request, false, DefaultBurstTimeout},
		"forwarded, no worker":         {noWorker, forwarded, true, 0},
		"forwarded, explicit limit":    {atLimit, forwarded, false, 0},
		"forwarded, it takes nothing":  {fullWindow, forwarded, false, ReadyTimeout},
		"forwarded request, busy loop": {busyLoop, PickInfo{Request: true, LocalOnly: true}, false, MaxPeerWait / 5},
	} {
		r := newRig(t)
		c.prepare(r)
		w := r.newWaiter(c.info)
		w.comes = c.workerComing
		step := r.next(w)
		for ; step.ShouldWait(); step = r.next(w) {
			r.n = step.Until
		}
		if took := r.n.Sub(w.ArrivedAt); step.Err == nil || took != c.want || w.lane != nil {
			t.Errorf("%s: %v after %v, want a refusal after %v", name, step.Err, took, c.want)
		}
	}
}

func TestNewWorkerWakesAllThatWait(t *testing.T) {
	r := newRig(t)
	first, second := r.newWaiter(PickInfo{}), r.newWaiter(PickInfo{Request: true})
	r.waitsOn(first, ErrNoTarget)
	r.waitsOn(second, ErrNoTarget)
	if r.p.SetWorkers([]Worker{{ID: "w"}}); !signalled(first) || !signalled(second) {
		t.Error("both are to be woken")
	}
	r.gets(second, "w")
}

// A client that every target has refused is not woken by a change of load, or two such clients would wake each other forever.
func TestClientThatAllHaveRefusedRests(t *testing.T) {
	r := newRig(t, Worker{ID: "w"})
	w := r.newWaiter(PickInfo{})
	w.Tried = []string{"w"}
	r.waitsOn(w, ErrNoTarget)
	if r.must(PickInfo{}, "w").Done(DoneInfo{Now: r.n}); signalled(w) {
		t.Error("a change has woken it")
	}
	r.gets(w, "w")
}

// A target that refuses at once looks idle, and would use up the request's tries.
func TestRequestWaitsForABusyWorkerRatherThanAskOneThatRefused(t *testing.T) {
	r := newRig(t)
	r.addLoop("busy", 20*ms)
	inFlight := r.must(PickInfo{Request: true}, "busy")
	r.p.SetWorkers([]Worker{{ID: "busy"}, {ID: "deaf"}})
	w := r.newWaiter(PickInfo{Request: true})
	w.Tried = []string{"deaf"}
	r.waitsOn(w, ErrFull)
	r.waitsOn(w, ErrFull)
	inFlight.RecordReceipt(r.n, false)
	r.gets(w, "busy")
}

func TestPeersRequestDoesNotStarveBehindYoungerOnes(t *testing.T) {
	r := newRig(t)
	r.addLoop("w", 20*ms)
	inFlight := r.must(PickInfo{Request: true}, "w")
	local, older, younger := r.newWaiter(PickInfo{Request: true}), r.newWaiter(forwardedRequest), r.newWaiter(forwardedRequest)
	older.ArrivedAt, younger.ArrivedAt = r.n.Add(-ms), r.n.Add(ms)
	for _, w := range []*waiter{local, younger, older} {
		r.waitsOn(w, ErrFull)
	}
	inFlight.RecordReceipt(r.n, false)
	r.gets(older, "w").RecordReceipt(r.n, false)
	r.waitsOn(younger, ErrFull)
	r.gets(local, "w")
}

func TestLineThatMovesOutlastsOnlyTheDefaultTimeout(t *testing.T) {
	for burst, want := range map[time.Duration]int{DefaultBurstTimeout: 20, DefaultQueueTimeout: 9} {
		r, set := newRig(t, Worker{ID: "w"}), limited(1)
		set.Queue, set.BurstTimeout = 100, burst
		r.p.Configure(set)
		claim, served := r.must(PickInfo{}, "w"), 0
		var queue []*waiter
		for range 20 {
			queue = append(queue, r.newWaiter(PickInfo{}))
			r.waitsOn(queue[len(queue)-1], ErrFull)
		}
		for len(queue) > 0 {
			r.n = r.n.Add(510 * ms)
			if queue = slices.DeleteFunc(queue, func(w *waiter) bool { return !r.next(w).ShouldWait() }); len(queue) > 0 {
				claim.Done(DoneInfo{Now: r.n})
				claim, queue, served = r.gets(queue[0], "w"), queue[1:], served+1
			}
		}
		if served != want {
			t.Errorf("with a limit of %v: %d of 20 were served, want %d", burst, served, want)
		}
	}
}

func TestRetriedRequestDoesNotHoldUpTheLineBesideAnIdleWorker(t *testing.T) {
	r, set, request := newRig(t, Worker{ID: "idle"}, Worker{ID: "stuck"}), DefaultSettings(), PickInfo{Request: true}
	set.Concurrency = 1
	r.p.Configure(set)
	first := r.must(request, "idle")
	r.must(request, "stuck")
	first.Done(DoneInfo{Now: r.n, Refused: true})
	retry := r.newWaiter(request)
	retry.Tried = []string{"idle"}
	if s := r.next(retry); !s.ShouldWait() {
		t.Fatalf("got %+v, want a wait for the other worker", s)
	}
	r.n = r.n.Add(retryInterval)
	r.gets(retry, "idle")
}

func TestLongWaitInLineLeavesPatienceForARestart(t *testing.T) {
	r, request := newRig(t), PickInfo{Request: true}
	r.addLoop("w", 20*ms)
	r.must(request, "w")
	w := r.newWaiter(request)
	r.next(w)
	r.n = r.n.Add(2 * ReadyTimeout)
	r.p.SetWorkers(nil)
	if s := r.next(w); !s.ShouldWait() {
		t.Fatalf("got %+v, want a wait for a ready worker", s)
	}
}

// Their deadlines have passed while the worker started, and it takes only one of them at a time.
func TestClientsThatHaveWaitedForAWorkerAreNoOverload(t *testing.T) {
	r := newRig(t)
	w := r.newWaiter(PickInfo{Request: true})
	w.comes = true
	r.waitsOn(w, ErrNoTarget)
	r.n = r.n.Add(StartupTimeout / 2)
	r.waitsOn(w, ErrNoTarget)
	r.p.SetWorkers([]Worker{{ID: "w", Window: 1}})
	first := r.must(PickInfo{}, "w")
	r.waitsOn(w, ErrBusy)
	first.Taken()
	r.gets(w, "w")
}
