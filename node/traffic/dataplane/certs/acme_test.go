package certs

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"go/build"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"meshnode/mesh"
	"meshnode/store/fsm"
	"meshnode/store/spec"
)

// namespaceEnv is set in the child process that runInNamespace starts.
const namespaceEnv = "MESHNODE_TEST_NAMESPACE"

// runInNamespace reruns the test in a child process with a private network and /etc/hosts, because a CA validates hosts on ports 80 and
// 443. It returns true in the child and false in the parent.
func runInNamespace(t *testing.T, hosts ...string) bool {
	t.Helper()
	if testing.Short() {
		t.Skip("needs root and a test CA")
	}
	if os.Getenv(namespaceEnv) == "" {
		if pebblePath() == "" || os.Getuid() != 0 {
			t.Skip("needs root, and a CA for tests: go install github.com/letsencrypt/pebble/v2/cmd/pebble@v2.10.3")
		}
		c := exec.CommandContext(t.Context(), "/proc/self/exe", "-test.run=^"+t.Name()+"$", "-test.v")
		c.Env = append(os.Environ(), namespaceEnv+"=1")
		c.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNET | syscall.CLONE_NEWNS, Unshareflags: syscall.CLONE_NEWNS, Pdeathsig: syscall.SIGKILL}
		if out, err := c.CombinedOutput(); err != nil {
			t.Errorf("%v\n%s", err, out)
		}
		return false
	}
	file := filepath.Join(t.TempDir(), "hosts")
	if err := os.WriteFile(file, []byte("127.0.0.1 localhost "+strings.Join(hosts, " ")+"\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	if err := unix.Mount(file, "/etc/hosts", "", unix.MS_BIND, ""); err != nil {
		t.Fatal(err)
	}
	s, err := unix.Socket(unix.AF_INET, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer unix.Close(s)
	lo, err := unix.NewIfreq("lo")
	if err != nil {
		t.Fatal(err)
	}
	lo.SetUint16(unix.IFF_UP)
	if err := unix.IoctlIfreq(s, unix.SIOCSIFFLAGS, lo); err != nil {
		t.Fatal(err)
	}
	return true
}

// pebblePath returns the path of the Pebble binary, or "" if it is not installed.
func pebblePath() string {
	for _, name := range []string{"pebble", filepath.Join(build.Default.GOPATH, "bin", "pebble")} {
		if found, err := exec.LookPath(name); err == nil {
			return found
		}
	}
	return ""
}

// pebble is a running instance of Pebble, the test CA of Let's Encrypt.
type pebble struct{ logBuffer }

func (p *pebble) countLogged(text string) int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return strings.Count(p.text.String(), text)
}

const caURL = "https://localhost:14000/dir"

// newPebble starts a CA that rejects 2% of valid nonces, and returns the roots that verify its HTTPS server.
func newPebble(t *testing.T) (*pebble, *x509.CertPool) {
	t.Helper()
	root := newRoot(t)
	return startPebble(t, root, 2), root.pool()
}

// startPebble starts a CA that rejects rejectPercent of valid nonces. root signs its HTTPS certificate, and settings are extra members of
// its JSON configuration.
func startPebble(t *testing.T, root *testCA, rejectPercent int, settings ...string) *pebble {
	t.Helper()
	dir := t.TempDir()
	cert, key := root.issue(nil, "localhost")
	for name, text := range map[string]string{"cert.pem": cert, "key.pem": key, "config.json": `{"pebble": {"listenAddress": "127.0.0.1:14000", "managementListenAddress": "127.0.0.1:15000",
		"certificate": "cert.pem", "privateKey": "key.pem", "httpPort": 80, "tlsPort": 443, "retryAfter": {"authz": 1, "order": 1}, ` + strings.Join(append(settings, ""), ", ") + `"profiles": {"default": {"validityPeriod": 7776000}}}}`} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	p := &pebble{}
	c := exec.CommandContext(t.Context(), pebblePath(), "-config", "config.json", "-strict")
	c.Dir, c.Stdout, c.Stderr = dir, p, p
	c.Env = append(os.Environ(), "PEBBLE_VA_NOSLEEP=1", fmt.Sprint("PEBBLE_WFE_NONCEREJECT=", rejectPercent), "PEBBLE_AUTHZREUSE=0")
	if err := c.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Process.Kill(); _ = c.Wait() })
	if !waitFor(t, 30*time.Second, func() bool {
		c, err := net.Dial("tcp", "127.0.0.1:14000")
		if err == nil {
			c.Close()
		}
		return err == nil
	}) {
		t.Fatalf("the CA does not listen\n%s", p.text.String())
	}
	return p
}

