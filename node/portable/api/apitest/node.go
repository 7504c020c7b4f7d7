package apitest

import (
	"context"
	"net"
	"sync"

	"meshnode/node/portable/api"
)

// Test is the part of testing.T that StartNode needs. Only test files may import that package.
type Test interface {
	Helper()
	Context() context.Context
	Fatal(args ...any)
	Cleanup(f func())
}

// StartNode serves the routes until the test ends, and returns a client that may use them all.
func StartNode(t Test, routes ...api.Route) *api.Client {
	t.Helper()
	config := net.ListenConfig{}
	config.SetMultipathTCP(false)
	listener, err := config.Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	access := api.Access{Caller: func(net.Conn) api.Caller { return api.Caller{Via: api.ViaSocket} }}
	server := api.NewServer(api.Options{Routes: routes, Access: access})
	var serving sync.WaitGroup
	serving.Go(func() { _ = server.Serve(listener) }) // the client reports a failure
	client := api.NewClient(func(ctx context.Context) (net.Conn, error) {
		dialer := net.Dialer{}
		dialer.SetMultipathTCP(false)
		return dialer.DialContext(ctx, "tcp", listener.Addr().String())
	})
	t.Cleanup(func() {
		client.Close()
		server.Close()
		serving.Wait()
	})
	return client
}
