package certs

import (
	"context"
	"crypto/rand"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"math/big"
	"net/http"
	"net/netip"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"meshnode/mesh"
	"meshnode/node/portable/api"
	"meshnode/store/fsm"
	"meshnode/store/spec"
)

const (
	serverIP   = "192.0.2.1"
	balancerIP = "192.0.2.80"
	foreignIP  = "198.51.100.7"
)

// customers is a leader with the site shop.example.com, a CA and a DNS in memory.
type customers struct {
	*Terminator
	t      *testing.T
	issuer *testCA

	mu      sync.Mutex // guards all below
	records map[string][]netip.Addr
	orders  map[string]int
	refusal string // the CA's response to new orders; empty to accept them
	status  int
	issued  []string
}

func startCustomers(t *testing.T) *customers {
	c := &customers{Terminator: startNode(t), t: t, issuer: newRoot(t).issuer("intermediate"),
		records: make(map[string][]netip.Addr), orders: make(map[string]int)}
	c.findAddresses = c.lookUp
	c.vault.cluster.SetMembers(map[string]mesh.Member{"a": {Name: "a", Addr: serverIP + ":7946", Status: mesh.Alive}})
	c.point("shop.example.com", balancerIP)
	putSite(t, c.Terminator, "https://ca.test/directory", "shop.example.com")
	m := c.newOrderManager()
	m.client = &http.Client{Transport: fakeCA(c.serveCA)}
	ctx, cancel := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	wg.Go(func() {
		st := c.vault.cluster.Store
		for changes := st.Watch(ctx); sleepOrChange(ctx, changes, m.reconcileHosts(ctx, st.State())); {
		}
	})
	t.Cleanup(func() { cancel(); wg.Wait() })
	c.pass(time.Minute)
	return c
}

func (c *customers) lookUp(_ context.Context, hosts []string) map[string][]netip.Addr {
	c.mu.Lock()
	defer c.mu.Unlock()
	return map[string][]netip.Addr{hosts[0]: c.records[hosts[0]]}
}

func (c *customers) point(host string, addrs ...string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.records[host] = nil
	for _, addr := range addrs {
		c.records[host] = append(c.records[host], netip.MustParseAddr(addr))
	}
}

