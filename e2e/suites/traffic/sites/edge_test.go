package sites

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"meshnode/e2e/lab"
)

// Every server does the work of an edge proxy: client certificates, access logs, a maintenance page for a stopped app, and TLS passthrough.
func TestEdgeOfSites(t *testing.T) {
	lab.Beside(t)
	lab.NeedNode(t)
	l := lab.New(t, 2)
	nodes := l.Cluster()
	nodes[0].Must("set", "own_ports=open")
	shop, own, ann := t.TempDir(), t.TempDir(), t.TempDir()
	roots := map[string]*x509.CertPool{"shop.test": lab.SelfSigned(t, shop, "shop.test"), "own.test": lab.SelfSigned(t, own, "own.test")}
	lab.SelfSigned(t, ann, "ann")
	page := filepath.Join(shop, "down.html")
	if err := os.WriteFile(page, []byte("<h1>back soon</h1>"), 0o644); err != nil {
		t.Fatal(err)
	}
	nodes[0].Must("cert", "import", filepath.Join(shop, "cert.pem"), filepath.Join(shop, "key.pem"))
	nodes[0].Must("start", "-n", "web", "-i", "1", "-host", "shop.test", "-tls", "manual", "-access-log", "-maintenance-page", page, "-client-ca", filepath.Join(ann, "cert.pem"),
		lab.App(t, "plain.js"))
	nodes[0].Must("start", "-n", "own", "-i", "1", "-host", "own.test", "-tls", "passthrough", "-env", "CERTS="+own, lab.App(t, "tls.js"))
	clientCert, err := tls.LoadX509KeyPair(filepath.Join(ann, "cert.pem"), filepath.Join(ann, "key.pem"))
	if err != nil {
		t.Fatal(err)
	}
	get := func(n *lab.Node, host string, certs ...tls.Certificate) (int, string, error) {
		c := l.Client(true)
		c.Transport.(*http.Transport).TLSClientConfig = &tls.Config{RootCAs: roots[host], ServerName: host, Certificates: certs}
		req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, fmt.Sprintf("https://%s:443/?ms=1", n.IP), nil)
		if err != nil {
			return 0, "", err
		}
		req.Host = host
		res, err := c.Do(req)
		if err != nil {
			return 0, "", err
		}
		defer res.Body.Close()
		b, err := io.ReadAll(res.Body)
		return res.StatusCode, string(b), err
	}
	expect := func(n *lab.Node, status int, text, host string, certs ...tls.Certificate) {
		t.Helper()
		lab.Eventually(t, 20*time.Second, func() error {
			if got, body, err := get(n, host, certs...); got != status || !strings.Contains(body, text) || err != nil {
				return fmt.Errorf("%s of %s: %d %s, %w", host, n.Name, got, body, err)
			}
			return nil
		})
	}
	var clientIP string // as seen at the app's own port
	lab.Eventually(t, 20*time.Second, func() error {
		a, err := lab.Get(l.Client(true), nodes[0].URL(3000, "/"))
		clientIP = strings.TrimPrefix(a.Remote, "::ffff:")
		return err
	})
	for _, n := range nodes {
		expect(n, http.StatusOK, "own.test for "+clientIP, "own.test")
		expect(n, http.StatusOK, "", "shop.test", clientCert)
		expect(n, http.StatusForbidden, "certificate", "shop.test")
	}
	lab.Eventually(t, 5*time.Second, func() error {
		statuses := make(map[string]int)
		for line := range strings.Lines(nodes[1].Must("logs", "-access", "-raw", "-lines", "1000", "web").Out) {
			var e struct {
				Status       int
				Client, Node string
			}
			if err := json.Unmarshal([]byte(line), &e); err != nil || e.Client != clientIP {
				return fmt.Errorf("%s: %w", line, err)
			}
			statuses[fmt.Sprint(e.Status, e.Node)]++
		}
		if statuses["403"] < 2 || len(statuses) < 2 {
			return fmt.Errorf("%v", statuses)
		}
		return nil
	})
	if out := nodes[0].Must("logs", "-lines", "1000", "web").Out; strings.Contains(out, `"status"`) {
		t.Errorf("requests stand among what the workers print: %s", out)
	}
	nodes[1].Must("stop", "web")
	for _, n := range nodes {
		expect(n, http.StatusServiceUnavailable, "<h1>back soon</h1>", "shop.test", clientCert)
	}
	nodes[1].Must("start", "web")
	expect(nodes[0], http.StatusOK, "", "shop.test", clientCert)
}

// A static folder can be an app, either on its own port as with "pm2 serve", or as a site in an app file without a script.
func TestFoldersAreServed(t *testing.T) {
	lab.Beside(t)
	l := lab.New(t, 1)
	n := l.Cluster()[0]
	dist := t.TempDir()
	for name, text := range map[string]string{"index.html": "home", "app.js": "code"} {
		if err := os.WriteFile(filepath.Join(dist, name), []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	n.Must("serve", dist, "8080", "--spa")
	file := filepath.Join(t.TempDir(), "ecosystem.json")
	if err := os.WriteFile(file, fmt.Appendf(nil, `{"apps": [{"name": "www", "root": %q, "spa": true, "hosts": "www.test", "tls": "off"}, {"script": "serve", "cwd": %q, "env": {"PM2_SERVE_PORT": 8081}}]}`, dist, dist), 0o600); err != nil {
		t.Fatal(err)
	}
	n.Must("start", file)
	members := []string{"serve", "-basic-auth-username", "u", "-basic-auth-password", "p", "-tls", "off"}
	n.Must(members[0], append(members[1:], "-n", "members", "-host", "members.test", dist, "8082")...)
	n.Must(members[0], append(members[1:], "-n", "http", "-protocol", "http", dist, "8083")...)
	const denied = "401 401 Unauthorized\n"
	for _, c := range []struct {
		port             int
		path, want, host string
	}{
		{8080, "/app.js", "200 code", "www.test"}, {8080, "/users/7", "200 home", "www.test"}, {80, "/app.js", "200 code", "www.test"}, {80, "/users/7", "200 home", "www.test"},
		{8081, "/", "200 home", "www.test"}, {8081, "/users/7", "404 404 page not found\n", "www.test"},
		{80, "/app.js", denied, "members.test"}, {8082, "/app.js", denied, "members.test"}, {8083, "/app.js", denied, "any.test"},
	} {
		lab.Eventually(t, 10*time.Second, func() error {
			req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, n.URL(c.port, c.path), nil)
			if err != nil {
				return err
			}
			req.Host = c.host
			res, err := l.Client(true).Do(req)
			if err != nil {
				return err
			}
			defer res.Body.Close()
			b, err := io.ReadAll(res.Body)
			if got := fmt.Sprint(res.StatusCode, " ", string(b)); got != c.want || err != nil {
				return fmt.Errorf("%d%s: %q, %w", c.port, c.path, got, err)
			}
			return nil
		})
	}
}
