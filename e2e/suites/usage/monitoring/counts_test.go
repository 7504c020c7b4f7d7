package monitoring

import (
	"fmt"
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/fixture"
	"meshnode/e2e/support/suite"
	"meshnode/node/portable/api"
)

func TestRequestsAreCountedOnce(t *testing.T) {
	lab.Beside(t)
	c := startCluster(t, 2)
	n, app, client := c.nodes[0], lab.App(t, "slowable.js"), c.Client(false)
	c.startShop(asSite("-on-node", "h2", "-deny", "192.0.2.1", "-root", t.TempDir())...)
	n.Must("start", "-n", "plain", "-i", "1", "-settle", "0", "-on-node", "h2", "-env", "PORT=3001", "-health", "/", app)
	parent := filepath.Join(t.TempDir(), "parent.js")
	fixture.WriteExecutable(t, parent, fmt.Appendf(nil, "require('child_process').spawn('node', [%q], { stdio: 'inherit' })", app), 0o644)
	n.Must("start", "-n", "child", "-i", "1", "-settle", "0", "-on-node", "h2", "-env", "PORT=3002", parent)
	for _, port := range []int{80, 3001, 3002} {
		lab.Eventually(t, 20*time.Second, func() error {
			if status, body := get(t.Context(), client, n.URL(port, "/?status=302"), "shop.test"); status != http.StatusFound {
				return fmt.Errorf("port %d: %d %s", port, status, body)
			}
			return nil
		})
		for i := range 40 {
			get(t.Context(), client, n.URL(port, fmt.Sprint("/?wait=20&status=", []int{200, 200, 404, 500}[i%4])), "shop.test")
		}
	}
	get(t.Context(), client, n.URL(80, "/"), "other.test")
	lab.Eventually(t, 30*time.Second, func() error {
		status, err := n.Status()
		for _, a := range status.Apps {
			if r := a.Requests; r == nil ||
				r.Total < 41 ||
				r.Failed < 10 ||
				r.P50 < 0.016 ||
				r.Worker < 0.015 ||
				a.Memory == 0 {
				return fmt.Errorf("%s: %+v", a.App, r)
			}
		}
		return err
	})
	metrics := readMetrics(t, c.nodes[0]) + readMetrics(t, c.nodes[1])
	for _, app := range []string{"shop", "plain", "child"} {
		for class, want := range map[string]int{"2xx": 20, "3xx": 1, "4xx": 10} {
			if got := sumMetric(metrics, fmt.Sprintf(`meshnode_app_requests_total{app=%q,status=%q}`, app, class)); got != want {
				t.Errorf("%s has %d requests with %s, want %d", app, got, class, want)
			}
		}
	}
	if sumMetric(metrics, `meshnode_app_errors_total{app="",cause="unknown_host"}`) != 1 {
		t.Errorf("no unknown host in:\n%s", metrics)
	}
	c.startLoad(3001, 5, "/?status=503")
	if m := c.awaitMessage(api.FindingFailing, 1, "started"); m.Finding.App != "plain" || m.Finding.Requests == 0 {
		t.Errorf("%+v", m)
	}
}

func readMetrics(t *testing.T, n *lab.Node) string {
	t.Helper()
	_, text := get(t.Context(), &http.Client{Transport: &http.Transport{DialContext: n.DialContext, DisableKeepAlives: true}},
		"http://127.0.0.1:7947/metrics", "localhost")
	return text
}

func sumMetric(text, series string) (sum int) {
	for line := range strings.Lines(text) {
		var value int
		if rest, ok := strings.CutPrefix(line, series); ok {
			_, _ = fmt.Sscan(rest, &value)
		}
		sum += value
	}
	return sum
}

func TestOwnErrorsHaveACause(t *testing.T) {
	lab.Beside(t)
	c := startCluster(t, 2)
	n, file := c.nodes[0], t.TempDir()+"/meshnode.yaml"
	fixture.WriteExecutable(t, file, fmt.Appendf(nil, `apps:
  - { name: shop, script: %s, instances: 1, "on": { nodes: [h2] }, hosts: [shop.test], tls: "off", access_log: true, max_body: 10,
      locations: { /closed: { deny: [0.0.0.0/0] } } }`, lab.App(t, "slowable.js")), 0o600)
	n.Must("start", file, "-settle", "0")
	client := c.Client(true)
	lab.Eventually(t, 20*time.Second, func() error {
		if status, body := get(t.Context(), client, n.URL(80, "/?status=404"), "shop.test"); status != http.StatusNotFound || body != "{}" {
			return fmt.Errorf("%d %s", status, body)
		}
		return nil
	})
	get(t.Context(), client, n.URL(80, "/closed"), "shop.test")
	client.Timeout = 300 * time.Millisecond
	get(t.Context(), client, n.URL(80, "/?wait=9000"), "shop.test")
	for _, cause := range []string{`"status":403,"cause":"address_denied"`, `"status":499,"cause":"client_gone"`,
		`"status":404,"received"`} {
		suite.AwaitOutput(t, n, cause, "logs", "-access", "-raw", "shop")
	}
	suite.AwaitOutput(t, c.nodes[1], "address_denied 1, client_gone 1", "describe", "shop")
}

func TestDashboardWantsItsKey(t *testing.T) {
	lab.Beside(t)
	c := startCluster(t, 1)
	page, client := c.startDashboard(c.nodes[0])
	bare, _, _ := strings.Cut(page, "?")
	for _, tc := range []struct {
		url, host string
		want      int
	}{{page, "127.0.0.1", 200}, {page, "localhost:9", 200}, {page, "evil.example", 403}, {page, "localhost.evil.example", 403},
		{bare, "localhost", 403}, {bare + "data", "localhost", 403}, {page + "x", "localhost", 403},
		{bare + "?ticket=", "localhost", 403}} {
		if status, _ := get(t.Context(), client, tc.url, tc.host); status != tc.want {
			t.Errorf("%s at %s: %d, want %d", tc.url, tc.host, status, tc.want)
		}
	}
}

// Broken and dropped responses count as failures on a server that has no workers and forwards to two others.
func TestBrokenResponsesCountAsFailed(t *testing.T) {
	lab.Beside(t)
	c := startCluster(t, 3)
	n, client := c.nodes[0], c.Client(false)
	c.startShop(asSite("-on-node", "h2,h3")...)
	lab.Eventually(t, 20*time.Second, func() error {
		if status, body := get(t.Context(), client, n.URL(80, "/"), "shop.test"); status != http.StatusOK {
			return fmt.Errorf("%d %s", status, body)
		}
		return nil
	})
	for range 10 {
		get(t.Context(), client, n.URL(80, "/?break"), "shop.test")
		if status, body := get(t.Context(), client, n.URL(80, "/?drop"), "shop.test"); status != http.StatusBadGateway {
			t.Errorf("a request that each worker drops gets %d %s", status, body)
		}
	}
	suite.AwaitOutput(t, n, "bad_response 20", "describe", "shop")
	lab.Eventually(t, 10*time.Second, func() error {
		return suite.AtLeast(sumMetric(readMetrics(t, n), `meshnode_app_requests_total{app="shop",status="5xx"}`), 20)
	})
}
