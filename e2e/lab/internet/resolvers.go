package internet

import (
	"context"
	"fmt"
	"net"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/fixture"
)

// Internet is the running name servers.
type Internet struct {
	Provider      *Provider
	Unbound, BIND Resolver
}

// Resolver is a recursive name server on a host of its own.
type Resolver struct {
	Name string
	Host *lab.Host
	lab  *lab.Lab
}

// Both minimise the names that they ask for (RFC 9156), and do not fall back from that.
const (
	unboundConfig = `server:
 interface: %[2]s
 access-control: 0.0.0.0/0 allow
 directory: "%[1]s"
 root-hints: "root.hints"
 chroot: ""
 username: ""
 pidfile: ""
 use-syslog: no
 do-ip6: no
 module-config: "iterator"
 qname-minimisation-strict: yes
`
	bindConfig = `options { directory "%[1]s"; pid-file none; session-keyfile none; listen-on { %[2]s; }; listen-on-v6 { none; };
  allow-query { any; }; allow-recursion { any; }; dnssec-validation no; qname-minimization strict; };
controls { };
zone "." { type hint; file "root.hints"; };
`
)

// Start needs a lab with a public network.
func Start(t *testing.T, l *lab.Lab) *Internet {
	t.Helper()
	for _, program := range []string{"unbound", "named"} {
		_, err := exec.LookPath(program)
		if err != nil {
			t.Skip("needs: apt-get install unbound bind9")
		}
	}
	return &Internet{Provider: startProvider(t, l), Unbound: startUnbound(t, l, ""),
		BIND: startResolver(t, l, "BIND", bindConfig, "named", "-4", "-g", "-n", "1", "-c")}
}

func startUnbound(t *testing.T, l *lab.Lab, more string) Resolver {
	t.Helper()
	return startResolver(t, l, "Unbound", unboundConfig+more, "unbound", "-d", "-c")
}

// StartTCPResolver adds a resolver that asks other servers only by TCP.
func StartTCPResolver(t *testing.T, l *lab.Lab) Resolver {
	t.Helper()
	return startUnbound(t, l, "tcp-upstream: yes")
}

// StartCaseMixingResolver adds a resolver that mixes the case of names (DNS 0x20). It is not for tests with faults: Unbound takes
// three timeouts for a server that cannot do that, and then spends a minute on comparing the answers of all, the silent ones too.
func StartCaseMixingResolver(t *testing.T, l *lab.Lab) Resolver {
	t.Helper()
	return startUnbound(t, l, "use-caps-for-id: yes")
}

// Resolvers returns both.
func (i *Internet) Resolvers() []Resolver { return []Resolver{i.Unbound, i.BIND} }

func startResolver(t *testing.T, l *lab.Lab, name, config string, command ...string) Resolver {
	t.Helper()
	r, dir := Resolver{name, l.AddHost(), l}, lab.AppDir(t)
	r.Host.JoinPublicNetwork()
	fixture.WriteFile(t, filepath.Join(dir, "root.hints"), ". 3600 NS ns.example.com.\nns.example.com. 3600 A "+l.PublicClientIP()+"\n")
	path := fixture.WriteFile(t, filepath.Join(dir, "config"), fmt.Sprintf(config, dir, r.Host.PublicIP()))
	cmd := r.Host.Command(command[0], append(command[1:], path)...)
	err := cmd.Start()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _, _ = cmd.Process.Kill(), cmd.Wait() })
	lab.Eventually(t, 30*time.Second, func() error {
		_, err := r.Lookup("ns.example.com")
		return err
	})
	return r
}

// Client returns a stub resolver without a cache, at the place of the lab's client.
func (r Resolver) Client() *net.Resolver {
	return &net.Resolver{PreferGo: true, StrictErrors: true, Dial: func(ctx context.Context, network, _ string) (net.Conn, error) {
		return r.lab.DialContext(ctx, network, r.Host.PublicIP()+":53")
	}}
}

// Lookup returns the sorted addresses of a name.
func (r Resolver) Lookup(name string) ([]string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	addrs, err := r.Client().LookupHost(ctx, name+".")
	slices.Sort(addrs)
	return addrs, err
}
