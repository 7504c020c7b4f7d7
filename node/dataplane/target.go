package dataplane

import (
	"context"
	"net"
	"net/netip"

	"meshnode/balancer/proxy"
	"meshnode/node/supervisor"
	"meshnode/node/supervisor/nodeipc"
)

// target adapts a supervised worker to the proxy's interfaces.
type target struct {
	worker supervisor.Worker
	addr   netip.AddrPort
}

func newTarget(w supervisor.Worker) target {
	addr, _ := netip.ParseAddrPort(w.Addr) // zero if the worker receives sockets over IPC
	return target{w, addr}
}

// Addr implements proxy.AddressedWorker.
func (t target) Addr() netip.AddrPort { return t.addr }

// TakesSockets implements proxy.Worker.
func (t target) TakesSockets() bool { return t.worker.Channel != nil }

// Offer implements proxy.Worker.
func (t target) Offer(key string, fd int, remote netip.AddrPort, outcome func(proxy.Outcome)) error {
	return t.worker.Channel.Offer(key, fd, remote, func(o nodeipc.Outcome) { outcome(proxy.Outcome(o)) })
}

// Dial implements proxy.Worker.
func (t target) Dial(ctx context.Context) (net.Conn, error) {
	d := net.Dialer{KeepAlive: -1} // locally, the kernel always reports a dead endpoint
	d.SetMultipathTCP(false)
	return d.DialContext(ctx, "tcp", t.worker.Addr)
}

// Sockets implements proxy.Lender.
func (t target) Sockets() ([]int, error) { return t.worker.Sockets() }

// Checks implements proxy.Lender.
func (t target) Checks(port uint16) bool {
	return t.worker.Checks != nil && t.worker.Checks.Port.Load() == uint32(port)
}

// Header implements proxy.Worker.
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
