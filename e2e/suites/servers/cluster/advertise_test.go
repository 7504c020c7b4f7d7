package cluster

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/suite"
)

const (
	seedInTunnel   = "100.64.0.1:7946"
	changeMessage  = "changing the advertised address"
	addressTimeout = 40 * time.Second
)

// newTunnel returns two hosts with a default route on eth0, where they cannot reach each other, and a tunnel without addresses.
func newTunnel(t *testing.T) (l *lab.Lab, a, b *lab.Host) {
	t.Helper()
	l = lab.New(t, 2)
	a, b = l.Host(1), l.Host(2)
	a.Shell("ip link add tailscale0 type veth peer name tailscale0 netns %s", b.Shell("ip netns identify"))
	for _, h := range []*lab.Host{a, b} {
		h.Shell("ip link set tailscale0 up; ip route add default via %s", l.ClientIP())
	}
	a.Shell("ip route add prohibit %s", b.IP)
	b.Shell("ip route add prohibit %s", a.IP)
	return l, a, b
}

func openTunnel(h *lab.Host) { h.Shell("ip addr add 100.64.0.%s/24 dev tailscale0", h.Name[1:]) }

// awaitAddress waits until n sees member alive at ip.
func awaitAddress(t *testing.T, n *lab.Node, member, ip string) {
	t.Helper()
	lab.Eventually(t, addressTimeout, func() error {
		s, err := n.Status()
		if err != nil {
			return err
		}
		for _, m := range s.Members {
			if m.Node == member && m.Status == "alive" && m.Addr == ip+":7946" {
				return nil
			}
		}
		return fmt.Errorf("%s does not see %s alive at %s: %+v", n.Name, member, ip, s.Members)
	})
}

func awaitMessage(t *testing.T, n *lab.Node, text string) {
	t.Helper()
	lab.Eventually(t, addressTimeout, func() error {
		if !strings.Contains(n.Output(), text) {
			return fmt.Errorf("%s has not said %q", n.Name, text)
		}
		return nil
	})
}

func checkChanges(t *testing.T, n *lab.Node, want int) {
	t.Helper()
	if got := strings.Count(n.Output(), changeMessage) - strings.Count(n.Output(), "address was not changed"); got != want {
		t.Errorf("%s changed its address %d times, want %d", n.Name, got, want)
	}
}

// After a reboot the tunnel comes up later than the node, on a member and on the seed. Each serves its clients meanwhile.
func TestTunnelComesUpAfterTheNode(t *testing.T) {
	lab.Beside(t)
	lab.NeedNode(t)
	l, a, b := newTunnel(t)
	openTunnel(a)
	openTunnel(b)
	nodes := []*lab.Node{a.Start("-join", seedInTunnel), b.Start("-join", seedInTunnel)}
	nodes[1].Voters(addressTimeout, 2, 1)
	nodes[0].Must("start", "-n", "web", "-i", "1", lab.App(t, "plain.js"))
	suite.Ready(t, nodes[0], 2, addressTimeout)
	for i, n := range nodes {
		n.Kill()
		suite.AwaitMember(t, nodes[1-i], n.Name, "failed", addressTimeout)
		n.Shell("ip addr flush dev tailscale0")
		n.Restart()
		lab.Eventually(t, addressTimeout, func() error {
			_, err := lab.Get(l.Client(true), n.URL(3000, "/"))
			return err
		})
		openTunnel(n.Host)
		awaitAddress(t, nodes[1-i], n.Name, fmt.Sprintf("100.64.0.%d", i+1))
		checkChanges(t, n, 0)
	}
}

// Neither server has its tunnel at the very first start, so the seed does not know that it is the seed.
func TestTunnelComesUpAfterTheFirstStart(t *testing.T) {
	lab.Beside(t)
	_, a, b := newTunnel(t)
	nodes := []*lab.Node{a.Start("-join", seedInTunnel), b.Start("-join", seedInTunnel)}
	for _, n := range nodes {
		awaitMessage(t, n, "joining by")
		openTunnel(n.Host)
	}
	awaitAddress(t, nodes[0], "h2", "100.64.0.2")
	awaitAddress(t, nodes[1], "h1", "100.64.0.1")
	nodes[1].Voters(addressTimeout, 2, 1)
}

// A single server cannot know which network the next one will use, so it switches its address when joined, without failing a request or
// restarting a worker.
func TestFirstServerTakesTheAddressItIsJoinedAt(t *testing.T) {
	lab.Beside(t)
	lab.NeedNode(t)
	l, a, b := newTunnel(t)
	first := a.Start()
	first.Voters(addressTimeout, 1, 1)
	first.Must("start", "-n", "web", "-i", "1", lab.App(t, "plain.js"))
	suite.Ready(t, first, 1, addressTimeout)
	workers, load := suite.Pids(t, first), suite.LoadOn(t, 20, l, []*lab.Node{first})
	openTunnel(a)
	openTunnel(b)
	second := b.Start("-join", seedInTunnel, "-no-workers")
	awaitAddress(t, second, "h1", "100.64.0.1")
	awaitAddress(t, first, "h2", "100.64.0.2")
	suite.Lost(t, "a change of the address", load)
	suite.AwaitSameWorkers(t, first, workers)
	checkChanges(t, first, 1)
}

