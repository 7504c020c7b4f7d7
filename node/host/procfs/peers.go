package procfs

import (
	"net/netip"
	"slices"

	"github.com/prometheus/procfs"
)

// FindOutsidePeer returns the other end of an open or lately closed TCP connection of a local port, unless all are on the loopback.
func FindOutsidePeer(port uint16) netip.Addr {
	proc, err := procfs.NewDefaultFS()
	if err != nil {
		return netip.Addr{}
	}
	ipv4, _ := proc.NetTCP()  // a table that cannot be read names nobody
	ipv6, _ := proc.NetTCP6() // the kernel may lack IPv6
	for _, socket := range slices.Concat(ipv4, ipv6) {
		peer, _ := netip.AddrFromSlice(socket.RemAddr)
		peer = peer.Unmap()
		if socket.LocalPort == uint64(port) && !peer.IsLoopback() && !peer.IsUnspecified() {
			return peer
		}
	}
	return netip.Addr{}
}
