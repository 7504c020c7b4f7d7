package balancing

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/fixture"
	"meshnode/e2e/support/suite"
	"meshnode/node/portable/api"
)

func findConfined(n *lab.Node) (api.Warning, error) {
	status, err := n.Status()
	if err != nil {
		return api.Warning{}, err
	}
	for _, w := range status.Warnings {
		if w.Code == api.FindingConfined {
			return w, nil
		}
	}
	return api.Warning{}, fmt.Errorf("nothing is confined: %+v", status.Warnings)
}

func countRestarts(t *testing.T, n *lab.Node) map[string]uint64 {
	t.Helper()
	workers, err := n.Workers()
	if err != nil {
		t.Fatal(err)
	}
	restarts := make(map[string]uint64)
	for _, w := range workers {
		restarts[w.Node] += w.Restarts
	}
	return restarts
}

func TestCrashingRouteIsConfinedNamedAndReleased(t *testing.T) {
	lab.Beside(t)
	l, nodes := suite.StartSites(t, "-path", "/", lab.App(t, "traffic.js"))
	var clients []*http.Client // the requests of one alone would convict only that one
	for i := range 3 {
		from := fmt.Sprint("198.51.100.", i+1)
		l.AddClientIP(from)
		clients = append(clients, &http.Client{Transport: &http.Transport{
			DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
				return l.DialAs(ctx, from, nodes[i].Host, "80")
			}}})
	}
	sent := 0
	send := func(path string) (int, string) {
		sent++
		res, body, err := get(t.Context(), clients[sent%3], nodes[sent%3].URL(80, fmt.Sprint(path, "&n=", sent)))
		if err != nil {
			t.Fatal(err)
		}
		return res.StatusCode, body
	}
	var finding api.Warning
	lab.Eventually(t, time.Minute, func() (err error) {
		send("/search/17?throw")
		finding, err = findConfined(nodes[0])
		return err
	})
	suite.AwaitOutput(t, nodes[0], "GET /search/17 crashes its worker, so it is confined to 2 of 6 workers, on h3", "status")
	_, remedy, _ := strings.Cut(finding.Remedy, "meshnode logs ")
	suite.AwaitOutput(t, nodes[0], "traffic.js:", "logs", strings.Fields(remedy)...)

	suite.Ready(t, nodes[0], 6, time.Minute)
	before := countRestarts(t, nodes[0])
	for range 6 {
		send("/search/17?throw")
		status, server := send("/search/18?")
		if status != http.StatusOK {
			t.Errorf("another page gets %d from %s", status, server)
		}
	}
	after := countRestarts(t, nodes[0])
	if after["h1"] != before["h1"] || after["h2"] != before["h2"] || after["h3"] == before["h3"] {
		t.Errorf("restarts: %v before, and %v after", before, after)
	}
	lab.Eventually(t, time.Minute, func() error {
		send("/search/17?")
		w, _ := findConfined(nodes[0])
		if w.Code != "" {
			return fmt.Errorf("after the recovery: %s", w.What)
		}
		return nil
	})
}

// keepCrashing requests a route that throws until the test ends, and returns once the route is confined.
func keepCrashing(t *testing.T, l *lab.Lab, n *lab.Node) {
	t.Helper()
	var client sync.WaitGroup
	t.Cleanup(client.Wait)
	client.Go(func() {
		for tick := time.Tick(300 * time.Millisecond); t.Context().Err() == nil; <-tick {
			_, _, _ = get(t.Context(), l.Client(true), n.URL(80, "/search?throw"))
		}
	})
	suite.AwaitOutput(t, n, "crashes its worker", "status")
}

func TestKnownCrashDoesNotRefuseARelease(t *testing.T) {
	lab.Beside(t)
	const secret = "bug in one route" // a part of the error
	file := fixture.WriteFile(t, filepath.Join(t.TempDir(), "meshnode.yaml"), fmt.Sprintf(
		"apps: [{ name: web, script: %s, instances: 2, paths: [/], secret_env: { KEY: %s } }]", lab.App(t, "traffic.js"), secret))
	lab.NeedNode(t)
	l := lab.New(t, 3)
	nodes := l.Cluster()
	nodes[0].Must("start", file)
	keepCrashing(t, l, nodes[0])
	finding, err := findConfined(nodes[0])
	if err != nil || strings.Contains(finding.What, secret) {
		t.Errorf("%q, %v", finding.What, err)
	}
	nodes[0].Must("reload", "web")
	suite.AwaitOutput(t, nodes[0], "crashes its worker", "status")
}

func TestCrashBehindTheAppsOwnSupervisorIsConfined(t *testing.T) {
	lab.Beside(t)
	lab.NeedNode(t)
	l := lab.New(t, 1)
	n := l.Cluster()[0]
	dir := fixture.WriteFiles(t, map[string]string{
		"manager.js": `(function run() { require('child_process').spawn('node', [__dirname + '/app.js']).on('exit', run); })();`,
		"app.js":     `require('http').createServer(() => { throw new Error('a bug'); }).listen(3000);`})
	n.Must("start", "-n", "web", "-i", "2", "-path", "/", filepath.Join(dir, "manager.js"))
	keepCrashing(t, l, n)
}

func TestCrashesByRequestsNeverUseUpTheRestarts(t *testing.T) {
	lab.Beside(t)
	lab.NeedNode(t)
	l := lab.New(t, 1)
	n, c := l.Cluster()[0], l.Client(false)
	n.Must("start", "-n", "web", "-i", "1", "-path", "/", "-no-confine", "-max-restarts", "2", "-min-uptime", "3s",
		lab.App(t, "traffic.js"))
	for _, path := range []string{"/?throw", "/?throw", "/?throw", "/?throw", "/"} {
		suite.Ready(t, n, 1, time.Minute)
		res, body, err := get(t.Context(), c, n.URL(80, path))
		if err != nil || (res.StatusCode == http.StatusOK) != (path == "/") {
			t.Fatalf("%s: %q, %v", path, body, err)
		}
	}
	w, _ := findConfined(n)
	if w.Code != "" {
		t.Errorf("with -no-confine: %s", w.What)
	}
}

func TestRequestsThatClientsGiveUpAreShown(t *testing.T) {
	lab.Beside(t)
	l, n := startOneWorker(t)
	c := l.Client(false)
	lab.Eventually(t, time.Minute, func() error {
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
		defer cancel()
		var clients sync.WaitGroup
		for range 60 {
			clients.Go(func() { _, _, _ = get(ctx, c, n.URL(80, "/report?wait=60000")) })
		}
		clients.Wait()
		out := n.Run("status").Out
		if !strings.Contains(out, "clients gave up") || !strings.Contains(out, "GET /report") {
			return fmt.Errorf("status:\n%s", out)
		}
		return nil
	})
}
