package services

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/fixture"
	"meshnode/e2e/support/suite"
	"meshnode/e2e/support/traffic"
)

func TestWorkersThatAllFailTheirHealthCheckKeepServing(t *testing.T) {
	lab.Beside(t)
	t.Run("usual checks", func(t *testing.T) { failAllHealthChecks(t, "interval: 200ms, fall: 10") })
	t.Run("frequent checks", func(t *testing.T) { failAllHealthChecks(t, "interval: 100ms, fall: 1") })
}

func failAllHealthChecks(t *testing.T, timing string) {
	t.Helper()
	l, nodes := newCluster(t, 2)
	dir := fixture.WriteFiles(t, map[string]string{"h1": "", "h2": "", "server.js": `
		const node = process.env.MESHNODE_NODE;
		require('http').createServer((req, res) => {
			if (req.url === '/health') require('fs').appendFileSync('checks-' + node, '.');
			res.writeHead(req.url === '/health' && !require('fs').existsSync(node) ? 503 : 200).end(node);
		}).listen(3000);`,
		"meshnode.yaml": "apps: [{ name: shop, script: server.js, instances: 1, hosts: [shop.test], tls: off, " +
			"health: { path: /health, " + timing + " } }]"})
	if r := nodes[0].RunIn(dir, lab.Binary(t), "apply", "-settle", "0s"); r.Code != 0 {
		t.Fatal(r.Err)
	}
	before := suite.Pids(t, nodes[0])
	for _, name := range []string{"h1", "h2", "checks-h1"} {
		if err := os.Remove(filepath.Join(dir, name)); err != nil {
			t.Fatal(err)
		}
	}
	lab.Eventually(t, time.Minute, func() error { // until twice as many checks have failed as would replace a worker
		for _, n := range nodes {
			if got, err := traffic.AskSite(t.Context(), l, n.URL(80, "/"), "shop.test"); err != nil || len(got) != len("h1") {
				t.Fatalf("the site answers %q, %v", got, err)
			}
		}
		checks, _ := os.ReadFile(filepath.Join(dir, "checks-h1"))
		return suite.AtLeast(len(checks), 40)
	})
	suite.AwaitOutput(t, nodes[1], "shop: no worker is healthy, so all keep serving", "status")
	if now := suite.Pids(t, nodes[0]); !maps.Equal(now, before) {
		t.Errorf("the workers went from %v to %v", before, now)
	}
	for _, n := range nodes {
		if strings.Contains(n.Output(), "worker is being replaced") {
			t.Errorf("%s has tried to replace a worker", n.Name)
		}
	}
	fixture.WriteFile(t, filepath.Join(dir, "h2"), "")
	suite.AwaitOutput(t, nodes[1], "shop/0 on h1 gets no connections", "status")
	for i := range 10 {
		if got, err := traffic.AskSite(t.Context(), l, nodes[0].URL(80, fmt.Sprint("/", i)), "shop.test"); got != "h2" {
			t.Fatalf("beside a healthy worker, the site answers %q, %v", got, err)
		}
	}
}
