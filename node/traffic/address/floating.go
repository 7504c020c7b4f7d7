package address

import (
	"errors"
	"fmt"
	"time"

	"golang.org/x/sys/unix"

	"meshnode/node/portable/api"
	"meshnode/store/spec"
)

// floatingIP is this server's state for one floating address.
type floatingIP struct {
	spec.FloatingAddress
	election      election
	link          link      // the network interface
	socket        *socket   // nil while this server cannot take part in the election
	rx            rxMonitor // detects outages from the received-packet counter
	present       bool      // the kernel has the address on link
	offSubnet     bool      // not in any of this server's networks
	unrouted      bool      // replies to hosts in the address's network would not leave through link
	prefixChanged bool      // the configured prefix length has changed
	listedFirst   bool      // the kernel lists it before a regular address, and so prefers it as a source
	problem       error     // why this server cannot hold the address
	retryAt       time.Time // set when the kernel rejects the address
}

type fixableError struct{ problem, remedy string }

// Error implements error.
func (fixable fixableError) Error() string { return fixable.problem }

func errConfiguredByOther() fixableError {
	return fixableError{"another program has configured it there",
		"stop that program (keepalived?) or remove the address from the network configuration; the cluster then takes it"}
}

// findLink returns the interface with the most specific network that contains the address, and updates f from the kernel's address list.
func (f *floatingIP) findLink(k *kernel, all []InterfaceAddress) (link, error) {
	var network InterfaceAddress
	holderIndex := 0
	f.present, f.listedFirst = false, false
	for _, a := range all {
		mayBeSource := a.Prefix.Addr().Is4() && !a.IsFloating && a.Flags&unix.IFA_F_SECONDARY == 0
		f.listedFirst = f.listedFirst ||
			(a.Index == holderIndex && f.IP.Is4() && mayBeSource)
		switch {
		case a.Prefix.Addr() == f.IP && !a.IsFloating:
			return link{}, errConfiguredByOther()
		case a.Prefix.Addr() == f.IP:
			holderIndex = a.Index
		case a.Prefix.Contains(f.IP) && a.Prefix.Bits() > network.Prefix.Bits():
			network = a
		}
	}
	f.offSubnet = network.Index == 0
	if network.Index == 0 && f.election.role == owner {
		network.Index = f.link.index // a restarting network manager briefly removes the server's own address
	}
	if network.Index == 0 && f.Interface == "" {
		return link{}, fixableError{"no interface is in its network",
			fmt.Sprintf("choose an address in the servers' network, or name the interface: %s@eth0", f.IP)}
	}
	if spec.IsReservedAddress(f.IP, network.Prefix) {
		return link{}, fixableError{fmt.Sprintf("it is the network or broadcast address of %s", network.Prefix.Masked()),
			"choose another address"}
	}
	l, err := k.lookupLink(network.Index, f.Interface)
	switch {
	case errors.Is(err, unix.ENODEV):
		return l, fixableError{"the interface does not exist", "compare the setting address with: ip link"}
	case err == nil && l.mac == mac{}:
		return l, fixableError{l.name + " does not use ARP", "choose an address in an Ethernet network that the servers share"}
	}
	f.present = err == nil && holderIndex == l.index
	f.unrouted = f.present &&
		f.offSubnet &&
		f.Interface != "" &&
		f.Bits != f.IP.BitLen() &&
		!k.hasReturnRoute(f.IP, l.index)
	return l, err
}

func (f *floatingIP) ensureSocket(l link, all []InterfaceAddress, tag clusterTag) error {
	if f.socket == nil || f.link.index != l.index || f.link.mac != l.mac {
		f.leaveElection()
		s, err := openSocket(l.index, codec{ip: f.IP, self: l.mac})
		if err != nil {
			return err
		}
		f.socket, f.election.self = s, l.mac
	}
	f.link, f.socket.tag = l, tag
	for _, a := range all { // the kernel lists the link-local address last
		if a.Index == l.index && a.Prefix.Addr().Is6() && !a.IsFloating {
			f.socket.source = a.Prefix.Addr()
		}
	}
	if f.IP.Is6() && !f.socket.source.IsValid() {
		return fixableError{l.name + " has no IPv6 address", "enable IPv6 on that interface"}
	}
	return nil
}

// leaveElection closes the socket and resets the election. The kernel removes the address when its lifetime ends.
func (f *floatingIP) leaveElection() {
	if f.socket != nil {
		f.socket.close()
	}
	f.socket, f.election = nil, election{}
}

// localStatus reports this server's view. Holder is the MAC of another machine with the address; Foreign means outside the cluster.
func (f *floatingIP) localStatus(now time.Time) api.LocalAddress {
	e := &f.election
	r := api.LocalAddress{Address: f.IP.String(), Interface: f.link.name, MAC: f.link.mac.String(),
		Owner: e.role == owner && e.ownership.replacedAt.IsZero(), Unrouted: f.unrouted}
	switch {
	case e.role == owner && !e.ownership.conflictSince.IsZero() && now.Sub(e.ownership.conflictSince) > heartbeatTimeout:
		r.Holder, r.Foreign = e.reply.from.String(), true
	case e.role != owner && e.reply.isWithin(heartbeatTimeout+messageTTL, now):
		r.Holder, r.Foreign = e.reply.from.String(), !e.hadRecentOwner(now)
	}
	var fixable fixableError
	switch {
	case errors.As(f.problem, &fixable):
		r.Problem, r.Remedy = fixable.problem, fixable.remedy
	case errors.Is(f.problem, unix.EPERM):
		r.Problem = "the node lacks CAP_NET_ADMIN or CAP_NET_RAW"
		r.Remedy = "write the systemd unit again (sudo meshnode startup) and restart the service; in a container, add both"
	case f.problem != nil:
		r.Problem, r.Remedy = f.problem.Error(), "see the node's log there; the node keeps trying"
	case !f.link.carrier:
		r.Problem, r.Remedy = f.link.name+" has no carrier", "check the cable, and: ip link"
	}
	return r
}
