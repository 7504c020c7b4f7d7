package database

import (
	"context"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"meshnode/node/api"
	"meshnode/store/spec"
)

func startNode(t *testing.T, routes ...api.Route) *api.Client {
	t.Helper()
	listener, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	access := api.Access{Caller: func(net.Conn) api.Caller { return api.Caller{Via: api.ViaSocket} }}
	server := api.NewServer(api.Options{Routes: routes, Access: access})
	var serving sync.WaitGroup
	serving.Go(func() { _ = server.Serve(listener) }) // the client reports a failure
	client := api.NewClient(func(ctx context.Context) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "tcp", listener.Addr().String())
	})
	t.Cleanup(func() {
		client.Close()
		server.Close()
		serving.Wait()
	})
	return client
}

func TestAwaitServiceOnANodeThatLearnsOfItLate(t *testing.T) {
	service := spec.App{Name: "shop-postgres", Env: map[string]string{spec.DatabaseMark: "record"}}
	service.Service.Connect, service.Placement.Nodes = "127.0.0.1:25432", []string{"a", "b", "c"}
	var hasAsked atomic.Bool
	client := startNode(t,
		api.OpApps.Handle(func(context.Context, api.Request, api.Scope) (api.Apps, error) {
			if !hasAsked.Swap(true) {
				return api.Apps{}, nil
			}
			return api.Apps{service.Name: service}, nil
		}),
		api.OpWorkers.Handle(func(context.Context, api.Request, api.WorkersQuery) ([]api.WorkerStatus, error) {
			return []api.WorkerStatus{{Node: "a", Status: api.WorkerReady}, {Node: "b"}, {Node: "c"}}, nil
		}))
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	err := Command{Client: client}.AwaitService(ctx, api.DatabaseResult{Database: api.Database{App: service.Name}, Target: "a"})
	if err != nil {
		t.Error(err)
	}
}
