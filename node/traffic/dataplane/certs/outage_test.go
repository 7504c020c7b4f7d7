package certs

import (
	"bytes"
	"crypto/x509"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/caddyserver/certmagic"
	"github.com/hashicorp/go-hclog"
	"golang.org/x/sys/unix"

	"meshnode/mesh"
	"meshnode/node/portable/api"
	"meshnode/store/fsm"
	"meshnode/store/spec"
)

type logBuffer struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (l *logBuffer) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(b)
}

// lines returns the lines that contain text.
func (l *logBuffer) lines(text string) (found []string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for line := range strings.Lines(l.text.String()) {
		if strings.Contains(line, text) {
			found = append(found, line)
		}
	}
	return found
}

// newLeader returns another terminator in the cluster of first, and its log. It does not watch the configuration.
func newLeader(first *Terminator) (*Terminator, *logBuffer) {
	log := &logBuffer{}
	term := New(Options{Cluster: first.vault.cluster, Keys: first.vault.keys,
		Logger: hclog.New(&hclog.LoggerOptions{Output: log, Level: hclog.Debug})})
	first.vault.cluster.SetMembers(map[string]mesh.Member{})
	return term, log
}

// refusingCA returns a CA URL whose port is reserved but refuses all connections.
func refusingCA(t *testing.T) string {
	t.Helper()
	s, err := unix.Socket(unix.AF_INET, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { unix.Close(s) })
	if err := unix.Bind(s, &unix.SockaddrInet4{Addr: [4]byte{127, 0, 0, 1}}); err != nil {
		t.Fatal(err)
	}
	at, err := unix.Getsockname(s)
	if err != nil {
		t.Fatal(err)
	}
	return fmt.Sprintf("https://127.0.0.1:%d/dir", at.(*unix.SockaddrInet4).Port)
}

// storeIssuedCert stores a 90-day certificate as if the current CA had issued it 80 days ago.
func storeIssuedCert(t *testing.T, term *Terminator, host string) {
	t.Helper()
	cert, key := newRoot(t).issue(func(c *x509.Certificate) {
		c.NotBefore, c.NotAfter = time.Now().AddDate(0, 0, -80), time.Now().AddDate(0, 0, 10)
	}, host)
	s, ca := &storage{vault: &term.vault}, issuerKey(term.vault.cluster.State())
	for name, text := range map[string]string{certmagic.StorageKeys.SitePrivateKey(ca, host): key, certmagic.StorageKeys.SiteCert(ca, host): cert,
		certmagic.StorageKeys.SiteMeta(ca, host): fmt.Sprintf(`{"sans": [%q]}`, host)} {
		if err := s.Store(t.Context(), name, []byte(text)); err != nil {
			t.Fatal(err)
		}
	}
}

func TestCAIsGoneForADay(t *testing.T) { synctest.Test(t, caIsGoneForADay) }

func caIsGoneForADay(t *testing.T) {
	a := startNode(t)
	ca, hosts := refusingCA(t), []string{"old.example.com"} // a second renewal would block on a mutex and stall the fake clock
	for i := range 3 {
		hosts = append(hosts, fmt.Sprintf("new-%d.example.com", i))
	}
	putSite(t, a, ca, hosts...)
	storeIssuedCert(t, a, hosts[0])
	leader, log := newLeader(a)
	stop := startOrdering(t, leader)
	time.Sleep(24 * time.Hour)
	synctest.Wait()
	warnings := log.lines("[WARN]")
	t.Logf("%d attempts in a day", len(warnings))
	if len(warnings) < 24 || len(warnings) > 30 || !strings.Contains(warnings[0], "connection refused; next try: 2000-01-01 00:05 UTC") {
		t.Errorf("%d lines in the log, as\n%s", len(warnings), strings.Join(warnings, ""))
	}
	list, err := a.listCerts(t.Context(), api.Request{}, api.None{})
	if err != nil || len(list) != len(hosts) {
		t.Fatalf("%d hosts, %v", len(list), err)
	}
	for _, c := range list {
		why, next, _ := strings.Cut(c.Error, "; next try: ")
		at, err := time.Parse(timeLayout, next)
		address := strings.TrimSuffix(strings.TrimPrefix(ca, "https://"), "/dir")
		if why != "the CA cannot be reached at "+ca+": dial tcp "+address+": connect: connection refused" ||
			err != nil ||
			time.Until(at) < -time.Minute ||
			time.Until(at) > time.Hour {
			t.Errorf("%s: %s", c.Name, c.Error)
		}
	}
	if a.table.Load().findCert(hosts[0], nil) == nil {
		t.Error("the certificate that there is is not served any more")
	}
	stop()
}

func TestCertificateAfterAnOutage(t *testing.T) {
	for _, kind := range []string{"refuses", "is silent"} {
		t.Run(kind, func(t *testing.T) { certificateAfterAnOutage(t, kind == "is silent") })
	}
}

