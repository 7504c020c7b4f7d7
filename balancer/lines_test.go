package balancer

import (
	"errors"
	"net/netip"
	"testing"
	"time"

	"meshnode/balancer/confine"
)

func stickTo(name string) PickInfo {
	return PickInfo{Request: true, Belongs: func(t Target) bool { return t.ID == name }}
}

// newThreadRig has the workers a and b, which serve one request at a time.
func newThreadRig(t *testing.T, change func(*Settings)) *rig {
	r, set := newRig(t, Worker{ID: "a", Name: "a"}, Worker{ID: "b", Name: "b"}), DefaultSettings()
	set.Concurrency = 1
	change(&set)
	r.p.Configure(set)
	return r
}

func TestStickyRequestWaitsForItsWorkerAndHoldsUpNoOther(t *testing.T) {
	r := newThreadRig(t, func(*Settings) {})
	first, second := r.gets(r.newWaiter(stickTo("a")), "a"), r.newWaiter(stickTo("a"))
	r.waitsOn(second, ErrFull)
	r.gets(r.newWaiter(stickTo("b")), "b").Done(DoneInfo{Now: r.n})
	first.Done(DoneInfo{Now: r.n})
	if !signalled(second) {
		t.Error("the free worker has not woken its client")
	}
	r.gets(second, "a").Done(DoneInfo{Now: r.n})
	if len(r.p.queues.all) > 0 {
		t.Error("an empty queue is left")
	}
	r.settled()
}

func TestForwardedStickyRequestIsNeverReturned(t *testing.T) {
	r, info := newThreadRig(t, func(*Settings) {}), stickTo("a")
	info.LocalOnly, info.Ungated = true, true
	r.gets(r.newWaiter(info), "a")
	w := r.newWaiter(info)
	step := r.next(w)
	for ; step.ShouldWait(); step = r.next(w) {
		r.n = step.Until
	}
	if !step.IsFinal || r.n.Sub(w.ArrivedAt) != DefaultBurstTimeout {
		t.Errorf("%+v after %v", step, r.n.Sub(w.ArrivedAt))
	}
}

func TestRequestWaitsForItsSideOfACanary(t *testing.T) {
	r := newThreadRig(t, func(s *Settings) { s.Canary = Canary{Share: 50, Here: true, Nodes: " self "} })
	r.peer("stable")
	canary := PickInfo{Request: true, Side: CanarySide}
	r.must(canary, "a")
	r.must(canary, "b")
	r.waitsOn(r.newWaiter(canary), ErrFull)
	r.gets(r.newWaiter(PickInfo{Request: true, Side: StableSide}), "stable")
}

func TestStickyClientLeavesOnlyAWorkerThatFailsEverything(t *testing.T) {
	for clients, want := range map[int]string{1: "a", 2: "b"} {
		r, info := newThreadRig(t, func(*Settings) {}), stickTo("a")
		for i := range 6 {
			info.Client = netip.AddrFrom4([4]byte{192, 0, 2, byte(i % clients)})
			c := r.must(info, "a")
			c.RecordResponse(r.n, Failed)
			c.Done(DoneInfo{Now: r.n})
		}
		r.must(info, want)
	}
}

func TestLightUserTakesThePlaceOfAHeavyOneInAFullQueue(t *testing.T) {
	r, info := newThreadRig(t, func(s *Settings) { s.Queue = 2 }), PickInfo{Request: true}
	busy := r.must(info, "a")
	r.must(info, "b")
	oldest, older := r.newWaiter(info), r.newWaiter(info)
	r.waitsOn(oldest, ErrFull)
	r.waitsOn(older, ErrFull)
	r.n = r.n.Add(time.Millisecond)
	light := r.newWaiter(info)
	light.priority = 1
	r.waitsOn(light, ErrFull)
	if !signalled(oldest) || !errors.Is(r.next(oldest).Err, ErrQueueFull) {
		t.Error("the oldest heavy request was not refused")
	}
	busy.Done(DoneInfo{Now: r.n})
	r.waitsOn(older, ErrFull)
	r.gets(light, "a")
}

func BenchmarkTrivialRequest(b *testing.B) {
	p, now, line := New("self").Picker("app"), time.Now(), []byte("GET /")
	p.SetWorkers([]Worker{{ID: "app/0#1"}, {ID: "app/1#2"}})
	var subject confine.Request
	var w waiter
	b.ReportAllocs()
	for b.Loop() {
		now = now.Add(50 * time.Microsecond)
		w.Attempt = Attempt{ArrivedAt: now, Deadline: now.Add(ReadyTimeout)}
		subject.Reset(line, netip.IPv6Loopback())
		claim := p.Next(&w.Attempt, &w, PickInfo{Now: now, Request: true, Subject: &subject}).Claim
		claim.Taken()
		claim.RecordResponse(now, Succeeded)
		claim.Done(DoneInfo{Now: now})
	}
}
