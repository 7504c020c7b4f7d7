package udp

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// floatingSockets divert datagrams for floating addresses (IPs that move between servers) from the wildcard socket that workers read. A
// worker cannot set the source of its replies and the kernel never picks a floating address, so the node proxies them as sessions.
type floatingSockets struct {
	mu    sync.Mutex // guards conns
	conns map[netip.Addr]*net.UDPConn

	replied     atomic.Bool // the app has replied to a session on this port
	receiveOnly atomic.Bool // the app never replies, so it needs no sessions and sees real client addresses
}

// An app counts as receive-only once both limits pass without a reply. A single datagram may be junk, and a single reply may be slow.
const (
	unansweredCount = 10
	unansweredTime  = time.Second
)

// SyncFloating opens and closes the sockets of all apps after a change of the addresses that Options.Floating returns.
func (s *Server) SyncFloating() {
	for _, k := range s.all("") {
		k.syncFloating()
	}
}

func (k *socket) syncFloating() {
	bound := k.conn.LocalAddr().(*net.UDPAddr).AddrPort()
	if !k.shared || !bound.Addr().IsUnspecified() || k.s.o.Floating == nil {
		return
	}
	k.floating.mu.Lock()
	defer k.floating.mu.Unlock()
	var want []netip.Addr
	select {
	case <-k.closed:
	default:
		if !k.floating.receiveOnly.Load() {
			want = k.s.o.Floating()
		}
	}
	for ip, c := range k.floating.conns {
		if !slices.Contains(want, ip) {
			c.Close()
			delete(k.floating.conns, ip)
		}
	}
	for _, ip := range want {
		local, ok := k.toSocketFamily(ip, bound.Addr())
		if !ok || k.floating.conns[ip] != nil {
			continue
		}
		c, err := k.bindFloating(netip.AddrPortFrom(ip, bound.Port()))
		if err != nil {
			k.s.log.Warn("answers to datagrams for a floating address come from another address", "app", k.id.app, "addr", ip, "err", err)
			continue
		}
		k.floating.conns[ip] = c
		k.reading.Go(func() { k.readFloating(c, local) })
	}
}

// toSocketFamily returns ip in the form that the socket reports, and whether the socket accepts that address family.
func (k *socket) toSocketFamily(ip, bound netip.Addr) (netip.Addr, bool) {
	if bound.Is4() || ip.Is6() {
		return ip, bound.Is4() == ip.Is4()
	}
	v6Only := 1
	_ = k.raw.Control(func(fd uintptr) { v6Only, _ = unix.GetsockoptInt(int(fd), unix.IPPROTO_IPV6, unix.IPV6_V6ONLY) })
	return netip.AddrFrom16(ip.As16()), v6Only == 0
}

// bindFloating binds an address that this server may not have yet. The kernel prefers it to the wildcard.
func (k *socket) bindFloating(addr netip.AddrPort) (*net.UDPConn, error) {
	if err := enableSockopt(k.raw, unix.SOL_SOCKET, unix.SO_REUSEPORT); err != nil {
		return nil, err
	}
	config := net.ListenConfig{Control: func(_, _ string, raw syscall.RawConn) error {
		return errors.Join(enableSockopt(raw, unix.SOL_SOCKET, unix.SO_REUSEPORT), enableSockopt(raw, unix.IPPROTO_IP, unix.IP_FREEBIND))
	}}
	config.SetMultipathTCP(false)
	c, err := config.ListenPacket(context.Background(), "udp", addr.String())
	if err != nil {
		return nil, err
	}
	return c.(*net.UDPConn), nil
}

func enableSockopt(raw syscall.RawConn, level, option int) error {
	var err error
	controlErr := raw.Control(func(fd uintptr) { err = unix.SetsockoptInt(int(fd), level, option, 1) })
	return errors.Join(controlErr, err)
}

// readFloating passes datagrams from c to sessions of the wildcard socket (k.take), which sends the replies. It pauses after a read error.
func (k *socket) readFloating(c *net.UDPConn, local netip.Addr) {
	buf := make([]byte, maxPayload)
	var first time.Time
	for count := 0; ; {
		n, client, err := c.ReadFromUDPAddrPort(buf)
		switch {
		case err == nil:
			if local.Is4In6() {
				client = netip.AddrPortFrom(netip.AddrFrom16(client.Addr().As16()), client.Port())
			}
			k.s.stats.in.Add(1)
			k.take(client, local, buf[:n])
			if k.floating.replied.Load() || k.table.get(flow{client: client, local: local}) == nil { // nil: no worker received it
				continue
			}
			if count++; count == 1 {
				first = time.Now()
			}
			if count >= unansweredCount && time.Since(first) > unansweredTime {
				k.floating.receiveOnly.Store(true)
				k.syncFloating()
			}
		case errors.Is(err, net.ErrClosed) || !k.pause():
			return
		}
	}
}
