package dataplane

import (
	"fmt"
	"sync"
	"testing"

	"github.com/hashicorp/go-hclog"

	"meshnode/balancer"
	"meshnode/balancer/proxy"
	"meshnode/node/cluster"
	"meshnode/node/cluster/clustertest"
)

// When all workers of an app concurrently request a port that another app has stopped using, each of them gets it.
func TestPortGoesToAllWorkersOfAnotherApp(t *testing.T) {
	log := hclog.NewNullLogger()
	st, err := clustertest.Open(t.Context(), t.TempDir(), "h1-1")
	if err != nil {
		t.Fatal(err)
	}
	defer st.Close()
	bal := balancer.New("h1")
	b := base{Balancer: bal, Proxy: proxy.New(proxy.Options{Balancer: bal, Relay: testRelay(t), Logger: log}), cluster: &cluster.View{Node: "h1", Store: st}, log: log}
	defer b.Proxy.Close()
	r := newRoutes(b, newLearner(b), forgetful{})
	const host = "127.0.0.81" // on 127.0.0.1, another package's test may take the port between two apps
	for round := range 20 {
		previous, next := fmt.Sprint("app", round), fmt.Sprint("app", round+1)
		bound, err := b.Proxy.Listeners.Listen(previous, "key", "tcp", host+":0")
		if err != nil {
			t.Fatal(err)
		}
		r.ready[previous] = map[string]bool{previous + "/0#1": true} // ready, but not on this port
		var workers sync.WaitGroup
		for range 4 {
			workers.Go(func() {
				key := listenKey{next, bound.String() + ":4"}
				if got, err := r.openForWorker(key, host, int(bound.Port()), false); err != nil || got != bound {
					t.Errorf("%s: %v, %v, want %v", next, got, err, bound)
				}
			})
		}
		workers.Wait()
	}
}
