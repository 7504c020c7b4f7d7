package mesh_test

import (
	"context"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"meshnode/mesh"
	"meshnode/mesh/meshtest"
)

// dropTCPProbes lets memberlist's probes over TCP time out. Simulated streams lose nothing, but under heavy loss a real handshake rarely
// ends within the 100 ms that a probe has left. An exchange of state has more time than any probe, and passes.
func dropTCPProbes(o *mesh.Options) {
	dial := o.DialGossip
	o.DialGossip = func(ctx context.Context, addr string) (net.Conn, error) {
		if deadline, ok := ctx.Deadline(); ok && time.Until(deadline) < 3*time.Second {
			<-ctx.Done()
			return nil, ctx.Err()
		}
		return dial(ctx, addr)
	}
}

// countFalseDeaths counts how often within d a cluster of running nodes goes from no failed member to at least one.
func countFalseDeaths(peers []*peer, d time.Duration) (deaths int) {
	const step = 100 * time.Millisecond
	before := 0
	for range d / step {
		time.Sleep(step)
		failed := 0
		for _, p := range peers {
			failed += p.count(mesh.Failed)
		}
		if failed > 0 && before == 0 {
			deaths++
		}
		before = failed
	}
	return deaths
}

// Under heavy loss members are suspected all the time, and each stays alive only if its refutation reaches all nodes. A test cannot seed
// memberlist's choice of peers, so the limit is far from both the mean with our retransmitMult and the mean with memberlist's default.
func TestFalseDeathsAreRareUnderHeavyLoss(t *testing.T) {
	if testing.Short() {
		t.Skip("it takes seconds of CPU time")
	}
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, meshtest.Options{Delay: time.Millisecond, Seed: 1})
		peers := w.cluster(3, dropTCPProbes)
		w.net.Set(meshtest.Options{Delay: time.Millisecond, Loss: 0.25})
		deaths := countFalseDeaths(peers, 15*time.Minute)
		t.Logf("%d false deaths in 15 minutes", deaths)
		if deaths > 9 {
			t.Error("want at most 9")
		}
		w.waitUntilAllAlive(peers) // a member that stayed failed has counted only once
	})
}
