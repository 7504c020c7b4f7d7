package tcp

// Tracker is a worker that keeps track of the proxy's connections to it, so that they can be reset on demand.
type Tracker interface {
	Worker
	// Track receives a socket of a connection to the worker. The proxy still owns the socket. Track does not block.
	Track(fd int)
}

func trackSockets(c *conn, w Worker, workerFD int) {
	t, ok := w.(Tracker)
	if !ok {
		return
	}
	t.Track(workerFD)
	if c.in == nil { // not forwarded by a peer: track the client too, as the relay delays resets that follow a response
		t.Track(c.fd)
	}
}