func TestFirstServerPassesOverBridgesAndFloatingAddresses(t *testing.T) {
	lab.Beside(t)
	h := lab.New(t, 1).Host(1)
	for i, name := range []string{"docker0", "br-5d1c0e", "cni0", "virbr0", "podman0"} {
		h.Shell("ip link add %[1]s type bridge; ip link set %[1]s up; ip addr add 172.%d.0.1/16 dev %[1]s", name, 17+i)
	}
	h.Shell("ip addr flush dev eth0; ip addr add 192.0.2.1/24 dev eth0")
	h.Shell("ip addr add 10.1.1.1/32 dev eth0 preferred_lft 0 valid_lft 5") // a leftover floating address
	n := h.Start()
	awaitAddress(t, n, "h1", "192.0.2.1")
	checkChanges(t, n, 0)
}

// Debian maps a server's own name to 127.0.1.1.
func TestJoinByOwnHostName(t *testing.T) {
	lab.Beside(t)
	l := lab.New(t, 2)
	var nodes []*lab.Node
	flags := [][]string{{"-join", "web-1"}, {"-join", "web-1", "-advertise", "web-2"}}
	for i, hosts := range []string{"127.0.1.1 web-1\n", "127.0.1.1 web-2\n" + l.Host(1).IP + " web-1\n"} {
		h := l.Host(i + 1)
		if err := os.WriteFile(filepath.Join("/etc/netns", h.Shell("ip netns identify"), "hosts"), []byte(hosts), 0o644); err != nil {
			t.Fatal(err)
		}
		nodes = append(nodes, h.Start(flags[i]...))
	}
	awaitAddress(t, nodes[0], "h2", l.Host(2).IP)
	awaitAddress(t, nodes[1], "h1", l.Host(1).IP)
}

// DHCP gives a member another address, and then the seed.
func TestAddressChangesWhileTheNodeRuns(t *testing.T) {
	lab.Beside(t)
	l := lab.New(t, 3)
	nodes := l.Cluster()
	seed, member := nodes[0], nodes[1]
	renumber := func(n *lab.Node, ip string) { n.Shell("ip addr flush dev eth0; ip addr add %s/24 dev eth0", ip) }
	renumber(member, l.SpareIP(2))
	awaitAddress(t, seed, "h2", l.SpareIP(2))
	renumber(seed, l.SpareIP(1))
	awaitAddress(t, member, "h1", l.SpareIP(1))
	member.Voters(addressTimeout, 3, 3)
	checkChanges(t, seed, 1)
	checkChanges(t, member, 1)
	awaitAddress(t, nodes[2], "h2", l.SpareIP(2))
}

// With privacy extensions, connections come from an address that expires.
func TestTemporaryAddressIsNotAdvertised(t *testing.T) {
	lab.Beside(t)
	l := lab.New(t, 2)
	a, b := l.Host(1), l.Host(2)
	a.Shell("ip addr add fd77::1/64 dev eth0 nodad")
	b.Shell("cd /proc/sys/net/ipv6/conf/eth0; echo 2 >use_tempaddr; echo 0 >accept_dad; ip addr add fd77::2/64 dev eth0 nodad mngtmpaddr")
	lab.Eventually(t, addressTimeout, func() error {
		if route := b.Shell("ip route get fd77::1"); strings.Contains(route, "src fd77::2 ") {
			return fmt.Errorf("the source is not a temporary address: %s", route)
		}
		return nil
	})
	seed, member := a.Start("-join", "[fd77::1]:7946"), b.Start("-join", "[fd77::1]:7946")
	awaitAddress(t, seed, "h2", "[fd77::2]")
	checkChanges(t, member, 0)
}

func TestTunnelReconnects(t *testing.T) {
	lab.Beside(t)
	_, a, b := newTunnel(t)
	openTunnel(a)
	openTunnel(b)
	seed, member := a.Start("-join", seedInTunnel), b.Start("-join", seedInTunnel)
	member.Voters(addressTimeout, 2, 1)
	b.Shell("ip addr flush dev tailscale0")
	awaitMessage(t, member, "lacks its advertised address")
	suite.AwaitMember(t, seed, "h2", "failed", addressTimeout)
	if r := member.Run("doctor"); !strings.Contains(r.Out, "none of its interfaces has that address") {
		t.Errorf("doctor does not name the missing address: %s%s", r.Out, r.Err)
	}
	openTunnel(b)
	awaitAddress(t, seed, "h2", "100.64.0.2")
	checkChanges(t, member, 0)
}

// With -advertise, the first server does not switch to the address at which it is joined.
func TestAdvertiseSettingWins(t *testing.T) {
	lab.Beside(t)
	l := lab.New(t, 2)
	l.Host(1).Shell("ip addr add %s/24 dev eth0", l.SpareIP(1))
	first := l.Host(1).Start("-advertise", l.SpareIP(1))
	awaitAddress(t, l.Host(2).Start("-join", l.Host(1).IP), "h1", l.SpareIP(1))
	checkChanges(t, first, 0)
}
