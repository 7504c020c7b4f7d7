package proxy

// Tracker is a dialed worker whose open connections may have to be reset.
type Tracker interface {
	Worker
	// Track receives a socket of a connection to the worker. The data path still owns the socket. Track does not block.
	Track(fd int)
}

func trackSockets(c *conn, w Worker, workerFD int) {
	t, ok := w.(Tracker)
	if !ok {
		return
	}
	t.Track(workerFD)
	if c.in == nil { // a direct client: the relay would delay its reset right after a response
		t.Track(c.fd)
	}
}
