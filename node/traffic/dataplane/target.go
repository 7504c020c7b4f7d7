package dataplane

import (
	"context"
	"net"
	"net/netip"

	"meshnode/balancer/proxy"
	"meshnode/node/workers/supervisor"
	"meshnode/node/workers/supervisor/nodeipc"
)

// target adapts a supervised worker to proxy.Worker and its extensions.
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

func (t target) Offer(key string, fd int, remote netip.AddrPort, outcome func(proxy.Outcome)) error {
	return t.worker.Channel.Offer(key, fd, remote, func(o nodeipc.Outcome) { outcome(proxy.Outcome(o)) })
}

func (t target) Dial(ctx context.Context) (net.Conn, error) {
	d := net.Dialer{KeepAlive: -1} // not needed locally: the kernel reports a dead worker at once
	d.SetMultipathTCP(false)
	return d.DialContext(ctx, "tcp", t.worker.Addr)
}

// Sockets implements proxy.Lender: it returns duplicates of the worker's listening sockets, which the caller owns.
func (t target) Sockets() ([]int, error) { return t.worker.Sockets() }

// Checks reports whether port is the source port of the worker's running health check.
func (t target) Checks(port uint16) bool {
	return t.worker.Checks != nil && t.worker.Checks.Port.Load() == uint32(port)
}

// Header returns the PROXY protocol version that the worker expects, or 0 for none.
func (t target) Header() proxy.HeaderVersion { return proxy.HeaderVersion(t.worker.Header) }

// Compile-time check that the outcomes of both packages have the same values.
var (
	_ = [1]struct{}{}[int(nodeipc.Accepted)-int(proxy.Accepted)]
	_ = [1]struct{}{}[int(nodeipc.Refused)-int(proxy.Refused)]
	_ = [1]struct{}{}[int(nodeipc.Lost)-int(proxy.Lost)]
)

var (
	_ proxy.Lender          = target{}
	_ proxy.AddressedWorker = target{}
)
