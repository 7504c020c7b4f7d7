package balancer

import (
	"testing"
	"time"
)

func TestOnlyRepeatsOfAnIdlePeerAreLeftOut(t *testing.T) {
	r := newRig(t)
	r.b.SetLink("b", true)
	var last PeerReportCache
	isDelivered := func(report Report) bool {
		r.n = r.n.Add(50 * time.Millisecond)
		r.b.MarkPeerSeen("b", r.n)
		last.Set(r.p, "b", report, r.n)
		return r.p.peers.byName["b"].receivedAt.Equal(r.n)
	}
	for _, report := range []Report{{Coming: true}, {Ready: 1, Outstanding: 5}, {Ready: 1}} {
		if first, again := isDelivered(report), isDelivered(report); !first || !again {
			t.Fatalf("%+v is left out", report)
		}
	}
	for i := 0; isDelivered(Report{Ready: 1}); i++ {
		if i == 200 {
			t.Fatal("an idle peer never settles")
		}
	}
	peer := r.p.peers.byName["b"]
	if load, age := peer.estimate(r.n, serviceSeed), r.b.links.reportAge(peer, r.n); load > idleThreshold || age != 0 {
		t.Errorf("the idle peer has the load %v, and its record the age %v", load, age)
	}
	isDelivered(Report{})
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
