package balancer

import (
	"testing"
	"time"
)

// complete lets the local worker complete n connections, so many at once, that each take the given time.
func (r *rig) complete(n, atOnce int, took time.Duration) {
	for range n / atOnce {
		var open []PickResult
		for range atOnce {
			open = append(open, r.must(PickInfo{LocalOnly: true}, "w"))
		}
		r.n = r.n.Add(took)
		for _, claim := range open {
			claim.Done(DoneInfo{Now: r.n})
		}
	}
}

func TestDistantPeerGetsConnectionsOnlyIfTheyWaitHere(t *testing.T) {
	for _, c := range []struct {
		name           string
		distance, took time.Duration // what eight at once take
		want           string
	}{
		{"the worker only waits", 100 * ms, 50 * ms, "w"},
		{"it serves one after the other", 100 * ms, 400 * ms, "peer"},
		{"the wait is shorter than the way", 1000 * ms, 400 * ms, "w"},
		{"the peer is near", 2 * ms, 50 * ms, "peer"},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := newRig(t, Worker{ID: "w"})
			r.peer("peer")
			r.b.SetDistance("peer", c.distance)
			r.complete(20, 1, 50*ms)
			r.complete(16, 8, c.took)
			for range 8 {
				r.must(PickInfo{LocalOnly: true}, "w")
			}
			r.must(PickInfo{}, c.want)
		})
	}
}

func TestServerWithoutWorkersPrefersTheNearestPeers(t *testing.T) {
	r := newRig(t)
	for name, distance := range map[string]time.Duration{"a": 30 * ms, "b": 32 * ms, "c": 140 * ms} {
		r.b.SetLink(name, true)
		r.b.SetDistance(name, distance)
		r.p.SetReport(name, Report{Ready: 1, Service: 50 * ms}, r.n)
	}
	first := r.must(PickInfo{}, "a")
	r.n = r.n.Add(80 * ms)
	first.Done(DoneInfo{Now: r.n})
	got := make(map[string]int)
	for range 40 {
		claim, _ := r.pick(PickInfo{})
		got[claim.Target.ID]++
	}
	if got["c"] > 0 || got["a"] < 18 || got["b"] < 18 {
		t.Errorf("got %v", got)
	}
	r.must(PickInfo{Tried: []string{"a", "b"}}, "c")
}

func TestTimeLimitsFollowTheDistance(t *testing.T) {
	r := newRig(t)
	r.peer("b")
	r.b.SetDistance("b", 40*ms)
	claim := r.must(PickInfo{}, "b")
	if got := claim.TravelTime(); got != 120*ms {
		t.Errorf("got %v for a round trip of 40 ms", got)
	}
	claim.Done(DoneInfo{Now: r.n, Failed: true})
	if got := r.b.TravelTime("b"); got != 3*MaxDistance {
		t.Errorf("got %v after a missed limit, although the path may have grown", got)
	}
}
