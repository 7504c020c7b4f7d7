package advertise

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"

	"github.com/mdlayher/netlink"
	"golang.org/x/sys/unix"

	"meshnode/node/address"
)

// ReadHost asks the kernel for this server's addresses, through rtnetlink(7).
func ReadHost() (Host, error) {
	conn, err := netlink.Dial(unix.NETLINK_ROUTE, nil)
	if err != nil {
		return nil, fmt.Errorf("open a netlink socket: %w", err)
	}
	defer conn.Close()
	header := netlink.Header{Type: unix.RTM_GETADDR, Flags: netlink.Request | netlink.Dump}
	replies, err := conn.Execute(netlink.Message{Header: header, Data: make([]byte, unix.SizeofIfAddrmsg)})
	if err != nil {
		return nil, fmt.Errorf("list the addresses: %w", err)
	}
	links, err := net.Interfaces()
	if err != nil {
		return nil, fmt.Errorf("list the interfaces: %w", err)
	}
	uplink := readDefaultInterface()
	var host Host
	for _, m := range replies {
		a, ok := parseAddrMessage(m)
		i := slices.IndexFunc(links, func(l net.Interface) bool { return l.Index == a.index })
		if !ok || i < 0 || a.flags&unix.IFA_F_TENTATIVE != 0 || a.mayBeFloating() && address.IsFloating(a.prefix.Addr()) {
			continue
		}
		temporary := a.prefix.Addr().Is6() && a.flags&unix.IFA_F_TEMPORARY != 0 // for IPv4 this bit means "secondary"
		host = append(host, Address{Prefix: a.prefix, Interface: links[i].Name, Down: links[i].Flags&net.FlagUp == 0,
			Default: links[i].Name == uplink, Expiring: temporary || a.flags&unix.IFA_F_DEPRECATED != 0})
	}
	return host, nil
}

type addrMessage struct {
	prefix netip.Prefix
	index  int
	flags  byte
}

// mayBeFloating reports whether a looks like a floating address, which moves between servers: a host address with a limited lifetime.
func (a addrMessage) mayBeFloating() bool {
	return a.prefix.IsSingleIP() && a.flags&unix.IFA_F_PERMANENT == 0
}

// parseAddrMessage reads a struct ifaddrmsg and its attributes. It reports false for an address that no other server could use.
func parseAddrMessage(m netlink.Message) (addrMessage, bool) {
	if len(m.Data) < unix.SizeofIfAddrmsg {
		return addrMessage{}, false
	}
	d, err := netlink.NewAttributeDecoder(m.Data[unix.SizeofIfAddrmsg:])
	if err != nil {
		return addrMessage{}, false
	}
	var ip netip.Addr
	for d.Next() {
		// On a point-to-point link, IFA_ADDRESS is the other end.
		if d.Type() == unix.IFA_LOCAL || d.Type() == unix.IFA_ADDRESS && !ip.IsValid() {
			ip, _ = netip.AddrFromSlice(d.Bytes())
		}
	}
	a := addrMessage{prefix: netip.PrefixFrom(ip, int(m.Data[1])), flags: m.Data[2], index: int(binary.NativeEndian.Uint32(m.Data[4:]))}
	return a, ip.IsGlobalUnicast()
}

// maxRouteBytes bounds the search for the default route: a router's table has a million lines.
const maxRouteBytes = 64 << 10

func readDefaultInterface() string {
	f, err := os.Open("/proc/net/route")
	if err != nil {
		return ""
	}
	defer f.Close()
	for lines := bufio.NewScanner(io.LimitReader(f, maxRouteBytes)); lines.Scan(); {
		const maskColumn = 7 // the columns: Iface Destination Gateway Flags RefCnt Use Metric Mask
		if columns := strings.Fields(lines.Text()); len(columns) > maskColumn && columns[maskColumn] == "00000000" {
			return columns[0]
		}
	}
	return ""
}

// watchHost calls onChange once after subscribing, and then whenever the addresses may have changed, until ctx ends.
func watchHost(ctx context.Context, onChange func()) error {
	conn, err := netlink.Dial(unix.NETLINK_ROUTE, &netlink.Config{Groups: unix.RTMGRP_IPV4_IFADDR | unix.RTMGRP_IPV6_IFADDR})
	if err != nil {
		return fmt.Errorf("open a netlink socket: %w", err)
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	onChange()
	for {
		messages, err := conn.Receive()
		switch {
		case ctx.Err() != nil:
			return nil
		case errors.Is(err, unix.ENOBUFS), slices.ContainsFunc(messages, isRelevantChange): // ENOBUFS: the kernel has dropped messages
			onChange()
		case err != nil:
			return fmt.Errorf("read the changes of addresses: %w", err)
		}
	}
}

// isRelevantChange filters out the constant renewals of floating addresses and the link-local addresses of containers.
func isRelevantChange(m netlink.Message) bool {
	a, ok := parseAddrMessage(m)
	return ok && (m.Header.Type == unix.RTM_DELADDR || !a.mayBeFloating() || a.flags&unix.IFA_F_DEPRECATED == 0)
}
