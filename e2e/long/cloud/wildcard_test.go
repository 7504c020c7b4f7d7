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

	"meshnode/e2e/fixture"
	"meshnode/e2e/lab"
	"meshnode/e2e/suite"
)

// zone is shop.test. Each file NAME=VALUE in its folder is a TXT record. It has no SOA record, as some resolvers hide that.
type zone struct {
	dir     string
	servers map[string]string // addresses by name
}

// propagation is the age from which the slow name server, which the CA asks, has a record. The other has it at once.
const propagation = 10 * time.Second

func (z zone) records() []string {
	files, _ := filepath.Glob(filepath.Join(z.dir, "*=*"))
	return files
}

func (z zone) answers(q dnsmessage.Question, delay time.Duration) (out []dnsmessage.ResourceBody) {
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
	nameserver.Start(t, l, l.SpareIP(1), func(q dnsmessage.Question) []dnsmessage.ResourceBody { return z.answers(q, 0) })
	nameserver.Start(t, l, l.ClientIP(), func(q dnsmessage.Question) []dnsmessage.ResourceBody { return z.answers(q, propagation) })
	return z
}

// wildcardServed waits until the servers have a wildcard certificate that ends after the given time, and returns its end.
func wildcardServed(s *suite.Segment, nodes []*lab.Node, after time.Time) (end time.Time) {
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
	s.Shows(first, "meshnode set acme_dns=<program>")
	first.Must("set", "acme_dns="+hook)
	s.Shows(first, "h3 cannot run %s", hook)
	fixture.WriteExecutable(t, hook, []byte(`#!/bin/sh
[ -z "$MESHNODE_KEY" ] || exit 9
[ -d "$1" ] || { echo "no zone $1" >&2; exit 3; }
case $2 in add) touch "$1/$3=$4" ;; remove) rm -f "$1/$3=$4" ;; esac
`), 0o755)
	first.Must("set", "acme_dns="+hook+" wrong")
	s.Shows(first, `exit code 3: "no zone wrong"`)
	first.Must("set", "acme_dns="+hook+" "+z.dir)
	issued := wildcardServed(s, s.Nodes, time.Time{})

	leader := s.Whole()
	leader.Kill()
	renewed := wildcardServed(s, s.Others(leader), issued)
	leader.Restart()

	leader = s.Whole()
	var orphans []string
	lab.Eventually(t, 2*time.Minute, func() error { orphans = z.records(); return suite.AtLeast(len(orphans), 1) })
	leader.Kill()
	wildcardServed(s, s.Others(leader), renewed)
	if slices.Contains(z.records(), orphans[0]) || len(z.records()) > 1 || ca.Said("INVALID") > 0 {
		t.Errorf("records left: %v; failed validations: %d", z.records(), ca.Said("INVALID"))
	}
	t.Logf("%d certificates\n%s", ca.Said("Issued certificate"), s.Others(leader)[0].RunBy(lab.Binary(t), "cert", "list").Out)
}
