package balancer

import (
	"slices"
	"testing"
	"time"
)

func TestHeldListsWorkersUntilTheirClaimsAreBack(t *testing.T) {
	r := newRig(t, Worker{ID: "w"})
	held := func(want ...string) {
		t.Helper()
		if got := r.b.Held(); !slices.Equal(got, want) {
			t.Errorf("got %v, want %v", got, want)
		}
	}
	held()
	c := r.must(PickInfo{}, "w")
	c.Taken()
	r.p.SetWorkers(nil)
	held("w")
	c.Ended(r.n)
	held("w")
	c.Done(DoneInfo{Now: r.n})
	held()
	r.settled()
}

func TestSilentPeerIsBelievedToComeForAWhile(t *testing.T) {
	r := newRig(t)
	r.b.SetLink("b", true)
	r.p.SetReport("b", Report{Coming: true}, start)
	r.b.SetLink("b", false)
	if !r.b.Coming("app", start.Add(silence-1)) || r.b.Coming("app", start.Add(silence)) || r.b.Coming("other", start) {
		t.Errorf("want the worker of this app expected for exactly %v", silence)
	}
}

func TestAppIdleFollowsItsOwnConnections(t *testing.T) {
	r, calls := newRig(t, Worker{ID: "w"}), 0
	r.b.Picker("other")
	idle := func(app string, after time.Duration) bool {
		return r.b.WatchAppIdle(app, r.n.Add(after), time.Minute, func() { calls++ })
	}
	for i, use := range []func(){
		func() { r.must(PickInfo{}, "w") },
		func() { r.must(PickInfo{LocalOnly: true}, "w") },
		func() { r.p.SetDirect("w", Direct{Taken: 1}, r.n) },
	} {
		r.n = r.n.Add(time.Hour)
		if use(); calls != i ||
			idle("app", time.Minute-1) ||
			!idle("app", time.Minute) ||
			!idle("other", 0) ||
			idle("unknown", 0) {
			t.Errorf("use %d: got %d calls, want %d, and the app busy for exactly a minute", i, calls, i)
		}
	}
}

func TestLostWaitersAreCounted(t *testing.T) {
	r, set := newRig(t, Worker{ID: "w"}), DefaultSettings()
	set.MaxConnections, set.Queue = 1, 1
	r.p.Configure(set)
	r.must(PickInfo{}, "w")
	w, err := r.wait(false)
	if err != nil {
		t.Fatal(err)
	}
	_, _ = r.wait(false)
	if r.b.MarkPeerSeen("b", start) {
		t.Error("reports may be left out although a connection waits")
	}
	r.timesOut(w)
	r.p.Leave(&w.Attempt)
	last := start.Add(set.QueueTimeout)
	if got, want := r.p.Waits(), (Waits{Refused: 1, TimedOut: 1, Lately: 2, Last: last}); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
	set.Queue = 0
	r.p.Configure(set)
	for _, c := range []struct {
		after  time.Duration
		recent uint64
	}{{time.Minute, 3}, {time.Minute, 4}, {time.Minute + 1, 1}} {
		r.n = r.n.Add(c.after)
		if _, _ = r.wait(false); r.p.Waits().Lately != c.recent {
			t.Errorf("got %+v, want %d lately", r.p.Waits(), c.recent)
		}
	}
	if got, want := r.b.Waits(), (Waits{Refused: 4, TimedOut: 1}); got != want {
		t.Errorf("got the totals %+v, want %+v", got, want)
	}
}

func TestPeerThatRefusesIsLeftAloneLongerEachTime(t *testing.T) {
	const median = 10 * time.Millisecond
	var p peerApp
	p.update(Report{Ready: 2, Long: 1}, start, 0)
	for i := range 10 {
		p.refused(start, median)
		back := start.Add(time.Duration(min(i+1, 8)) * median / 2)
		if before, after := p.free(3, back.Add(-1), median), p.free(3, back, median); before != 0 || after != 5 {
			t.Errorf("refusal %d: got %d and then %d free places, want 0 and 5", i, before, after)
		}
	}
	if p.update(Report{Ready: 2}, start, 0); p.free(3, start, median) != 6 {
		t.Error("a new report does not end the pause")
	}
}

func TestMedianFollowsReportsOfPeers(t *testing.T) {
	r := newRig(t)
	for _, c := range []struct {
		peer          string
		service, want time.Duration
	}{{"a", 10, 10}, {"b", 30, 10}, {"c", 20, 20}, {"a", 40, 30}, {"b", 0, 20}, {"c", 0, 40}, {"a", 0, 0}} {
		r.b.SetLink(c.peer, true)
		if r.p.SetReport(c.peer, Report{Ready: 1, Service: c.service}, start); r.p.peers.usual() != c.want {
			t.Errorf("%+v: got %v", c, r.p.peers.usual())
		}
	}
}

func TestWorkerIsOverloadedByItsLineAndPace(t *testing.T) {
	for _, c := range []struct {
		perSecond uint64
		waits     int
		want      bool
	}{{0, 63, false}, {0, 64, true}, {1000, 299, false}, {1000, 301, true}} {
		l := acceptQueue{length: c.waits}
		l.updateRate(5000, start)
		l.updateRate(5000+2*c.perSecond, start.Add(2*time.Second))
		l.updateRate(0, start.Add(3*time.Second)) // a counter reset must not affect the rate
		if got := l.isLong(); got != c.want {
			t.Errorf("%+v: got %v at a pace of %v", c, got, l.rate)
		}
	}
}

func TestForgottenPeerLeavesNothingBehind(t *testing.T) {
	r := newRig(t)
	r.peer("b")
	r.b.SetNode("b", Node{Zone: "east", Weight: 2})
	if got := r.p.peers.byName["b"].node; got != (Node{Zone: "east", Weight: 2}) {
		t.Errorf("got %+v, want the peer's zone and weight", got)
	}
	r.b.Forget("b")
	r.p.SetReport("b", Report{Ready: 1}, start)
	if got := r.p.peers.byName["b"]; got.node != (Node{}) || got.heard {
		t.Errorf("got %+v, want a peer that is not known", got)
	}
}
