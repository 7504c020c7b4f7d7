package balancing

import (
	"crypto/tls"
	"fmt"
	"io"
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/fixture"
	"meshnode/e2e/support/suite"
)

// Keep-alive requests to one server reach the workers of all servers, which see the real client address. Reload, scale, restart and upgrade
// lose no request on new or reused connections.
func TestRequestsReachAllWorkers(t *testing.T) {
	lab.Beside(t)
	l, nodes := suite.StartSites(t, "-path", "/", lab.App(t, "plain.js"))
	nodes[0].Must("set", "own_ports=open")
	keepAlive := l.Client(false)
	suite.AwaitAllServe(t, keepAlive, nodes[0])
	direct, err := lab.Get(keepAlive, nodes[0].URL(3000, "/"))
	if err != nil {
		t.Fatal(err)
	}
	client := strings.TrimPrefix(direct.Remote, "::ffff:") // X-Forwarded-For has no IPv4-mapped prefix
	for range 20 {
		if a, err := lab.Get(keepAlive, nodes[0].URL(80, "/?ms=5")); err != nil || a.Remote != client {
			t.Errorf("%s sees %q, %v; a client of its own port is %q", a.Who(), a.Remote, err, client)
		}
	}
	urls := []string{nodes[0].URL(80, "/?ms=2"), nodes[1].URL(80, "/?ms=2"), nodes[2].URL(80, "/?ms=2")}
	for _, step := range [][]string{{"reload", "web"}, {"scale", "web", "4"}, {"scale", "web", "1"}, {"restart", "web"},
		{"upgrade", fixture.Another(t, "meshnode-next")}} {
		load := lab.StartLoad(200, []*http.Client{l.Client(true), l.Client(false)}, urls)
		lab.Eventually(t, 20*time.Second, func() error { return suite.AtLeast(load.Sent(), 200) })
		nodes[1].Must(step[0], step[1:]...)
		sent := load.Sent()
		lab.Eventually(t, 20*time.Second, func() error { return suite.AtLeast(load.Sent(), sent+200) })
		total, failed, served := load.Stop()
		t.Logf("%s: %d of %d requests lost, served by %d workers", step, len(failed), total, len(served))
		for _, f := range failed {
			t.Error(f)
		}
	}
}

// Socket.IO's long polling needs all requests of a session to reach one worker. A sticky cookie ensures this on every server.
func TestSocketIOStaysOnItsWorker(t *testing.T) {
	lab.Beside(t)
	script := lab.App(t, "chat.js")
	_, nodes := suite.StartSites(t, "-path", "/", "-sticky", "cookie", script)
	for _, transport := range []string{"polling", "websocket"} {
		for _, n := range nodes {
			lab.Eventually(t, 20*time.Second, func() error {
				out, err := runChatClient(n, transport)
				if err != nil || out != "20" {
					return fmt.Errorf("%s by %s: %s, %w", transport, n.Name, out, err)
				}
				return nil
			})
		}
	}
}

func runChatClient(n *lab.Node, transport string) (string, error) {
	out, err := n.Command("node", "../../../apps/chat.js", n.URL(80, ""), transport).CombinedOutput()
	return strings.TrimSpace(string(out)), err
}

// An imported certificate is served by all servers, which then redirect HTTP to HTTPS.
func TestSiteOverTLS(t *testing.T) {
	lab.Beside(t)
	l, nodes := suite.StartSites(t, "-host", "shop.test", "-tls", "manual", lab.App(t, "plain.js"))
	dir := t.TempDir()
	pool := lab.SelfSigned(t, dir, "shop.test")
	keepAlive := l.Client(false)
	tr := keepAlive.Transport.(*http.Transport)
	tr.TLSClientConfig = &tls.Config{RootCAs: pool, ServerName: "shop.test"}
	keepAlive.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	getStatus := func(n *lab.Node, scheme string, port int) (int, error) {
		req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, fmt.Sprintf("%s://%s:%d/?ms=1", scheme, n.IP, port), nil)
		if err != nil {
			return 0, err
		}
		req.Host = "shop.test"
		res, err := keepAlive.Do(req)
		if err != nil {
			return 0, err
		}
		defer res.Body.Close()
		_, err = io.Copy(io.Discard, res.Body)
		return res.StatusCode, err
	}
	expect := func(n *lab.Node, scheme string, port, want int) {
		t.Helper()
		lab.Eventually(t, 20*time.Second, func() error {
			if got, err := getStatus(n, scheme, port); got != want || err != nil {
				return fmt.Errorf("%s of %s: %d, %w", scheme, n.Name, got, err)
			}
			return nil
		})
	}
	for _, n := range nodes {
		expect(n, "http", 80, http.StatusServiceUnavailable) // there is no certificate yet
	}
	nodes[0].Must("cert", "import", filepath.Join(dir, "cert.pem"), filepath.Join(dir, "key.pem"))
	for _, n := range nodes {
		expect(n, "https", 443, http.StatusOK)
		expect(n, "http", 80, http.StatusMovedPermanently)
	}
}
