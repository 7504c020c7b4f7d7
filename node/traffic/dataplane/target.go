package dataplane

import (
	"context"
	"net"
	"net/netip"

	"meshnode/balancer/tcp"
	"meshnode/node/workers/supervisor"
	"meshnode/node/workers/supervisor/nodeipc"
)

// target adapts a supervised worker to tcp.Worker and its extensions.
type target struct {
	worker supervisor.Worker
	addr   netip.AddrPort
}

func newTarget(w supervisor.Worker) target {
	addr, _ := netip.ParseAddrPort(w.Addr) // zero if the worker receives sockets over IPC
	return target{w, addr}
}

func (t target) Addr() netip.AddrPort { return t.addr }

func (t target) TakesSockets() bool { return t.worker.Channel != nil }

func (t target) Offer(key string, fd int, remote netip.AddrPort, outcome func(tcp.Outcome)) error {
	return t.worker.Channel.Offer(key, fd, remote, func(o nodeipc.Outcome) { outcome(tcp.Outcome(o)) })
}

func (t target) Dial(ctx context.Context) (net.Conn, error) {
	d := net.Dialer{KeepAlive: -1} // not needed locally: the kernel reports a dead worker at once
	d.SetMultipathTCP(false)
	return d.DialContext(ctx, "tcp", t.worker.Addr)
}

// Sockets implements tcp.Lender: it returns duplicates of the worker's listening sockets, which the caller owns.
func (t target) Sockets() ([]int, error) { return t.worker.Sockets() }

// Checks reports whether port is the source port of the worker's running health check.
func (t target) Checks(port uint16) bool {
	return t.worker.Checks != nil && t.worker.Checks.Port.Load() == uint32(port)
}

// Header returns the PROXY protocol version that the worker expects, or 0 for none.
func (t target) Header() tcp.HeaderVersion { return tcp.HeaderVersion(t.worker.Header) }

// Compile-time check that the outcomes of both packages have the same values.
var (
	_ = [1]struct{}{}[int(nodeipc.Accepted)-int(tcp.Accepted)]
	_ = [1]struct{}{}[int(nodeipc.Refused)-int(tcp.Refused)]
	_ = [1]struct{}{}[int(nodeipc.Lost)-int(tcp.Lost)]
)

var (
	_ tcp.Lender          = target{}
	_ tcp.AddressedWorker = target{}
)
