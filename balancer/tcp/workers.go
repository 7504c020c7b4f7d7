package tcp

import (
	"context"
	"net"
	"net/netip"
	"sync"
)

// Outcome is the result of offering a connection to a worker.
type Outcome uint8

// The outcomes.
const (
	Accepted Outcome = iota + 1 // the worker owns the connection
	Refused                     // the worker declined without reading from it
	Lost                        // the worker died without reading from it
)

// Worker is the proxy's view of a local worker process.
type Worker interface {
	// TakesSockets reports whether the worker receives client sockets through Offer. Otherwise it is reached through Dial.
	TakesSockets() bool
	// Offer sends the worker a socket for the listener named key. The caller keeps fd and may close it after the call. Unless Offer returns
	// an error, outcome is called exactly once; it must not block. remote, if valid, is the client's address for a socket that is not
	// connected directly to the client.
	Offer(key string, fd int, remote netip.AddrPort, outcome func(Outcome)) error
	// Dial connects to the worker.
	Dial(ctx context.Context) (net.Conn, error)
	// Header returns the PROXY protocol version that the worker expects on dialed connections; 0 = none.
	Header() HeaderVersion
}

// AddressedWorker is a worker that is dialed at a local address.
type AddressedWorker interface {
	Worker
	// Addr returns the worker's address, which is invalid if the worker can only be reached through Dial.
	Addr() netip.AddrPort
}

// WorkerRegistry holds this server's workers by ID.
type WorkerRegistry struct {
	onRemove func(id string)

	mu      sync.Mutex // guards workers
	workers map[string]Worker
}

// Set registers a worker. The balancer decides when it starts to receive connections.
func (r *WorkerRegistry) Set(id string, w Worker) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.workers[id] = w
}

// Remove unregisters a worker that has exited, and releases the balancer capacity that its connections had claimed.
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