func certificateAfterAnOutage(t *testing.T, silent bool) {
	hosts := []string{"shop.example.com", "www.example.com"}
	if silent {
		hosts = hosts[:1]
	}
	if !runInNamespace(t, hosts...) {
		return
	}
	a, root := startNode(t), newRoot(t)
	endOutage, want := func() {}, "connection refused"
	if silent {
		l, err := net.Listen("tcp", "127.0.0.1:14000")
		if err != nil {
			t.Fatal(err)
		}
		endOutage, want = func() { l.Close() }, "the CA does not answer at "+caURL // only the kernel accepts connections
	}
	putSite(t, a, caURL, hosts...)
	serveChallenges(t, a, 80)
	serveChallenges(t, a, 443)
	leader, log := newLeader(a)
	leader.roots, leader.outageBackoff = root.pool(), backoff{100 * time.Millisecond, 400 * time.Millisecond}
	if silent {
		leader.caTimeout = time.Second / 2
	}
	defer startOrdering(t, leader)()
	if !waitFor(t, time.Minute, func() bool { return strings.Contains(a.loadFailure(a.vault.cluster.State(), hosts[0]), want) }) {
		t.Fatalf("%q\n%s", a.loadFailure(a.vault.cluster.State(), hosts[0]), log.text.String())
	}
	endOutage()
	pebble := startPebble(t, root, 0)
	if !waitFor(t, time.Minute, func() bool { return a.CountMissing() == 0 }) {
		t.Fatalf("no certificate after the CA has come back\n%s", log.text.String())
	}
	if n := pebble.countLogged("Added order"); n != len(hosts) && !silent { // the short timeout may repeat an order
		t.Errorf("%d orders for %d names\n%s", n, len(hosts), pebble.text.String())
	}
	if !waitFor(t, time.Minute, func() bool { return a.loadFailure(a.vault.cluster.State(), hosts[0]) == "" }) {
		t.Error("the outage is still told of")
	}
}

// badNoncePercent is the share of requests that are refused. The library gives up after ten in a row: once in 170,000 requests.
const badNoncePercent = 30

// Orders succeed although the CA rejects many valid nonces, as happens when its servers do not share them.
func TestBadNonces(t *testing.T) {
	hosts := []string{"shop.example.com", "www.example.com"}
	if !runInNamespace(t, hosts...) {
		return
	}
	a, root := startNode(t), newRoot(t)
	ca := startPebble(t, root, badNoncePercent)
	putSite(t, a, caURL, hosts...)
	serveChallenges(t, a, 80)
	serveChallenges(t, a, 443)
	leader, log := newLeader(a)
	leader.roots = root.pool()
	defer startOrdering(t, leader)()
	if !waitFor(t, time.Minute, func() bool { return a.CountMissing() == 0 }) {
		t.Fatalf("no certificate after a minute\n%s", log.text.String())
	}
	if n := ca.countLogged("Added order"); n != len(hosts) {
		t.Errorf("%d orders for %d names\n%s", n, len(hosts), ca.text.String())
	}
	t.Logf("%d requests, of which some were refused", ca.countLogged("POST "))
}

// A 502 from the CA's proxy pauses all orders, and configuring another CA ends the pause.
func TestOutageBehindAProxy(t *testing.T) {
	var requests, newCARequests atomic.Int32
	ca := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if requests.Add(1); r.URL.Path == "/right" {
			newCARequests.Add(1)
		}
		http.Error(w, "<h1>Bad Gateway</h1>", http.StatusBadGateway)
	}))
	defer ca.Close()
	a := startNode(t)
	var hosts []string
	for i := range 2 * maxParallelOrders {
		hosts = append(hosts, fmt.Sprintf("%d.example.com", i))
	}
	putSite(t, a, ca.URL, hosts...)
	leader, log := newLeader(a)
	leader.roots = x509.NewCertPool()
	leader.roots.AddCert(ca.Certificate())
	defer startOrdering(t, leader)()
	allFailed := func() bool {
		for _, h := range hosts {
			if !strings.Contains(a.loadFailure(a.vault.cluster.State(), h), "502") {
				return false
			}
		}
		return true
	}
	if !waitFor(t, time.Minute, allFailed) {
		t.Fatalf("the hosts wait for nothing\n%s", log.text.String())
	}
	if n := requests.Load(); n > maxParallelOrders {
		t.Errorf("the CA was asked %d times for %d hosts", n, len(hosts))
	}
	if _, err := a.vault.cluster.Propose(t.Context(), fsm.Command{Set: &fsm.Set{Values: map[string]string{spec.SettingCA: ca.URL + "/right"}}}); err != nil {
		t.Fatal(err)
	}
	if !waitFor(t, time.Minute, func() bool { return newCARequests.Load() > 0 }) {
		t.Error("another CA is not asked before the pause is over")
	}
}
