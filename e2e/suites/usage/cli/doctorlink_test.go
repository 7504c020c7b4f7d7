package cli

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/node/portable/api"
)

// awaitFinding waits until doctor reports a finding with the given subject and remedy, and returns the whole diagnosis.
func awaitFinding(t *testing.T, n *lab.Node, subject, remedy string) (d api.Diagnosis) {
	t.Helper()
	lab.Eventually(t, 40*time.Second, func() (err error) {
		if _, err = n.Status(); err != nil {
			return err
		}
		d, _ = runDoctor(t, n, 2)
		if !slices.ContainsFunc(d.Checks, func(c api.Check) bool { return c.Subject == subject && strings.Contains(c.Remedy, remedy) }) {
			return fmt.Errorf("doctor on %s does not say %q: %+v", n.Name, remedy, d.Checks)
		}
		return nil
	})
	return d
}

// Both servers detect that packets above 1400 bytes are dropped in one direction.
func TestDoctorFindsSmallMTU(t *testing.T) {
	lab.Beside(t)
	l, nodes := newFirewallLab(t, 2)
	l.Host(1).Shell("ip link set eth0 gso_max_segs 1")
	block(t, l.Host(2), "iifname eth0 meta length > 1400 drop")
	for _, n := range nodes {
		awaitFinding(t, n, "mtu", "lower the MTU")
	}
}

// Doctor suggests -advertise when h2 has only a private address and h1 reaches it through NAT.
func TestDoctorFindsNAT(t *testing.T) {
	lab.Beside(t)
	l, nodes := newFirewallLab(t, 1)
	h, public := l.AddHost(), l.SpareIP(0)
	h.Shell("ip addr add 192.168.9.2/32 dev eth0; ip route add %s dev eth0 src 192.168.9.2", nodes[0].IP)
	h.Shell(`nft 'add table ip nat
add chain ip nat in { type nat hook prerouting priority -100; }; add rule ip nat in ip daddr %[1]s dnat to 192.168.9.2
add chain ip nat out { type nat hook postrouting priority 100; }; add rule ip nat out oifname eth0 snat to %[1]s'`, public)
	nodes[0].Shell("ip route add %s via %s; ip route add default via %s", public, h.IP, nodes[0].Nobody())
	behind := h.Start("-join", nodes[0].IP+":7946")
	for _, n := range []*lab.Node{behind, nodes[0]} {
		for _, c := range awaitFinding(t, n, "address", "start h2 with -advertise "+public).Checks {
			if c.Subject != "status" && strings.Contains(c.Remedy, "firewall") {
				t.Errorf("doctor on %s blames a firewall: %+v", n.Name, c)
			}
		}
	}
	behind.Kill()
	h.Start("-join", nodes[0].IP+":7946", "-advertise", public).Voters(40*time.Second, 2, 1)
}
