package dataplane

import (
	"context"
	"runtime"
	"testing"

	"github.com/hashicorp/go-hclog"

	"meshnode/balancer"
	"meshnode/balancer/relay"
	"meshnode/balancer/tcp"
	"meshnode/node/traffic/dataplane/purges"
	"meshnode/node/workers/supervisor"
	"meshnode/node/workers/supervisor/nodeipc"
)

// A worker that accepts connections itself may report a last connection together with the closing of its socket. It must not count as
// drained.
func TestDrainedSeesTheLastConnection(t *testing.T) {
	b := balancer.New("here")
	srv := tcp.New(tcp.Options{Balancer: b, Relay: testRelay(t), Logger: hclog.NewNullLogger(), Direct: true})
	defer srv.Close()
	if _, err := srv.Listeners.Listen("app", "key", "tcp", "127.0.0.1:0"); err != nil {
		t.Fatal(err)
	}
	r := newRoutes(&Plane{Balancer: b, Proxy: srv}, Options{Folder: t.TempDir()}, newPageStores(new(purges.Ledger)), forgetful{})
	w := supervisor.Worker{ID: "w", App: "app"}
	b.Picker("app").SetWorkers([]balancer.Worker{{ID: "w"}})
	for round := range 2000 {
		r.load(w, nodeipc.Load{})
		f := srv.Listeners.Share("app", "key", "w")
		if f == nil {
			t.Skip("the kernel does not choose among sockets here")
		}
		ctx, cancel := context.WithCancel(context.Background())
		drained := make(chan error, 1)
		go func() { drained <- workerClients{r, w}.Drained(ctx) }()
		for range round % 50 { // varies when the report meets the check
			runtime.Gosched()
		}
		r.load(w, nodeipc.Load{Open: 1, Shut: true})
		cancel()
		err := <-drained
		f.Close()
		if err == nil {
			t.Fatalf("round %d: a worker with an open connection is drained", round)
		}
	}
	r.load(w, nodeipc.Load{Shut: true})
	if err := (workerClients{r, w}).Drained(t.Context()); err != nil {
		t.Error(err)
	}
}

func testRelay(t *testing.T) *relay.Engine {
	t.Helper()
	e, err := tcp.OpenRelay()
	if err != nil {
		t.Fatal(err)
	}
	return e
}