func (c *customers) serveCA(w http.ResponseWriter, r *http.Request) {
	if r.Method == http.MethodGet { // renewal information
		w.WriteHeader(http.StatusNotFound)
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	var request struct {
		Identifiers []struct{ Value string }
		CSR         string
	}
	_ = json.Unmarshal([]byte(payloadOf(c.t, r)), &request) // some requests have no payload
	var index int
	switch _, err := fmt.Sscanf(r.URL.Path, "/chain/%d", &index); {
	case err == nil:
		w.Header().Set("Content-Type", "application/pem-certificate-chain")
		fmt.Fprint(w, c.issued[index])
	case r.URL.Path == "/order":
		c.orders[request.Identifiers[0].Value]++
		if c.refusal != "" {
			w.Header().Set("Content-Type", "application/problem+json")
			w.WriteHeader(c.status)
			fmt.Fprint(w, c.refusal)
			return
		}
		fmt.Fprint(w, `{"finalize":"https://ca.test/finalize"}`)
	case r.URL.Path == "/finalize":
		c.issued = append(c.issued, c.signRequest(request.CSR))
		fmt.Fprintf(w, `{"status":"valid","certificate":"https://ca.test/chain/%d"}`, len(c.issued)-1)
	default:
		fmt.Fprint(w, `{"status":"valid"}`)
	}
}

// signRequest returns the chain of a certificate for 30 hours.
func (c *customers) signRequest(encoded string) string {
	der, _ := base64.RawURLEncoding.DecodeString(encoded)
	csr, err := x509.ParseCertificateRequest(der)
	if err != nil {
		c.t.Error(err)
		return ""
	}
	template := &x509.Certificate{SerialNumber: big.NewInt(1), DNSNames: csr.DNSNames, NotBefore: time.Now(),
		NotAfter: time.Now().Add(30 * time.Hour)}
	der, err = x509.CreateCertificate(rand.Reader, template, c.issuer.cert, csr.PublicKey, c.issuer.key)
	if err != nil {
		c.t.Error(err)
	}
	return pemOf(&x509.Certificate{Raw: der}) + pemOf(c.issuer.cert)
}

func (c *customers) refuse(status int, kind, detail string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.status, c.refusal = status, ""
	if kind != "" {
		c.refusal = fmt.Sprintf(`{"type":"urn:ietf:params:acme:error:%s","status":%d,"detail":%q}`, kind, status, detail)
	}
}

func (c *customers) countOrders(prefix string) (count int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for host, orders := range c.orders {
		if strings.HasPrefix(host, prefix) {
			count += orders
		}
	}
	return count
}

// pass advances the test's clock.
func (c *customers) pass(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

func (c *customers) change(remove bool, hosts ...string) {
	c.t.Helper()
	change := fsm.ChangeHosts{App: "web", Hosts: hosts, Remove: remove, Time: time.Now().Unix()}
	_, err := c.vault.cluster.Propose(c.t.Context(), fsm.Command{Hosts: &change})
	if err != nil {
		c.t.Fatal(err)
	}
	c.pass(10 * time.Second) // acmez spends 7 s on the renewal information that this CA lacks
}

func (c *customers) expect(host, state, lacks string) {
	c.t.Helper()
	config := c.vault.cluster.State()
	got := c.DescribeHosts(config, config.SiteOf("web"), []string{host})[0]
	if got.State != state || !strings.Contains(got.Lacks, lacks) {
		c.t.Errorf("%s is %s: %s; want %s: %s", host, got.State, got.Lacks, state, lacks)
	}
}

func (c *customers) expectNoAlarm() {
	c.t.Helper()
	own := c.table.Load().findCert("shop.example.com", nil).cert.Leaf.NotAfter
	if warnings := c.Warnings(); len(warnings) > 0 || c.CountMissing() > 0 || !c.EarliestExpiry().Equal(own) {
		c.t.Errorf("warnings: %v; %d missing; first expiry: %s, want %s", warnings, c.CountMissing(), c.EarliestExpiry(), own)
	}
}

func TestAddedHostWaitsForItsDNS(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const host = "www.customer.org"
		c := startCustomers(t)
		c.change(false, host)
		c.expect(host, api.HostNoDNS, "it has no address yet; it needs a CNAME record to shop.example.com")
		c.point(host, serverIP, foreignIP)
		c.pass(time.Minute)
		c.expect(host, api.HostNoDNS, "it leads to "+foreignIP)
		index := c.vault.cluster.State().Index
		c.pass(time.Hour)
		c.expectNoAlarm()
		if orders, commits := c.countOrders(host), c.vault.cluster.State().Index-index; orders+int(commits) > 0 || c.CountWaiting() != 1 {
			t.Errorf("%d orders and %d commits while %d hosts wait", orders, commits, c.CountWaiting())
		}

		c.point(host, balancerIP)
		c.change(false, host) // which does not wait for the next lookup
		c.expect(host, api.HostReady, "")
		table := c.table.Load()
		served := table.findCert(host, nil)
		if served == nil ||
			len(served.cert.Certificate) != 2 ||
			table.fallback == served ||
			c.countOrders(host) != 1 {
			t.Fatalf("after %d orders: %+v; want a chain of two that is not for clients without a name", c.countOrders(host), served)
		}
	})
}

func TestAddedHostIsRenewedOnlyWhileItLeadsHere(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCustomers(t)
		for _, host := range []string{"stays.org", "leaves.org", "removed.org"} {
			c.point(host, serverIP)
			c.change(false, host)
		}
		c.point("leaves.org", foreignIP)
		c.change(true, "removed.org")
		c.pass(29 * time.Hour)
		c.expectNoAlarm()
		c.expect("leaves.org", api.HostNoDNS, foreignIP)
		if stays, others := c.countOrders("stays"), c.countOrders("leaves")+c.countOrders("removed"); stays != 2 || others != 2 {
			t.Errorf("%d orders for the host that stays and %d for the others, want 2 and 2", stays, others)
		}
		c.change(true, "leaves.org")
		c.pass(3 * time.Hour)
		if names := secretNames(c.Terminator); strings.Contains(names, "leaves") || strings.Contains(names, "removed") {
			t.Errorf("left: %s", names)
		}
	})
}

