package deploys

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/cookiejar"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/fixture"
)

// siteApp responds with its PID after the number of milliseconds given in the path.
const siteApp = `require('http').createServer((q, r) => {
  r.writeHead(200);
  r.write('');
  setTimeout(() => r.end(String(process.pid)), Number(q.url.slice(1)));
}).listen(process.env.PORT || 3000);`

// shopper is a site client that keeps its connection and its cookies.
type shopper struct {
	client *http.Client
	url    string
}

func newShopper(t *testing.T, l *lab.Lab, n *lab.Node) *shopper {
	t.Helper()
	jar, err := cookiejar.New(nil)
	if err != nil {
		t.Fatal(err)
	}
	c := l.Client(false)
	c.Jar = jar
	return &shopper{c, n.URL(80, "/")}
}

// getPID sends a request that takes ms milliseconds, and returns the PID of the worker that served it.
func (s *shopper) getPID(ms int) (string, error) {
	resp, err := s.client.Get(s.url + fmt.Sprint(ms))
	if err != nil {
		return "", err
	}
	defer resp.Body.Close()
	pid, err := io.ReadAll(resp.Body)
	if err == nil && resp.StatusCode != http.StatusOK {
		err = errors.New(resp.Status)
	}
	return string(pid), err
}

// startSlow starts a request that takes ms milliseconds, and returns a function that waits for its result.
func (s *shopper) startSlow(ms int) (wait func() error) {
	done := make(chan error, 1)
	go func() {
		_, err := s.getPID(ms)
		done <- err
	}()
	return func() error { return <-done }
}

// A sticky site goes through two upgrades, a key rotation and a reload with requests in flight, and then a graceful stop. No response is
// lost, clients stay on their workers, and the access log has every request.
func TestSiteThroughUpgradesAndItsEnd(t *testing.T) {
	lab.Beside(t)
	lab.NeedNode(t)
	l := lab.New(t, 1)
	n := l.Cluster()[0]
	script := filepath.Join(t.TempDir(), "site.js")
	if err := os.WriteFile(script, []byte(siteApp), 0o644); err != nil {
		t.Fatal(err)
	}
	n.Must("start", "-n", "shop", "-i", "3", "-host", n.IP, "-tls", "off", "-sticky", "cookie", "-access-log", "-drain-timeout", "30s", script)
	sent := 0
	var clients []*shopper
	workerOf := make(map[*shopper]string)
	for range 9 {
		s := newShopper(t, l, n)
		pid, err := s.getPID(0)
		if err != nil {
			t.Fatal(err)
		}
		clients, workerOf[s], sent = append(clients, s), pid, sent+1
	}
	expectSticky := func(when string) {
		t.Helper()
		for _, s := range clients {
			if pid, err := s.getPID(0); err != nil || pid != workerOf[s] {
				t.Errorf("%s: a client of worker %s has %q, %v", when, workerOf[s], pid, err)
			}
			sent++
		}
	}
	first := newShopper(t, l, n).startSlow(4000)
	n.Must("upgrade", fixture.Another(t, "second"))
	second := newShopper(t, l, n).startSlow(9000)
	n.Must("upgrade", fixture.Another(t, "third"))
	expectSticky("after two upgrades")
	n.Must("key", "rotate")
	expectSticky("after the key was replaced")
	if err := first(); err != nil {
		t.Errorf("the first answer: %v", err)
	}
	n.Must("reload", "shop")
	if err := second(); err != nil {
		t.Errorf("the second answer, at a reload after two upgrades: %v", err)
	}
	sent += 2
	for _, s := range clients { // leave idle connections open for the stop
		if _, err := s.getPID(0); err != nil {
			t.Error(err)
		}
		sent++
	}
	lab.Eventually(t, 5*time.Second, func() error { // previous node processes log slightly later
		if got := strings.Count(n.Must("logs", "shop", "-access", "-lines", "1000").Out, `"GET"`); got != sent {
			return fmt.Errorf("the access log has %d of %d requests", got, sent)
		}
		return nil
	})
	if err := n.Stop(20 * time.Second); err != nil || strings.Contains(n.Output(), "panic") {
		t.Errorf("the end: %v", err)
	}
}

// A returning or newly joined server runs only the current configuration, and never starts an app that was deleted earlier.
func TestServersRunNothingOfThePast(t *testing.T) {
	lab.Beside(t)
	l := lab.New(t, 3)
	if !l.Spaces() {
		t.Skip("no right to make network namespaces")
	}
	nodes := []*lab.Node{l.Host(1).Start(), l.Host(2).Start("-join", l.Host(1).IP+":7946")}
	nodes[0].Voters(20*time.Second, 2, 1)
	markers := lab.AppDir(t)
	program := filepath.Join(markers, "program.sh")
	fixture.WriteExecutable(t, program, []byte("#!/bin/sh\necho >"+markers+"/$MESHNODE_NODE-$MESHNODE_APP\nexec sleep 1000\n"), 0o755)
	ran := func(node, app string) bool {
		_, err := os.Stat(filepath.Join(markers, node+"-"+app))
		return err == nil
	}
	awaitRun := func(node, app string) {
		t.Helper()
		lab.Eventually(t, 30*time.Second, func() error {
			if !ran(node, app) {
				return fmt.Errorf("%s does not run %s", node, app)
			}
			return nil
		})
	}
	const oldApps = 4
	for i := range oldApps {
		nodes[0].Must("start", "-n", fmt.Sprint("old", i), "-i", "1", program)
	}
	awaitRun("h2", "old3")
	if err := nodes[1].Stop(20 * time.Second); err != nil {
		t.Fatal(err)
	}
	for i := range oldApps {
		if err := os.Remove(filepath.Join(markers, fmt.Sprint("h2-old", i))); err != nil {
			t.Fatal(err)
		}
	}
	for i := range 70 { // the Raft log is replicated in batches of 64 entries
		nodes[0].Must("set", fmt.Sprint("deploy_rate=", i+10))
	}
	for i := range oldApps {
		nodes[0].Must("delete", fmt.Sprint("old", i))
	}
	nodes[0].Must("start", "-n", "now", "-i", "1", program)
	nodes[1].Restart()
	l.Host(3).Start("-join", l.Host(1).IP+":7946")
	for _, node := range []string{"h2", "h3"} {
		awaitRun(node, "now")
		for i := range oldApps {
			if app := fmt.Sprint("old", i); ran(node, app) {
				t.Errorf("%s has run %s, which was deleted before it came", node, app)
			}
		}
	}
}
