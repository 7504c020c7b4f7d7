package advertise

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"slices"
	"strings"

	"github.com/mdlayher/netlink"
	"golang.org/x/sys/unix"

	"meshnode/node/traffic/address"
)

// ReadHost asks the kernel for this server's addresses, through rtnetlink(7).
func ReadHost() (Host, error) {
	all, err := address.ListInterfaceAddresses()
	if err != nil {
		return nil, err
	}
	links, err := net.Interfaces()
	if err != nil {
		return nil, fmt.Errorf("list the interfaces: %w", err)
	}
	uplink := readDefaultInterface()
	var host Host
	for _, a := range all {
		i := slices.IndexFunc(links, func(l net.Interface) bool { return l.Index == a.Index })
		if !a.Prefix.Addr().IsGlobalUnicast() ||
			i < 0 ||
			a.Flags&unix.IFA_F_TENTATIVE != 0 ||
			a.IsFloating {
			continue
		}
		temporary := a.Prefix.Addr().Is6() && a.Flags&unix.IFA_F_TEMPORARY != 0 // for IPv4 this bit means "secondary"
		host = append(host, Address{Prefix: a.Prefix, Interface: links[i].Name, Down: links[i].Flags&net.FlagUp == 0,
			Default: links[i].Name == uplink, Expiring: temporary || a.Flags&unix.IFA_F_DEPRECATED != 0})
	}
	return host, nil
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
	a, err := address.ParseInterfaceAddress(m)
	return err == nil &&
		a.Prefix.Addr().IsGlobalUnicast() &&
		(m.Header.Type == unix.RTM_DELADDR || !a.IsFloating)
}
