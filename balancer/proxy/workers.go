package proxy

import (
	"context"
	"net"
	"net/netip"
	"sync"
)

// Outcome is what a worker made of a connection that was offered to it.
type Outcome uint8

// The outcomes.
const (
	Accepted Outcome = iota + 1 // Accepted: it is the worker's.
	Refused                     // Refused: the worker does not want it; nothing of it was read.
	Lost                        // Lost: the worker died without having read of it.
)

// Worker is a local worker as the data path needs it.
type Worker interface {
	// Passes reports whether the worker takes sockets (Offer); otherwise it is dialed (Dial).
	Passes() bool
	// Offer passes a socket for the listener key. The descriptor stays the caller's, and need not outlive the call. outcome is called exactly
	// once unless an error is returned; it does not block. remote, if valid, is the client's address where the socket's own peer is not
	// the client.
	Offer(key string, fd int, remote netip.AddrPort, outcome func(Outcome)) error
	// Dial connects to the worker.
	Dial(ctx context.Context) (net.Conn, error)
	// Header is the PROXY protocol header that a worker wants before each connection that it is dialed for; 0 = none.
	Header() HeaderVersion
}

// Near is a worker that is dialed at an address of this server.
type Near interface {
	Worker
	// Addr is the worker's address; invalid where only Dial knows the way.
	Addr() netip.AddrPort
}

// WorkerRegistry knows how to reach each worker of this server.
type WorkerRegistry struct {
	onRemove func(id string)

	mu      sync.Mutex // guards workers
	workers map[string]Worker
}

// Set makes a worker known; the balancer decides from when on it is chosen.
func (r *WorkerRegistry) Set(id string, w Worker) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.workers[id] = w
}

// Remove forgets a worker whose process is gone, and gives back the claims of the connections that died with it.
func (r *WorkerRegistry) Remove(id string) {
	r.mu.Lock()
	delete(r.workers, id)
	r.mu.Unlock()
	r.onRemove(id)
}

func (r *WorkerRegistry) get(id string) Worker {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.workers[id]
}
