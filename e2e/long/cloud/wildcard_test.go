package cloud

import (
	"crypto/tls"
	"fmt"
	"maps"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"meshnode/e2e/lab/nameserver"

	"golang.org/x/net/dns/dnsmessage"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/fixture"
	"meshnode/e2e/support/suite"
)

// zone is the fake DNS zone shop.test. Each file NAME=VALUE in dir is a TXT record. There is no SOA record, because some resolvers hide it.
type zone struct {
	dir     string
	servers map[string]string // addresses by name
}

// propagationDelay is the time a record takes to reach the slow name server, which the CA queries. The fast one has no delay.
const propagationDelay = 10 * time.Second

func (z zone) records() []string {
	files, _ := filepath.Glob(filepath.Join(z.dir, "*=*"))
	return files
}

func (z zone) resolve(q dnsmessage.Question, delay time.Duration) (out []dnsmessage.ResourceBody) {
	switch name := strings.TrimSuffix(q.Name.String(), "."); {
	case name == "shop.test" && q.Type == dnsmessage.TypeNS:
		for _, server := range slices.Sorted(maps.Keys(z.servers)) {
			out = append(out, &dnsmessage.NSResource{NS: dnsmessage.MustNewName(server + ".")})
		}
	case z.servers[name] != "" && q.Type == dnsmessage.TypeA:
		out = append(out, &dnsmessage.AResource{A: [4]byte(net.ParseIP(z.servers[name]).To4())})
	case q.Type == dnsmessage.TypeTXT:
		for _, file := range z.records() {
			value, ok := strings.CutPrefix(filepath.Base(file), name+"=")
			if info, err := os.Stat(file); ok && err == nil && time.Since(info.ModTime()) > delay {
				out = append(out, &dnsmessage.TXTResource{TXT: []string{value}})
			}
		}
	}
	return out
}

func startZone(t *testing.T, l *lab.Lab) zone {
	t.Helper()
	z := zone{t.TempDir(), map[string]string{
		"dead.shop.test": l.SpareIP(2), "fast.shop.test": l.SpareIP(1), "slow.shop.test": l.ClientIP()}}
	if err := l.Inside(exec.Command("ip", "addr", "add", l.SpareIP(1)+"/24", "dev", "br0").Run); err != nil {
		t.Fatal(err)
	}
	nameserver.Start(t, l, l.SpareIP(1), func(q dnsmessage.Question) []dnsmessage.ResourceBody { return z.resolve(q, 0) })
	nameserver.Start(t, l, l.ClientIP(), func(q dnsmessage.Question) []dnsmessage.ResourceBody { return z.resolve(q, propagationDelay) })
	return z
}

// awaitWildcard waits until the nodes serve a wildcard certificate that expires after the given time, and returns its expiry.
func awaitWildcard(s *suite.Segment, nodes []*lab.Node, after time.Time) (end time.Time) {
	s.T.Helper()
	for _, n := range nodes {
		lab.Eventually(s.T, 3*time.Minute, func() error {
			raw, err := s.Dial(n.IP+":443", time.Now().Add(time.Second))
			if err != nil {
				return err
			}
			defer raw.Close()
			c := tls.Client(raw, &tls.Config{ServerName: "any.shop.test", InsecureSkipVerify: true}) // the CA's root is new
			if err := c.HandshakeContext(s.T.Context()); err != nil {
				return err
			}
			leaf := c.ConnectionState().PeerCertificates[0]
			if end = leaf.NotAfter; !end.After(after) || !slices.Equal(leaf.DNSNames, []string{"*.shop.test"}) {
				return fmt.Errorf("%s serves %v until %s", n.Name, leaf.DNSNames, end)
			}
			return nil
		})
	}
	return end
}

// A wildcard certificate is issued through the hook and renewed. The leader is killed between the two, and the next
// leader in the middle of the second renewal.
func TestWildcardCertificate(t *testing.T) {
	beginCloudTest(t)
	s := suite.NewEmptySegment(t, 4)
	z := startZone(t, s.Lab)
	s.Host(4).NameServer(s.ClientIP())
	ca, root := suite.StartAuthority(t, s.Host(4), nil, time.Minute)
	for i := range 3 {
		n := s.Host(i+1).Prepare("-join", s.Host(1).IP)
		n.NameServer(s.ClientIP())
		n.Env = []string{"SSL_CERT_FILE=" + root}
		n.Restart()
		s.Nodes = append(s.Nodes, n)
	}
	first, hook := s.Nodes[0], filepath.Join(t.TempDir(), "txt")
	first.Voters(time.Minute, 3, 3)
	first.Must("set", "acme_ca=https://h4:14000/dir")
	first.Must("start", "-n", "shop", "-i", "1", "-host", "*.shop.test", lab.App(t, "plain.js"))
	s.AwaitStatus(first, "meshnode set acme_dns=<program>")
	first.Must("set", "acme_dns="+hook)
	s.AwaitStatus(first, "h3 cannot run %s", hook)
	fixture.WriteExecutable(t, hook, []byte(`#!/bin/sh
[ -z "$MESHNODE_KEY" ] || exit 9
[ -d "$1" ] || { echo "no zone $1" >&2; exit 3; }
case $2 in add) touch "$1/$3=$4" ;; remove) rm -f "$1/$3=$4" ;; esac
`), 0o755)
	first.Must("set", "acme_dns="+hook+" wrong")
	s.AwaitStatus(first, `exit code 3: "no zone wrong"`)
	first.Must("set", "acme_dns="+hook+" "+z.dir)
	issued := awaitWildcard(s, s.Nodes, time.Time{})

	leader := s.AwaitHealthy()
	leader.Kill()
	renewed := awaitWildcard(s, s.Others(leader), issued)
	leader.Restart()

	leader = s.AwaitHealthy()
	var orphans []string
	lab.Eventually(t, 2*time.Minute, func() error { orphans = z.records(); return suite.AtLeast(len(orphans), 1) })
	leader.Kill()
	awaitWildcard(s, s.Others(leader), renewed)
	if slices.Contains(z.records(), orphans[0]) || len(z.records()) > 1 || ca.CountLogged("INVALID") > 0 {
		t.Errorf("records left: %v; failed validations: %d", z.records(), ca.CountLogged("INVALID"))
	}
	t.Logf("%d certificates\n%s", ca.CountLogged("Issued certificate"), s.Others(leader)[0].RunBy(lab.Binary(t), "cert", "list").Out)
}