// serveChallenges responds to ACME challenges as the proxy does: HTTP-01 on port 80, or TLS-ALPN-01 on port 443.
func serveChallenges(t *testing.T, term *Terminator, port int) {
	t.Helper()
	l, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: port})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	if port == 80 {
		go func() {
			_ = http.Serve(l, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				text, ok := term.Challenge(r.Host, r.URL.Path)
				if !ok {
					w.WriteHeader(http.StatusNotFound)
				}
				fmt.Fprint(w, text)
			}))
		}()
		return
	}
	go func() {
		for {
			raw, err := l.AcceptTCP()
			if err != nil {
				return
			}
			_, _ = term.Handshake(t.Context(), raw)
			raw.Close()
		}
	}()
}

// putSite configures the app web to serve hosts with certificates from ca.
func putSite(t *testing.T, term *Terminator, ca string, hosts ...string) {
	t.Helper()
	app := spec.App{Name: "web", Command: []string{"x"}, Dir: "/", Care: spec.Care{Web: spec.Web{Hosts: hosts}}}
	for _, c := range []fsm.Command{{Set: &fsm.Set{Values: map[string]string{spec.SettingCA: ca, spec.SettingEmail: "ops@example.com"}}}, {Put: &fsm.Put{App: app, PrevModified: fsm.Any}}} {
		if _, err := term.vault.cluster.Propose(t.Context(), c); err != nil {
			t.Fatal(err)
		}
	}
}

// waitFor reports whether cond becomes true before the timeout.
func waitFor(t *testing.T, timeout time.Duration, cond func() bool) bool {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), timeout)
	defer cancel()
	for !cond() {
		if !sleepOrChange(ctx, nil, 20*time.Millisecond) {
			return false
		}
	}
	return true
}

func TestOrders(t *testing.T) {
	hosts := []string{"shop.example.com", "www.example.com"}
	for _, port := range []int{80, 443} {
		t.Run(fmt.Sprint(port), func(t *testing.T) { testOrdersOnPort(t, port, hosts) })
	}
}

func testOrdersOnPort(t *testing.T, port int, hosts []string) {
	if !runInNamespace(t, hosts...) {
		return
	}
	leader := startNode(t)
	other := startPeer(t, leader)
	leader.vault.cluster.SetMembers(map[string]mesh.Member{})
	ca, roots := newPebble(t)
	leader.roots, leader.hostBackoff = roots, backoff{100 * time.Millisecond, time.Second} // port 80 is tried first
	serveChallenges(t, other, port)
	putSite(t, leader, caURL, hosts...)
	stop := startOrdering(t, leader)
	served := func() bool {
		now := other.table.Load()
		return now.findCert(hosts[0], nil) != nil && now.findCert(hosts[1], nil) != nil
	}
	if !waitFor(t, time.Minute, served) {
		t.Fatalf("no certificate after a minute\n%s", ca.text.String())
	}
	if orders, accounts := ca.countLogged("Added order"), ca.countLogged("There are now 1 accounts"); orders < 2 ||
		ca.countLogged("Issued certificate") != 2 || accounts != 1 || ca.countLogged("There are now 2 accounts") != 0 {
		t.Errorf("%d orders and %d certificates for two names, %d accounts", orders, ca.countLogged("Issued certificate"), accounts)
	}
	stop()
	first := other.table.Load().findCert(hosts[0], nil)
	ca.requestRenewal(t, roots, first.pemText)
	other.roots = roots
	defer startOrdering(t, other)()
	if !waitFor(t, time.Minute, func() bool { return other.table.Load().findCert(hosts[0], nil).pemText != first.pemText }) {
		t.Fatalf("the next leader does not renew what the CA wants renewed\n%s", ca.text.String())
	}
	if ca.countLogged("Issued certificate") != 3 || ca.countLogged("is a replacement of") != 1 {
		t.Errorf("%d certificates after one renewal, %d of them known as such", ca.countLogged("Issued certificate"),
			ca.countLogged("is a replacement of"))
	}
}

// startOrdering makes term order certificates, as the leader does, until stop is called.
func startOrdering(t *testing.T, term *Terminator) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	var wait sync.WaitGroup
	wait.Go(func() { term.manageCerts(ctx, term.vault.cluster.Store) })
	return func() { cancel(); wait.Wait() }
}

// requestRenewal makes the CA report that a certificate's renewal window ended yesterday.
func (p *pebble) requestRenewal(t *testing.T, roots *x509.CertPool, text string) {
	t.Helper()
	day := func(n int) string { return time.Now().AddDate(0, 0, n).UTC().Format(time.RFC3339) }
	cert, _, _ := strings.Cut(text, "-----END")
	body, err := json.Marshal(map[string]string{"Certificate": cert + "-----END CERTIFICATE-----\n", "ARIResponse": fmt.Sprintf(`{"suggestedWindow": {"start": %q, "end": %q}}`, day(-2), day(-1))})
	if err != nil {
		t.Fatal(err)
	}
	client := http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}}}
	resp, err := client.Post("https://localhost:15000/set-renewal-info/", "application/json", bytes.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		t.Fatalf("the CA does not take it: %s", resp.Status)
	}
}
