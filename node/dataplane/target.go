package dataplane

import (
	"context"
	"net"
	"net/netip"

	"meshnode/balancer/proxy"
	"meshnode/node/supervisor"
	"meshnode/node/supervisor/nodeipc"
)

// target is a worker as the data path needs it.
type target struct {
	w  supervisor.Worker
	at netip.AddrPort // of a worker that is dialed
}

func targetOf(w supervisor.Worker) target {
	at, _ := netip.ParseAddrPort(w.Addr) // one that takes sockets has none
	return target{w, at}
}

// Addr implements proxy.Near.
func (t target) Addr() netip.AddrPort { return t.at }

// Passes implements proxy.Worker.
func (t target) Passes() bool { return t.w.Channel != nil }

// Offer implements proxy.Worker.
func (t target) Offer(key string, fd int, remote netip.AddrPort, outcome func(proxy.Outcome)) error {
	return t.w.Channel.Offer(key, fd, remote, func(o nodeipc.Outcome) { outcome(proxy.Outcome(o)) })
}

// Dial implements proxy.Worker.
func (t target) Dial(ctx context.Context) (net.Conn, error) {
	d := net.Dialer{KeepAlive: -1} // neither end can vanish without the kernel's word
	d.SetMultipathTCP(false)
	return d.DialContext(ctx, "tcp", t.w.Addr)
}

// Sockets implements proxy.Lender.
func (t target) Sockets() ([]int, error) { return t.w.Sockets() }

// Checks implements proxy.Lender.
func (t target) Checks(port uint16) bool {
	return t.w.Checks != nil && t.w.Checks.Port.Load() == uint32(port)
}

// Header implements proxy.Worker.
func (t target) Header() proxy.HeaderVersion { return proxy.HeaderVersion(t.w.Header) }

// the outcomes of the two packages are the same by number
var (
	_ = [1]struct{}{}[int(nodeipc.Accepted)-int(proxy.Accepted)]
	_ = [1]struct{}{}[int(nodeipc.Refused)-int(proxy.Refused)]
	_ = [1]struct{}{}[int(nodeipc.Lost)-int(proxy.Lost)]
)

var (
	_ proxy.Lender = target{}
	_ proxy.Near   = target{}
)
