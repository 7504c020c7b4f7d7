package monitoring

import (
	"cmp"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/fixture"
	"meshnode/e2e/support/project"
	"meshnode/e2e/support/suite"
)

// sendShopTraffic sends requests to the first server. Of every 25, one is a checkout and one is a search.
func (c *cluster) sendShopTraffic(interval time.Duration) (checkouts *atomic.Int64) {
	ctx, client, checkouts := c.t.Context(), c.Client(false), new(atomic.Int64)
	var requests sync.WaitGroup
	c.t.Cleanup(requests.Wait)
	requests.Go(func() {
		for n, pace := 0, time.Tick(interval); ctx.Err() == nil; n++ {
			path := cmp.Or(map[int]string{0: "/checkout?card=hunter", 1: "/search?q=hunter"}[n%25], fmt.Sprint("/products/", n))
			if url := c.nodes[0].URL(80, path); n%25 == 0 {
				uploadSlowly(ctx, client, url, 0)
				checkouts.Add(1)
			} else {
				requests.Go(func() { get(ctx, client, url, "shop.test") })
			}
			<-pace
		}
	})
	return checkouts
}

func TestFailingRouteIsNamed(t *testing.T) {
	lab.Beside(t)
	for name, interval := range map[string]time.Duration{"busy": 50 * time.Millisecond, "quiet": 2 * time.Second} {
		if name == "quiet" && !suite.Full() {
			continue
		}
		t.Run(name, func(t *testing.T) {
			c := startCluster(t, 2)
			n := c.nodes[0]
			n.Must("start", "-n", "shop", "-i", "2", "-on-node", "h2", "-host", "shop.test", "-tls", "off", "-settle", "0",
				lab.App(t, "checkout.js"))
			checkouts := c.sendShopTraffic(interval)
			took := lab.Eventually(t, 250*interval+time.Minute, func() error {
				return suite.AtLeast(strings.Count(n.Must("status").Out, "shop: POST /checkout has failed"), 1)
			})
			t.Logf("named after %s and %d failures", took, checkouts.Load())
			detail, all := n.Must("routes", "shop", "POST /checkout"), n.Must("routes", "-json")
			project.ExpectText(t, detail, "at chargeCard", "h2")
			project.ExpectText(t, all, `"GET /products/:id"`, `"GET /search"`, `"worker": "`)
			if strings.Contains(all.Out, "hunter") || strings.Contains(detail.Out, "\x1b[2J") ||
				strings.Contains(all.Out, `"request_id": ""`) {
				t.Errorf("a query or a terminal code is shown, or an ID is missing:\n%s%s", all.Out, detail.Out)
			}
			project.ExpectText(t, n.Must("logs", "-since", "7d", "-grep", "no payment", "-around", "1"), "at chargeCard")
			if out := n.Must("logs", "-until", "1h").Out; out != "" {
				t.Errorf("lines of an hour ago: %s", out)
			}
			c.awaitMessage("route_failing", 1, "started")
		})
	}
}

func TestBadReleaseOnAQuietSite(t *testing.T) {
	lab.Beside(t)
	c := startCluster(t, 1)
	n, dir := c.nodes[0], t.TempDir()
	deploy := func(status string) lab.Result {
		fixture.WriteFile(t, dir+"/server.js",
			"let n = 0; require('http').createServer((q, r) => r.writeHead("+status+").end()).listen(3000)")
		return n.RunLong(dir, "deploy", "-n", "shop", "-i", "1", "-host", "shop.test", "-tls", "off", "-settle", "0", "-no-trial",
			"server.js") // so that only the visitors' errors refuse it
	}
	project.ExpectText(t, deploy("200"), "release 1 runs")
	c.awaitSeconds(c.startLoad(80, 3, "/"), 15)
	project.ExpectText(t, deploy("500"), "release 2 is refused")
	c.awaitMessage("deploy_refused", 1, "happened")
	if r := deploy("n++ % 5 ? 200 : 500"); r.Code != 2 { // a slow rollout may see enough errors to refuse the release
		project.ExpectText(t, r, "requests to GET / have failed with this release")
		suite.AwaitOutput(t, n, "shop fails more often since release 3", "status")
	}
}

func TestWebhookIsTriedAtOnce(t *testing.T) {
	lab.Beside(t)
	c := startCluster(t, 1)
	c.awaitMessage("test", 1, "happened")
	r := c.nodes[0].Run("set", "notify_format=teams", "notify=http://"+c.serve(func(w http.ResponseWriter, _ *http.Request) {
		http.Error(w, "no such channel", http.StatusBadRequest)
	})+"/")
	if project.ExpectText(t, r, "format teams", "400: no such channel"); r.Code != 1 {
		t.Errorf("exit code %d", r.Code)
	}
}

func TestHistoryOutlastsRestartAndUpgrade(t *testing.T) {
	lab.Beside(t)
	c := startCluster(t, 1)
	n := c.nodes[0]
	n.Must("start", "-n", "shop", "-i", "1", "-host", "shop.test", "-tls", "off", "-settle", "0", lab.App(t, "plain.js"))
	get(t.Context(), c.Client(true), n.URL(80, "/"), "shop.test")
	page, client := c.startDashboard(n)
	awaitRequest := func() {
		lab.Eventually(t, 30*time.Second, func() error {
			_, body := get(t.Context(), client, strings.Replace(page, "/?", "/data?span=7d&", 1), "localhost")
			return suite.AtLeast(strings.Count(body, `Z","requests":0.`), 1)
		})
	}
	suite.AwaitOutput(t, n, `"total": 1,`, "status", "-json")
	n.Must("upgrade", lab.Binary(t))
	if err := n.Stop(time.Minute); err != nil {
		t.Fatal(err)
	}
	n.Restart()
	n.Voters(time.Minute, 1, 1)
	awaitRequest()
	suite.AwaitOutput(t, n, `"route": "GET /"`, "routes", "-json")
}
