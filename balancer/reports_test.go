package balancer

import (
	"testing"
	"time"
)

func TestOnlyRepeatsOfAnIdlePeerAreLeftOut(t *testing.T) {
	r := newRig(t)
	r.b.SetLink("b", true)
	var last LastReport
	reaches := func(report Report) bool {
		r.n = r.n.Add(50 * time.Millisecond)
		r.b.Heard("b", r.n)
		last.Set(r.p, "b", report, r.n)
		return r.p.peers.byName["b"].receivedAt.Equal(r.n)
	}
	for _, report := range []Report{{Coming: true}, {Ready: 1, Outstanding: 5}, {Ready: 1}} {
		if first, again := reaches(report), reaches(report); !first || !again {
			t.Fatalf("%+v is left out", report)
		}
	}
	for i := 0; reaches(Report{Ready: 1}); i++ {
		if i == 200 {
			t.Fatal("an idle peer never settles")
		}
	}
	peer := r.p.peers.byName["b"]
	if load, age := peer.estimate(r.n, serviceSeed), r.b.links.ageOf(peer, r.n); load > settledBelow || age != 0 {
		t.Errorf("the idle peer has the load %v, and its record the age %v", load, age)
	}
	reaches(Report{})
	r.refused(PickInfo{}, ErrNoTarget)
}

func TestDirectConnectionsAreCountedAgainAfterAPause(t *testing.T) {
	r := newRig(t, Worker{ID: "w"})
	for i, open := range []int{2, 0, 3, 1} {
		r.p.SetDirect("w", Direct{Open: open, Taken: uint64(10 * (i + 1))}, r.n)
		if got := r.b.Direct(); got != open {
			t.Errorf("%d counted of %d", got, open)
		}
	}
	if r.b.Drop("app"); r.b.Direct() != 0 {
		t.Error("a dropped app still counts")
	}
}
