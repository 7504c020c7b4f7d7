package address

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/fixture"
	"meshnode/e2e/support/suite"
	"meshnode/node/portable/api"
)

// An IPv4 and an IPv6 address are taken over from another machine, and survive a crash and an orderly stop.
func TestAddressFollowsTheLivingServers(t *testing.T) {
	lab.Beside(t)
	s := suite.NewSegment(t, 3)
	s.AddIPv6()
	v4, v6, first := s.SpareIP(0), "fd77::100", s.Nodes[0]
	if r := first.Run("set", "address="+s.Nodes[1].IP); r.Code == 0 || !strings.Contains(r.Err, "is the address of the server h2") {
		t.Errorf("a server's own address: %+v", r)
	}
	s.Observer.Shell("ip addr add %s/24 dev eth0; ip addr add %s/64 dev eth0 nodad", v4, v6)
	first.Must("set", "address="+v4+","+v6)
	for _, ip := range []string{v4, v6} {
		s.AwaitStatus(first, "%s is held by the foreign machine %s", ip, s.Observer.Shell("cat /sys/class/net/eth0/address"))
	}
	s.Observer.Shell("ip addr del %s/24 dev eth0; ip addr del %s/64 dev eth0", v4, v6)
	for _, ip := range []string{v4, v6} {
		s.AwaitResponse(ip)
		s.AwaitStatus(first, "%s on %s (eth0)", ip, s.Owner(ip).Name)
	}
	if route := s.Owner(v6).Shell("ip route get fd77::101"); strings.Contains(route, v6) {
		t.Errorf("the floating address is the source of outgoing connections: %s", route)
	}
	crashed := s.Owner(v6)
	crashed.Kill()
	s.AwaitResponse(v6)
	s.AwaitResponse(v4)
	stopped := s.Owner(v4)
	if err := stopped.Stop(time.Minute); err != nil {
		t.Fatal(err)
	}
	for _, ip := range []string{v4, v6} {
		s.AwaitResponse(ip)
		if n := s.Owner(ip); n == crashed || n == stopped {
			t.Errorf("%s is still on %s", ip, n.Name)
		}
	}
}

// The node reports why it cannot hold an address, and leaves one alone that another program, such as keepalived, has configured.
func TestAddressThatCannotBeHeld(t *testing.T) {
	lab.Beside(t)
	s := suite.NewSegment(t, 1)
	n, ip := s.Nodes[0], s.SpareIP(0)
	broadcast := strings.TrimSuffix(ip, "100") + "255"
	n.Shell("ip addr add %s/32 dev eth0", ip)
	n.Must("set", "-json", "address="+ip+",192.0.2.1,192.0.2.2@eth7,192.0.2.3@lo,192.0.2.4@eth0,"+broadcast)
	for address, why := range map[string]string{ip: "another program has configured it", "192.0.2.1": "no interface is in its network",
		"192.0.2.2": "the interface does not exist", "192.0.2.3": "lo does not use ARP", broadcast: "it is the network or broadcast"} {
		s.AwaitStatus(n, "%s cannot move to h1: %s", address, why)
	}
	s.AwaitStatus(n, "192.0.2.4 on h1 (eth0)")
	n.Must("set", "address=")
	lab.Eventually(t, 30*time.Second, func() error {
		if n.HasIP("192.0.2.4") {
			return fmt.Errorf("the address outlives its setting")
		}
		return nil
	})
	if out := n.Shell("ip addr show to %s", ip); !strings.Contains(out, "valid_lft forever") {
		t.Errorf("the other program's address was changed: %q", out)
	}
}

// A server that joins through the floating address must not advertise it when its node process restarts as the owner.
func TestAddressIsNeverAdvertised(t *testing.T) {
	lab.Beside(t)
	s := suite.NewSegment(t, 1)
	ip := s.SpareIP(0)
	s.Nodes[0].Must("set", "address="+ip)
	second := s.Observer.Start("-join", ip+":7946")
	second.Voters(time.Minute, 2, 1)
	if err := s.Nodes[0].Stop(time.Minute); err != nil {
		t.Fatal(err)
	}
	s.AwaitStatus(second, "%s on h2", ip)
	s.RestartNodeProcess(second)
	s.AwaitStatus(second, "%s on h2", ip)
	status, err := second.Status()
	if err != nil || slices.ContainsFunc(status.Members, func(m api.MemberStatus) bool { return m.Addr == ip+":7946" }) {
		t.Errorf("members %+v, %v", status.Members, err)
	}
}

// The capabilities of the systemd unit suffice, also for the next node process, and workers do not inherit them.
func TestAddressPrivileges(t *testing.T) {
	lab.Beside(t)
	s := suite.NewEmptySegment(t, 2)
	unit, err := os.ReadFile("../../../../deploy/meshnode.service")
	if err != nil {
		t.Fatal(err)
	}
	n := s.StartAsService(s.Host(1), string(regexp.MustCompile(`AmbientCapabilities=(.*)`).FindSubmatch(unit)[1]))
	s.StartAsService(s.Host(2), "CAP_NET_BIND_SERVICE") // the unit of an earlier release
	n.Voters(time.Minute, 2, 1)
	site := filepath.Join(filepath.Dir(n.Dir), "site")
	n.Shell("install -d -m 755 %s", site)
	for _, line := range [][]string{
		{"start", "-settle", "0s", "-n", "web", "-i", "1", "-mode", "port", "-port", "8080", fixture.GoProgram(t)},
		{"serve", "-n", "files", site, "8081"},
	} {
		if r := n.RunIn(site, lab.Binary(t), line...); r.Code != 0 {
			t.Fatalf("%v: %+v", line, r)
		}
	}
	s.RestartNodeProcess(n)
	n.Voters(time.Minute, 2, 1)
	n.Must("set", "address="+s.SpareIP(0))
	s.AwaitResponse(s.SpareIP(0))
	s.AwaitStatus(n, "cannot move to h2: the node lacks CAP_NET_ADMIN")
	workers, err := n.Workers()
	if err != nil || len(workers) == 0 {
		t.Fatalf("workers %+v, %v", workers, err)
	}
	for _, w := range workers {
		if w.App == "files" && w.PID == 0 { // a static site runs within the node
			continue
		}
		const bindService = "0000000000000400"
		if sets := n.Shell("grep -E '^Cap(Inh|Prm|Eff|Amb)' /proc/%d/status", w.PID); strings.Count(sets, bindService) != 4 {
			t.Errorf("the worker of %s on %s has\n%s", w.App, w.Node, sets)
		}
	}
}

func TestAddressLeavesAServerWhosePortIsTaken(t *testing.T) {
	lab.Beside(t)
	s := suite.NewSegment(t, 2)
	ip := s.SpareIP(0)
	s.Nodes[0].Must("set", "address="+ip)
	s.AwaitResponse(ip)
	owner := s.Owner(ip)
	s.Daemon(owner.Host, `exec node -e "require('net').createServer().listen(8099, '127.0.0.1')"`).Restart()
	lab.Eventually(t, time.Minute, func() error { return owner.Command("sh", "-c", "ss -ltn | grep -q :8099").Run() })
	owner.Must("start", "-detach", "-n", "other", "-i", "1", "-port", "8099", "-mode", "port",
		`node -e "require('http').createServer((q, r) => r.end()).listen(process.env.PORT, '127.0.0.1')"`)
	s.AwaitStatus(owner, "%s on %s (eth0)", ip, s.Others(owner)[0].Name)
}
