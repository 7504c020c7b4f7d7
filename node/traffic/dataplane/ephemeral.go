package dataplane

import (
	"context"
	"net"
	"syscall"

	"meshnode/node/workers/supervisor/nodeipc"
)

// listenEphemeral opens a socket for a worker's listen on port 0. No other worker gets it (Alone): its clients want that one process.
func (r *routes) listenEphemeral(q nodeipc.Query) nodeipc.Reply {
	if q.UDP() {
		sock, err := bindUDP(q)
		if err != nil {
			return nodeipc.Reply{Errno: -int(errno(err))}
		}
		return nodeipc.Reply{Share: sock.file, Alone: true}
	}
	host := q.Address
	if host == "" {
		host = r.appBind
	}
	network := "tcp"
	if q.IPv6Only {
		network = "tcp6"
	}
	var lc net.ListenConfig
	lc.SetMultipathTCP(false)
	l, err := lc.Listen(context.Background(), network, net.JoinHostPort(host, "0"))
	if err != nil {
		return nodeipc.Reply{Errno: -int(errno(err))}
	}
	defer l.Close() // the duplicate keeps the socket open
	t, ok := l.(*net.TCPListener)
	if !ok {
		return nodeipc.Reply{Errno: -int(syscall.EADDRNOTAVAIL)}
	}
	f, err := t.File()
	if err != nil {
		return nodeipc.Reply{Errno: -int(errno(err))}
	}
	bound := t.Addr().(*net.TCPAddr)
	return nodeipc.Reply{Share: f, Alone: true, Address: bound.IP.String(), Port: bound.Port, IPv6: bound.IP.To4() == nil}
}
