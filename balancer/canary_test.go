package balancer

import (
	"math/rand/v2"
	"testing"
)

// A canary release gets its share of the connections under every policy, wherever it runs and at any cluster size. If its node is gone, the
// stable release gets them all.
func TestCanaryGetsItsShare(t *testing.T) {
	for _, policy := range []string{PolicyLeastLoad, PolicyRoundRobin, PolicyLeastConnections, PolicyRandom, PolicyHash} {
		for _, peers := range []int{1, 3, 12} {
			for _, here := range []bool{false, true} {
				r := newRig(t, Worker{ID: "w1"}, Worker{ID: "w2"})
				for i := range peers {
					r.b.SetLink(node(i), true)
					r.p.SetReport(node(i), Report{Ready: 2}, r.n)
				}
				s := with(policy)
				s.Canary = Canary{Share: 20, Here: here, Nodes: " " + node(0) + " "}
				if here {
					s.Canary.Nodes = " self "
				}
				r.p.Configure(s)
				random := rand.New(rand.NewPCG(1, 2))
				const n = 2000
				seen := r.spread(n, func(int) PickInfo { return PickInfo{Rand: random.Uint64()} })
				got := seen[node(0)]
				if here {
					got = seen["w1"] + seen["w2"]
				}
				if got < n*15/100 || got > n*25/100 {
					t.Errorf("%s, %d peers, here %v: %d of %d connections, want a fifth: %v", policy, peers, here, got, n, seen)
				}
				if local := r.spread(20, func(int) PickInfo { return PickInfo{Rand: random.Uint64(), LocalOnly: true} }); local["w1"]+local["w2"] != 20 {
					t.Errorf("%s: what comes from a peer goes on: %v", policy, local)
				}
				if r.p.Room(r.n) != 0 {
					t.Errorf("%s: workers accept by themselves, and know of no share", policy)
				}
				if !here && peers > 1 { // a sole peer is tried even when it is silent
					r.b.SetLink(node(0), false)
					if seen := r.spread(50, func(int) PickInfo { return PickInfo{Rand: random.Uint64()} }); seen[node(0)] != 0 {
						t.Errorf("%s: sent to a node that is gone: %v", policy, seen)
					}
				}
			}
		}
	}
}
