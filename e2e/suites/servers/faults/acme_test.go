package faults

import (
	"context"
	"crypto/tls"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/suite"
)

// startAuthority starts a test CA on h and returns it with the file of its HTTPS certificate. sites maps host names to server IPs.
func startAuthority(t *testing.T, h *lab.Host, sites map[string]string) (*suite.Authority, string) {
	t.Helper()
	return suite.StartAuthority(t, h, sites, 90*24*time.Hour)
}

// checkCertificate returns an error unless h presents a certificate for site.
func checkCertificate(l *lab.Lab, h *lab.Host, site string) error {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	raw, err := l.DialContext(ctx, "tcp", h.IP+":443")
	if err != nil {
		return err
	}
	defer raw.Close()
	c := tls.Client(raw, &tls.Config{ServerName: site, InsecureSkipVerify: true}) // the CA's root changes on each start
	if err := c.HandshakeContext(ctx); err != nil {
		return err
	}
	return c.ConnectionState().PeerCertificates[0].VerifyHostname(site)
}

// Three sites, each validated at a different server, get certificates although the leader is killed during an order. A fourth server serves
// them right after joining.
func TestCertificatesByACME(t *testing.T) {
	suite.Covers(t, 47)
	lab.Beside(t)
	lab.NeedNode(t)
	l := lab.New(t, 4)
	if !l.Spaces() {
		t.Skip("needs network namespaces")
	}
	sites := make(map[string]string)
	var flags []string
	for i := range 3 {
		site := fmt.Sprintf("site%d.example.com", i+1)
		sites[site] = l.Host(i + 1).IP
		flags = append(flags, "-host", site)
	}
	ca, root := startAuthority(t, l.Host(4), sites)
	var nodes []*lab.Node
	for i := range 3 {
		n := l.Host(i+1).Prepare("-join", l.Host(1).IP)
		n.Env = []string{"SSL_CERT_FILE=" + root}
		n.Restart()
		nodes = append(nodes, n)
	}
	nodes[0].Voters(30*time.Second, 3, 3)
	nodes[0].Must("set", "acme_ca=https://"+l.Host(4).Name+":14000/dir")
	// Nothing may delay the kill: a certificate that the CA has issued and the leader has not fetched is ordered again.
	leader, others := suite.LeaderOf(t, nodes)
	nodes[0].Must("start", append([]string{"-detach", "-n", "sites", "-i", "1"}, append(flags, lab.App(t, "plain.js"))...)...)
	lab.Eventually(t, 30*time.Second, func() error { return suite.AtLeast(ca.CountLogged("Added order"), 1) })
	leader.Kill()
	leader.Restart() // the CA validates one site there
	begun := time.Now()
	lab.Eventually(t, 2*time.Minute, func() error {
		for site := range sites {
			for _, n := range nodes {
				if err := checkCertificate(l, n.Host, site); err != nil {
					return fmt.Errorf("%s at %s: %w", site, n.Name, err)
				}
			}
		}
		return nil
	})
	orders, issued := ca.CountLogged("Added order"), ca.CountLogged("Issued certificate")
	suite.Measured(t, 47, "%d certificates for 3 sites, the last %.0f s after the kill", issued, time.Since(begun).Seconds())
	if issued != 3 || orders > 2*len(sites) { // unlike Let's Encrypt, the test CA does not reuse an interrupted order
		t.Errorf("%d orders, %d certificates\n%s", orders, issued, ca.Text.String())
	}

	h := l.AddHost()
	n := h.Prepare("-join", others[0].IP)
	n.Env = []string{"SSL_CERT_FILE=" + root}
	n.Restart()
	lab.Eventually(t, 20*time.Second, func() error {
		s, err := others[0].Status()
		if err != nil {
			return err
		}
		for _, m := range s.Members {
			if m.Node == h.Name {
				return nil
			}
		}
		return fmt.Errorf("%s is no member", h.Name)
	})
	begun = time.Now()
	lab.Eventually(t, 20*time.Second, func() error { return checkCertificate(l, h, "site1.example.com") })
	t.Logf("a fourth server serves a certificate %s after it has joined", time.Since(begun).Round(time.Millisecond))
	if out := n.Output(); strings.Contains(out, "PRIVATE KEY") {
		t.Errorf("a key is in the log: %s", out)
	}
}

// A restored cluster serves the certificate that a CA gave to the lost one, and orders none.
func TestOrderedCertificateIsRestored(t *testing.T) {
	lab.Beside(t)
	lab.NeedNode(t)
	l := lab.New(t, 3)
	if !l.Spaces() {
		t.Skip("needs network namespaces")
	}
	const site = "shop.example.com"
	ca, root := startAuthority(t, l.Host(3), map[string]string{site: l.Host(1).IP})
	var nodes []*lab.Node
	for i := range 2 {
		n := l.Host(i + 1).Prepare()
		n.Env = []string{"SSL_CERT_FILE=" + root}
		n.Restart()
		n.Voters(30*time.Second, 1, 1)
		nodes = append(nodes, n)
	}
	file := filepath.Join(t.TempDir(), "backup.snap")
	nodes[0].Must("set", "acme_ca=https://"+l.Host(3).Name+":14000/dir")
	nodes[0].Must("start", "-settle", "0", "-i", "1", "-host", site, lab.App(t, "plain.js"))
	lab.Eventually(t, time.Minute, func() error { return checkCertificate(l, nodes[0].Host, site) })
	nodes[0].Must("snapshot", "save", file)
	nodes[0].Kill()
	orders := ca.CountLogged("Added order")
	nodes[1].Must("snapshot", "restore", "-yes", file)
	if err := checkCertificate(l, nodes[1].Host, site); err != nil || ca.CountLogged("Added order") != orders {
		t.Errorf("%v; the CA has %d orders, and had %d", err, ca.CountLogged("Added order"), orders)
	}
}
