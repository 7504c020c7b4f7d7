package cli

import (
	"context"
	"errors"
	"net"
	"sync"
	"testing"

	"meshnode/cmd/meshnode/connect"
	"meshnode/node/portable/api"
)

// pipeListener hands connections to a server without a network, so that a test can run in fake time.
type pipeListener struct {
	conns  chan net.Conn
	closed chan struct{}
	once   sync.Once
}

func (l *pipeListener) Accept() (net.Conn, error) {
	select {
	case conn := <-l.conns:
		return conn, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

func (l *pipeListener) Close() error   { l.once.Do(func() { close(l.closed) }); return nil }
func (l *pipeListener) Addr() net.Addr { return &net.UnixAddr{} }

// servePipes starts a node's API with these routes, and returns its dialer.
func servePipes(t *testing.T, routes ...api.Route) connect.Dialer {
	t.Helper()
	l := &pipeListener{conns: make(chan net.Conn), closed: make(chan struct{})}
	socket := func(net.Conn) api.Caller { return api.Caller{Via: api.ViaSocket} }
	server, served := api.NewServer(api.Options{Routes: routes, Access: api.Access{Caller: socket}}), make(chan error, 1)
	go func() { served <- server.Serve(l) }()
	t.Cleanup(func() {
		if err := errors.Join(server.Close(), <-served); err != nil {
			t.Error(err)
		}
	})
	return func(context.Context) (net.Conn, error) {
		near, far := net.Pipe()
		select {
		case l.conns <- far:
			return near, nil
		case <-l.closed:
			return nil, net.ErrClosed
		}
	}
}

func pipedClient(t *testing.T, routes ...api.Route) *api.Client {
	t.Helper()
	client := api.NewClient(servePipes(t, routes...))
	t.Cleanup(client.Close)
	return client
}

// pipedTerminal returns a terminal on a server whose node has these routes.
func pipedTerminal(t *testing.T, routes ...api.Route) *terminal {
	t.Helper()
	term, dial := offline(t), servePipes(t, routes...)
	term.places.dial = func(string, string) connect.Dialer { return dial }
	return term
}

// mockTerm returns a pipedTerminal whose node also lists an app named web.
func mockTerm(t *testing.T, routes ...api.Route) *terminal {
	t.Helper()
	return pipedTerminal(t, append(routes, always(api.OpApps, api.Apps{"web": {Name: "web"}}))...)
}
