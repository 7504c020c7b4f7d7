package dataplane

import (
	"net"
	"sync"

	"meshnode/balancer/relay"
	"meshnode/node/traffic/dataplane/carried"
)

// predecessorSocket takes the requests that still arrive at the node's previous processes after an upgrade.
type predecessorSocket struct {
	mu       sync.Mutex
	server   *carried.RequestServer // nil until it is open
	isClosed bool
}

// acceptPredecessors opens the socket once. Call it when the routes are known: the requests wait until then, as new clients do.
func (h *httpProxy) acceptPredecessors() {
	s := &h.predecessors
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.server != nil || s.isClosed {
		return
	}

	var err error
	s.server, err = carried.ServeRequests(h.plane.folder, func(conn net.Conn) { h.serveStream(conn, h.cluster.Node) })
	if err != nil {
		h.log.Warn("requests on connections from before an upgrade may fail", "err", err)
	}
}

func (s *predecessorSocket) close() {
	s.mu.Lock()
	defer s.mu.Unlock()

	s.isClosed = true
	if s.server != nil {
		s.server.Close()
	}
}

// dialSuccessor implements web.DialFunc.
func (p *Plane) dialSuccessor() (relay.Side, error) {
	conn, err := carried.DialCurrent(p.folder)
	if err != nil {
		return relay.Side{}, err
	}

	side, err := relay.SideOf(conn)
	if err != nil {
		conn.Close()
	}
	return side, err
}