func TestFailingRenewalsOfAddedHostsGiveOneWarning(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCustomers(t)
		for _, host := range []string{"c1.org", "c2.org"} {
			c.point(host, serverIP)
			c.change(false, host)
		}
		c.refuse(http.StatusForbidden, "caa", "CAA forbids it")
		c.point("new.org", serverIP)
		c.change(false, "new.org")
		c.expect("new.org", api.HostNoCertificate, "CAA forbids it")
		c.pass(24 * time.Hour)
		got := fmt.Sprint(c.Warnings())
		if !strings.Contains(got, "c1.org") || strings.Contains(got, "c2.org") || strings.Contains(got, "new") {
			t.Errorf("warnings: %s", got)
		}
	})
}

func TestAddedHostsPauseTogether(t *testing.T) {
	for kind, status := range map[string]int{"rateLimited": http.StatusTooManyRequests, "serverInternal": http.StatusServiceUnavailable} {
		t.Run(kind, func(t *testing.T) { synctest.Test(t, func(t *testing.T) { testPause(t, kind, status) }) })
	}
}

func testPause(t *testing.T, kind string, status int) {
	c := startCustomers(t)
	c.refuse(status, kind, "too many new orders (300) from this account in the last 3h0m0s")
	hosts := make([]string, 2*maxAddedPerRound)
	for i := range hosts {
		hosts[i] = fmt.Sprintf("c%d.org", i)
		c.point(hosts[i], serverIP)
	}
	c.change(false, hosts...)
	c.pass(time.Minute)
	c.change(false, "late.org")
	c.expect("late.org", api.HostNoDNS, "")
	c.expect(hosts[0], api.HostPending, "too many new orders")
	if orders, names := c.countOrders("c"), secretNames(c.Terminator); orders >= maxAddedPerRound || strings.Contains(names, "tries") {
		t.Errorf("%d orders; stored: %s", orders, names)
	}
	c.refuse(0, "", "")
	c.pass(orderLimitMargin + 5*time.Minute)
	for _, host := range hosts {
		c.expect(host, api.HostReady, "")
	}
}

func TestSignupWaitsForNoBacklog(t *testing.T) {
	var due []*hostState
	for i := range 10 * maxAddedPerRound {
		due = append(due, &hostState{next: time.Unix(int64(i), 0)})
	}
	oldest, latest := due[0], due[len(due)-1]
	picked := pickAdded(due)
	if len(picked) != maxAddedPerRound || picked[0] != latest || picked[len(picked)-1] != oldest {
		t.Errorf("%d hosts, from %v to %v", len(picked), picked[0].next, picked[len(picked)-1].next)
	}
}

func TestAddedHostAsksForClientCertificatesLikeItsSite(t *testing.T) {
	term := startNode(t)
	web := spec.Web{Hosts: []string{"shop.example.com"}, Edge: spec.Edge{ClientCA: pemOf(newRoot(t).cert)}}
	app := spec.App{Name: "web", Command: []string{"x"}, Dir: "/", Care: spec.Care{Web: web}}
	for _, c := range []fsm.Command{{Put: &fsm.Put{App: app}}, {Hosts: &fsm.ChangeHosts{App: "web", Hosts: []string{"a.org"}, Time: 1}}} {
		_, err := term.vault.cluster.Propose(t.Context(), c)
		if err != nil {
			t.Fatal(err)
		}
	}
	if term.findClientCAs("a.org") == nil || term.findClientCAs("b.org") != nil {
		t.Error("want a.org to ask, and b.org not")
	}
}
