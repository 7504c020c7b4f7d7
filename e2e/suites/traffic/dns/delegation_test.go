package dns

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/lab/internet"
	"meshnode/e2e/support/fixture"
	"meshnode/e2e/support/suite"
)

func TestResolversGetEveryKindOfAnswer(t *testing.T) {
	lab.Beside(t)
	s := newSite(t)
	for _, r := range append(s.Resolvers(), internet.StartTCPResolver(t, s.Lab), internet.StartCaseMixingResolver(t, s.Lab)) {
		mixed, err := r.Lookup("ShOp.eXample.COM")
		servers, serversErr := r.Client().LookupNS(t.Context(), clusterName+".")
		if errors.Join(err, serversErr) != nil || len(mixed) != 3 || len(servers) != 3 {
			t.Fatalf("%s: %v and %v: %v, %v", r.Name, mixed, servers, err, serversErr)
		}
		_, missingName := r.Lookup("a.b." + clusterName)
		_, missingType := r.Client().LookupTXT(t.Context(), siteName+".")
		for _, err := range []error{missingName, missingType} {
			dnsErr, isDNS := errors.AsType[*net.DNSError](err)
			if !isDNS || !dnsErr.IsNotFound {
				t.Errorf("%s: want a negative answer, got %v", r.Name, err)
			}
		}
	}
	// Resolvers may now hold the name servers of the zone itself, in place of the provider's.
	s.nodes[2].Detach()
	s.nodes[2].DetachPublic()
	s.awaitNamed(s.nodes[:2]...)
}

func TestNewServerBehindNATGetsVisitors(t *testing.T) {
	lab.Beside(t)
	s := newSite(t)
	h := s.AddHost()
	h.JoinPublicNetwork()
	// The server does not know its public address. Another resolver holds port 53 on its loopback address, as systemd-resolved does.
	public := lab.PublicIP(100)
	h.Shell(`ip address flush dev eth1; ip address add 100.64.0.1/32 dev eth1; ip route add 192.0.2.0/24 dev eth1
		ip route add local %[1]s dev lo table 100; ip neighbour add proxy %[1]s dev eth1; ip route add %[1]s dev lo
		sysctl -qw net.ipv4.ip_forward=1
		nft 'add table ip nat; add chain ip nat in { type nat hook prerouting priority -100; }
		add chain ip nat out { type nat hook postrouting priority 100; }
		add rule ip nat in ip daddr %[1]s dnat to 100.64.0.1; add rule ip nat out oifname eth1 snat to %[1]s'`, public)
	stub := h.Command("node", "-e", "dgram.createSocket('udp4').bind(53, '127.0.0.53'); net.createServer().listen(53, '127.0.0.53')")
	err := stub.Start()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _, _ = stub.Process.Kill(), stub.Wait() })
	n := s.startNode(h, nil)
	s.awaitOutput("status", n.Name+" knows no public IPv4 address", "MESHNODE_TAG=ipv4=ADDRESS")

	err = n.Stop(patience)
	if err != nil {
		t.Fatal(err)
	}
	n.Env = []string{"MESHNODE_TAG=ipv4=" + public}
	n.Restart()
	took := lab.Eventually(t, patience, func() error {
		addrs, err := s.BIND.Lookup(siteName)
		return errors.Join(err, suite.AtLeast(strings.Count(fmt.Sprint(addrs), public), 1))
	})
	suite.CheckTime(t, "in DNS", took, 30*time.Second)
}

func TestUserIsGuidedToTheRightRecords(t *testing.T) {
	lab.Beside(t)
	s := newServers(t)
	s.startCluster()
	s.startApp()
	s.Provider.Add("old.example.com A " + s.nodes[0].PublicIP())
	s.nodes[0].Must("start", "-n", "old", "-i", "1", "-host", "old.example.com", "-tls", "off", "-mode", "port", lab.App(t, "port.js"))
	s.awaitOutput("doctor", "plain address records are the only way to old.example.com", "meshnode set dns="+clusterName)

	s.nodes[0].Must("set", "dns="+clusterName)
	s.awaitOutput("doctor", clusterName+" is not delegated", "mesh-ns3.example.com A "+s.nodes[2].PublicIP(),
		"replace them with: old.example.com CNAME "+clusterName)
	s.Provider.Add(fmt.Sprintf("%[1]s NS a.example.com\n%[1]s NS b.example.com\n%[1]s NS c.example.com\n"+
		"a.example.com A %s\nb.example.com A %s",
		clusterName, s.nodes[1].PublicIP(), lab.PublicIP(99)))
	s.nodes[1].Shell("nft 'add table inet wall; add chain inet wall in { type filter hook input priority 0; }; " +
		"add rule inet wall in udp dport 53 drop'")
	s.awaitOutput("doctor", "leads to "+lab.PublicIP(99)+", which is no permanent server", `must be "DNS only"`,
		"c.example.com, a name server of "+clusterName+", has no address",
		"is delegated to 1 of 3 servers", "h2 does not answer for "+clusterName)
	s.awaitOutput("status", "h2 does not answer at "+s.nodes[1].PublicIP()+", port 53")
	s.awaitHealth(s.nodes[1], http.StatusServiceUnavailable, "no_public_link")
	said := s.nodes[0].Must("set", "dns=off").Err
	if !strings.Contains(said, "to undo that: meshnode set dns="+clusterName) {
		t.Error(said)
	}
	s.awaitHealth(s.nodes[1], http.StatusOK, "ok")
}

func TestCertificateIsIssuedAndRenewedWithOneServerOff(t *testing.T) {
	lab.Beside(t)
	s := newServers(t)
	ca := s.AddHost()
	ca.JoinPublicNetwork()
	ca.NameServer(s.BIND.Host.PublicIP())
	_, caCert := suite.StartAuthority(t, ca, nil, 30*time.Second)
	s.startCluster("SSL_CERT_FILE=" + caCert)
	s.nodes[0].Must("set", "acme_ca=https://"+ca.Name+":14000/dir")
	dir := t.TempDir()
	fixture.WriteFile(t, filepath.Join(dir, "server.js"), "require('http').createServer((q, r) => r.end()).listen(3000)")
	deploy := s.nodes[0].Command(lab.Binary(t), "deploy", "-data-dir", s.nodes[0].Dir, "-n", "shop", "-i", "1", "-host", siteName,
		"server.js")
	deploy.Dir = dir
	said, err := deploy.CombinedOutput()
	if err != nil || !strings.Contains(string(said), "meshnode set dns="+clusterName) {
		t.Fatalf("%v\n%s", err, said)
	}
	s.nodes[0].Must("set", "dns="+clusterName)
	s.nodes[2].Detach()
	s.nodes[2].DetachPublic()
	s.awaitOutput("members", "failed")
	s.Provider.Add(string(said))

	serials := make(map[string]bool)
	lab.Eventually(t, 2*patience, func() error {
		state, err := fetchCertificate(s.Unbound.NewVisitor(false))
		if err != nil {
			return err
		}
		serials[state.PeerCertificates[0].SerialNumber.String()] = true
		return errors.Join(state.PeerCertificates[0].VerifyHostname(siteName), suite.AtLeast(len(serials), 2))
	})
}

func fetchCertificate(visitor *http.Client) (*tls.ConnectionState, error) {
	response, err := visitor.Get("https://" + siteName) //nolint:noctx // the client has a timeout
	if err != nil {
		return nil, err
	}
	return response.TLS, response.Body.Close()
}
