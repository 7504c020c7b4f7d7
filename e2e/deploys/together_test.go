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

	"meshnode/e2e/fixture"
	"meshnode/e2e/lab"
)

// siteApp answers with its process, after as many milliseconds as the path names.
const siteApp = `require('http').createServer((q, r) => {
  r.writeHead(200);
  r.write('');
  setTimeout(() => r.end(String(process.pid)), Number(q.url.slice(1)));
}).listen(process.env.PORT || 3000);`

// shopper is a client of the site on a server, which keeps its connection and its cookies.
type shopper struct {
	c   *http.Client
	url string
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

// ask returns the process that has answered.
func (s *shopper) ask(ms int) (string, error) {
	resp, err := s.c.Get(s.url + fmt.Sprint(ms))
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

// late asks for an answer that takes a while, and returns what waits for it.
func (s *shopper) late(ms int) (wait func() error) {
	done := make(chan error, 1)
	go func() {
		_, err := s.ask(ms)
		done <- err
	}()
	return func() error { return <-done }
}

// A site with an access log and cookies is upgraded twice and reloaded while answers are under way, gets another cluster key, and stops in order: no answer is lost, clients
// stay on their workers, and the log has every request.
func TestSiteThroughUpgradesAndItsEnd(t *testing.T) {
	lab.Beside(t)
	lab.NeedNode(t)
	l := lab.New(t, 1)
	n := l.Cluster()[0]
	script := filepath.Join(t.TempDir(), "site.js")
	if err := os.WriteFile(script, []byte(siteApp), 0o600); err != nil {
		t.Fatal(err)
	}
	n.Must("start", "-n", "shop", "-i", "3", "-host", n.IP, "-tls", "off", "-sticky", "cookie", "-access-log", "-drain-timeout", "30s", script)
	asked := 0
	var clients []*shopper
	home := make(map[*shopper]string)
	for range 9 {
		s := newShopper(t, l, n)
		pid, err := s.ask(0)
		if err != nil {
			t.Fatal(err)
		}
		clients, home[s], asked = append(clients, s), pid, asked+1
	}
	stay := func(when string) {
		t.Helper()
		for _, s := range clients {
			if pid, err := s.ask(0); err != nil || pid != home[s] {
				t.Errorf("%s: a client of worker %s has %q, %v", when, home[s], pid, err)
			}
			asked++
		}
	}
	first := newShopper(t, l, n).late(4000)
	n.Must("upgrade", fixture.Another(t, "second"))
	second := newShopper(t, l, n).late(9000)
	n.Must("upgrade", fixture.Another(t, "third"))
	stay("after two upgrades")
	n.Must("key", "rotate")
	stay("after the key was replaced")
	if err := first(); err != nil {
		t.Errorf("the first answer: %v", err)
	}
	n.Must("reload", "shop")
	if err := second(); err != nil {
		t.Errorf("the second answer, at a reload after two upgrades: %v", err)
	}
	asked += 2
	for _, s := range clients { // they wait on their connections when the server stops
		if _, err := s.ask(0); err != nil {
			t.Error(err)
		}
		asked++
	}
	lab.Eventually(t, 5*time.Second, func() error { // former processes write theirs a moment later
		if got := strings.Count(n.Must("logs", "shop", "-access", "-lines", "1000").Out, `"GET"`); got != asked {
			return fmt.Errorf("the access log has %d of %d requests", got, asked)
		}
		return nil
	})
	if err := n.Stop(20 * time.Second); err != nil || strings.Contains(n.Output(), "panic") {
		t.Errorf("the end: %v", err)
	}
}

// A server that comes back, and one that joins, run what the configuration says now. Neither starts programs that were deleted before.
func TestServersRunNothingOfThePast(t *testing.T) {
	lab.Beside(t)
	l := lab.New(t, 3)
	if !l.Spaces() {
		t.Skip("no right to make network namespaces")
	}
	nodes := []*lab.Node{l.Host(1).Start(), l.Host(2).Start("-join", l.Host(1).IP+":7946")}
	nodes[0].Voters(20*time.Second, 2, 1)
	notes := t.TempDir()
	program := filepath.Join(notes, "program.sh")
	fixture.WriteExecutable(t, program, []byte("#!/bin/sh\necho >"+notes+"/$MESHNODE_NODE-$MESHNODE_APP\nexec sleep 1000\n"), 0o755)
	ran := func(node, app string) bool {
		_, err := os.Stat(filepath.Join(notes, node+"-"+app))
		return err == nil
	}
	begins := func(node, app string) {
		t.Helper()
		lab.Eventually(t, 30*time.Second, func() error {
			if !ran(node, app) {
				return fmt.Errorf("%s does not run %s", node, app)
			}
			return nil
		})
	}
	const past = 4
	for i := range past {
		nodes[0].Must("start", "-n", fmt.Sprint("old", i), "-i", "1", program)
	}
	begins("h2", "old3")
	if err := nodes[1].Stop(20 * time.Second); err != nil {
		t.Fatal(err)
	}
	for i := range past {
		if err := os.Remove(filepath.Join(notes, fmt.Sprint("h2-old", i))); err != nil {
			t.Fatal(err)
		}
	}
	for i := range 70 { // the log of changes goes to others in pieces of 64
		nodes[0].Must("set", fmt.Sprint("deploy_rate=", i+10))
	}
	for i := range past {
		nodes[0].Must("delete", fmt.Sprint("old", i))
	}
	nodes[0].Must("start", "-n", "now", "-i", "1", program)
	nodes[1].Restart()
	l.Host(3).Start("-join", l.Host(1).IP+":7946")
	for _, node := range []string{"h2", "h3"} {
		begins(node, "now")
		for i := range past {
			if app := fmt.Sprint("old", i); ran(node, app) {
				t.Errorf("%s has run %s, which was deleted before it came", node, app)
			}
		}
	}
}
