package cluster

import (
	"context"
	"net"
	"sync"

	"meshnode/mesh"
	"meshnode/mesh/peerport"
	"meshnode/node/portable/api"
)

type clientPool struct {
	mu     sync.Mutex
	byName map[string]*peerClient
}

type peerClient struct {
	*api.Client
	addr string
}

// Client returns the cached API client for m, replacing it if the address has changed. The View closes it when the member is gone.
func (v *View) Client(m mesh.Member) *api.Client {
	c := &v.clients
	c.mu.Lock()
	defer c.mu.Unlock()
	if p := c.byName[m.Name]; p != nil {
		if p.addr == m.Addr {
			return p.Client
		}
		p.Close()
	}
	if c.byName == nil {
		c.byName = make(map[string]*peerClient)
	}
	p := &peerClient{addr: m.Addr, Client: v.ClientAt(m.Addr)}
	c.byName[m.Name] = p
	return p.Client
}

// ClientAt returns a new API client for a peer address. The caller must close it.
func (v *View) ClientAt(addr string) *api.Client {
	return api.NewClient(func(ctx context.Context) (net.Conn, error) { return v.Mux.Dial(ctx, peerport.API, addr) })
}

func (c *clientPool) closeClient(name string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if p := c.byName[name]; p != nil {
		p.Close()
		delete(c.byName, name)
	}
}

// Close closes the connections to all peers.
func (v *View) Close() error {
	c := &v.clients
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, p := range c.byName {
		p.Close()
	}
	c.byName = nil
	return nil
}
