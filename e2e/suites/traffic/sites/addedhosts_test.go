package sites

import (
	"crypto/tls"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/suite"
	"meshnode/e2e/support/traffic"
)

// A customer's domain waits without a warning and without an order until it leads to the cluster. Its certificate then outlasts a restart
// and a key rotation, and comes back with a snapshot.
func TestAddedHostGetsItsCertificateOnceDNSLeadsHere(t *testing.T) {
	lab.Beside(t)
	lab.NeedNode(t)
	const domain = "www.customer.example"
	l := lab.New(t, 3)
	if !l.Spaces() {
		t.Skip("port 443 needs network namespaces")
	}
	n, caHost := l.Host(1).Prepare(), l.Host(2)
	ca, caCert := suite.StartAuthority(t, caHost, map[string]string{domain: n.IP}, 90*24*time.Hour)
	n.NameServer("127.0.0.1") // nothing answers there, so only its hosts file counts
	n.Env = []string{"SSL_CERT_FILE=" + caCert}
	n.Restart()
	n.Voters(30*time.Second, 1, 1)
	importShopCertificate(t, n)
	n.Must("set", "acme_ca=https://"+caHost.Name+":14000/dir")
	n.Must("start", "-n", "shop", "-i", "1", "-host", "shop.test", lab.App(t, "plain.js"))

	n.Must("host", "add", "shop", domain)
	awaitHostState(t, n, domain, "no dns")
	page, err := traffic.AskSite(t.Context(), l, n.URL(80, "/"), domain)
	if !strings.Contains(page, "waiting for its HTTPS certificate") {
		t.Errorf("plain HTTP gives %q, %v", page, err)
	}
	if status := n.Must("status").Out; strings.Contains(status, domain) || ca.CountLogged("POST /order-plz") > 0 {
		t.Errorf("the CA has had %d orders; status:\n%s", ca.CountLogged("POST /order-plz"), status)
	}

	addToHostsFile(t, n.Host, domain, n.IP)
	lab.Eventually(t, 2*time.Minute, func() error {
		n.Must("host", "add", "shop", domain)
		return fetchByHTTPS(l, n, domain)
	})
	awaitHostState(t, n, domain, "ready")
	n.Must("key", "rotate")
	snapshot := filepath.Join(t.TempDir(), "snapshot")
	n.Must("snapshot", "save", snapshot)
	key, err := os.ReadFile(filepath.Join(n.Dir, "cluster.key"))
	if err != nil {
		t.Fatal(err)
	}
	l.Key = strings.TrimSpace(string(key))
	n.Kill()
	n.Restart()
	other := l.Host(3).Start()
	other.Voters(30*time.Second, 1, 1)
	other.Must("snapshot", "restore", "-yes", snapshot)
	for _, server := range []*lab.Node{n, other} {
		lab.Eventually(t, time.Minute, func() error { return fetchByHTTPS(l, server, domain) })
	}
	if issued := ca.CountLogged("Issued certificate"); issued != 1 || ca.CountLogged("POST /order-plz") == 0 {
		t.Errorf("%d certificates from %d orders", issued, ca.CountLogged("POST /order-plz"))
	}
}

func importShopCertificate(t testing.TB, n *lab.Node) {
	t.Helper()
	dir := t.TempDir()
	lab.SelfSigned(t, dir, "shop.test")
	n.Must("cert", "import", filepath.Join(dir, "cert.pem"), filepath.Join(dir, "key.pem"))
}

func awaitHostState(t *testing.T, n *lab.Node, domain, state string) {
	t.Helper()
	lab.Eventually(t, time.Minute, func() error {
		if out := n.Must("host", "list", "shop", domain).Out; !strings.Contains(out, state) {
			return fmt.Errorf("want %q:\n%s", state, out)
		}
		return nil
	})
}

func addToHostsFile(t *testing.T, h *lab.Host, name, ip string) {
	t.Helper()
	file, err := os.OpenFile(filepath.Join(filepath.Dir(h.ResolvConf()), "hosts"), os.O_APPEND|os.O_WRONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	fmt.Fprintf(file, "%s %s\n", ip, name)
}

// fetchByHTTPS returns an error unless a server has a certificate for domain, with its chain, and the app answers.
func fetchByHTTPS(l *lab.Lab, n *lab.Node, domain string) error {
	client := l.Client(true)
	// The CA's root is random.
	client.Transport.(*http.Transport).TLSClientConfig = &tls.Config{ServerName: domain, InsecureSkipVerify: true}
	request, err := http.NewRequest(http.MethodGet, "https://"+n.IP+"/", nil)
	if err != nil {
		return err
	}
	request.Host = domain
	response, err := client.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	chain := response.TLS.PeerCertificates
	if response.StatusCode != http.StatusOK || len(chain) < 2 {
		return fmt.Errorf("status %d, with %d certificates", response.StatusCode, len(chain))
	}
	return chain[0].VerifyHostname(domain)
}

func TestAddedHostReachesAnAppThatEndsTLSItself(t *testing.T) {
	lab.Beside(t)
	lab.NeedNode(t)
	l := lab.New(t, 1)
	if !l.Spaces() {
		t.Skip("port 443 needs network namespaces")
	}
	n, dir := l.Cluster()[0], t.TempDir()
	lab.SelfSigned(t, dir, "own.test", "customer.test")
	certificate, err := os.ReadFile(filepath.Join(dir, "cert.pem"))
	if err != nil {
		t.Fatal(err)
	}
	n.Must("start", "-n", "own", "-i", "1", "-host", "own.test", "-tls", "passthrough", "-env", "CERTS="+dir, lab.App(t, "tls.js"))
	n.Must("host", "add", "own", "customer.test")
	client := l.SiteClient("customer.test", certificate, true)
	lab.Eventually(t, 30*time.Second, func() error {
		response, err := client.Get("https://" + n.IP + "/")
		if err != nil {
			return err
		}
		return response.Body.Close()
	})
}
