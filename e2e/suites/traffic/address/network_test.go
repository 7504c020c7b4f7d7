package address

import (
	"errors"
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/fixture"
	"meshnode/e2e/support/suite"
)

// The floating address must not become the source address when a network restart adds the server's own address after it. Many rented
// servers have this setup: a /32 and an on-link gateway.
func TestAddressIsNotTheSourceAfterANetworkRestart(t *testing.T) {
	lab.Beside(t)
	s := suite.NewEmptySegment(t, 1)
	s.AddPublicNetwork()
	n, ip := s.Cluster()[0], lab.PublicIP(100)
	s.Nodes = append(s.Nodes, n)
	n.Must("set", "address="+ip+"@eth1")
	s.Owner(ip)
	n.Shell("ip -4 addr flush dev eth1")
	s.Owner(ip)
	n.Shell("ip addr add %s/32 dev eth1; ip route add default via %s dev eth1 onlink", lab.PublicIP(1), lab.PublicIP(254))
	lab.Eventually(t, 30*time.Second, func() error {
		if route := n.Shell("ip route get 198.51.100.1"); !strings.Contains(route, "src "+lab.PublicIP(1)+" ") || !n.HasIP(ip) {
			return fmt.Errorf("want the server's own source beside the floating address: %s", route)
		}
		return nil
	})
}

// A floating address works on an interface where the server has no address, as with a provider's extra subnet, once it is given a prefix
// length.
func TestAddressOutsideTheServersNetworks(t *testing.T) {
	lab.Beside(t)
	s := suite.NewEmptySegment(t, 1)
	s.AddPublicNetwork()
	n, v4, v6 := s.Cluster()[0], lab.PublicIP(100), "fd78::100"
	n.Must("start", "-n", "web", "-i", "1", "-mode", "port", "-port", "8080", fixture.GoProgram(t))
	n.Shell("ip -4 addr flush dev eth1; ip route add default via %s; sysctl -qw net.ipv4.conf.all.rp_filter=1", s.ClientIP())
	n.Must("set", "address="+v4+"@eth1,"+v6+"@eth1")
	for _, ip := range []string{v4, v6} {
		s.AwaitStatus(n, "%s may not answer: h1 has no route to its network through eth1", ip)
	}
	n.Must("set", "address="+v4+"/24@eth1,"+v6+"/64@eth1")
	s.AwaitResponse(v4)
	lab.Eventually(t, 30*time.Second, func() error {
		if out := n.Must("status").Out; strings.Contains(out, "may not answer") {
			return errors.New(out)
		}
		return nil
	})
	n.Must("set", "address=")
	lab.Eventually(t, time.Minute, func() error {
		if routes := n.Shell("ip route show dev eth1; ip route get fd78::1 2>/dev/null || true"); routes != "" {
			return fmt.Errorf("the routes outlive their addresses: %s", routes)
		}
		return nil
	})
}

// Another machine's address is respected even if a local interface has the same MAC, as with keepalived's use_vmac.
func TestAddressOfAMachineWithTheSameVirtualMAC(t *testing.T) {
	lab.Beside(t)
	const virtual = "00:00:5e:00:01:33"
	s := suite.NewSegment(t, 1)
	n, ip := s.Nodes[0], s.SpareIP(0)
	for _, h := range []*lab.Host{n.Host, s.Observer} {
		h.Shell("ip link add vrrp.51 link eth0 address %s type macvlan mode private; sysctl -qw net.ipv4.conf.all.arp_ignore=1", virtual)
		h.Shell("sysctl -qw net/ipv6/conf/vrrp.51/disable_ipv6=1; ip link set vrrp.51 up")
	}
	s.Observer.Shell("ip addr add %s/32 dev vrrp.51", ip)
	n.Must("set", "address="+ip)
	s.AwaitStatus(n, "%s is held by the foreign machine %s", ip, virtual)
	s.Observer.Shell("ip link del vrrp.51")
	s.AwaitResponse(ip)
}

// UDP replies must come from the address that the client used, because a connected socket drops all others.
func TestDatagramsAreAnsweredFromTheAddress(t *testing.T) {
	lab.Beside(t)
	lab.NeedNode(t)
	for _, direct := range []string{"auto", "off"} {
		t.Run("direct "+direct, func(t *testing.T) {
			s := suite.NewEmptySegment(t, 1)
			s.AddIPv6()
			n, v4, v6 := s.Cluster("-direct", direct)[0], s.SpareIP(0), "fd77::100"
			n.Must("start", "-n", "before", "-i", "2", lab.App(t, "udp.js"))
			awaitEcho(s, n.IP, "3002")
			n.Must("set", "address="+v4+","+v6)
			n.Must("start", "-n", "after", "-i", "2", lab.App(t, "udp6.js"))
			n.Must("reload", "before")
			awaitEcho(s, v4, "3002")
			awaitEcho(s, n.IP, "3002")
			awaitEcho(s, v4, "3003")
			awaitEcho(s, v6, "3003")
			s.RestartNodeProcess(n)
			awaitEcho(s, v4, "3002")
		})
	}
}

// A log collector needs its clients' addresses, and sends nothing back.
func TestAppThatOnlyListensSeesItsClients(t *testing.T) {
	lab.Beside(t)
	lab.NeedNode(t)
	s := suite.NewEmptySegment(t, 1)
	n := s.Cluster()[0]
	n.Must("set", "address="+s.SpareIP(0))
	n.Must("start", "-n", "syslog", "-i", "2", fixture.Script(t, "syslog.js",
		"require('dgram').createSocket('udp4').on('message', (text, from) => console.log('from', from.address)).bind(5514)"))
	lab.Eventually(t, time.Minute, func() error {
		c, err := s.DialContext(t.Context(), "udp", s.SpareIP(0)+":5514")
		if err != nil {
			return err
		}
		defer c.Close()
		_, err = c.Write([]byte("x"))
		if log := n.Must("logs", "-lines", "5", "syslog").Out; !strings.Contains(log, "from "+s.ClientIP()) {
			return errors.Join(errors.New("the app has logged: "+log), err)
		}
		return nil
	})
}

func awaitEcho(s *suite.Segment, ip, port string) {
	s.T.Helper()
	lab.Eventually(s.T, 30*time.Second, func() error {
		c, err := s.DialContext(s.T.Context(), "udp", net.JoinHostPort(ip, port))
		if err != nil {
			return err
		}
		defer c.Close()
		_, writeErr := c.Write([]byte("x"))
		deadlineErr := c.SetReadDeadline(time.Now().Add(time.Second))
		_, readErr := c.Read(make([]byte, 64))
		return errors.Join(writeErr, deadlineErr, readErr)
	})
}
