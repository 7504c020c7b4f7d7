package services

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/fixture"
	"meshnode/e2e/support/project"
	"meshnode/e2e/support/suite"
	"meshnode/e2e/support/traffic"
)

// startProgram runs a program beside a node, and returns a function that ends it.
func startProgram(t *testing.T, n *lab.Node, name string, args ...string) (stop func()) {
	t.Helper()
	c := n.Command(name, args...)
	err := c.Start()
	if err != nil {
		t.Fatal(err)
	}
	stop = func() { _, _ = c.Process.Signal(os.Interrupt), c.Wait() }
	t.Cleanup(stop)
	return stop
}

func startFakeDatabase(t *testing.T, n *lab.Node, rows string) (stop func()) {
	t.Helper()
	stop = startProgram(t, n, "node", "-e", "net.createServer((c) => c.on('error', () => {}).end('"+rows+"')).listen(5432, '127.0.0.1')")
	lab.Eventually(t, time.Minute, func() error { return n.Command("bash", "-c", "cat </dev/tcp/127.0.0.1/5432").Run() })
	return stop
}

func TestNoVisitorGetsTheDatabaseOfARemovedServer(t *testing.T) {
	l, nodes := newCluster(t, 3)
	n, lost := nodes[0], nodes[2]
	offer := func(node string) {
		n.Must("start", "-n", "db", "-settle", "0", "-connect", "127.0.0.1:5432", "-on-node", node, "-port", "127.0.0.1:5432")
	}
	stopOld := startFakeDatabase(t, lost, "old")
	offer("h3")
	n.Must("start", "-n", "shop", "-i", "1", "-settle", "0", "-path", "/",
		fixture.Script(t, "shop.js", `require('http').createServer((q, r) =>
		require('net').connect(5432, '127.0.0.1').on('error', () => r.end('none')).pipe(r)).listen(3000)`))
	lost.Kill()
	stopOld()
	suite.AwaitOutput(t, n, "db runs nowhere: h3 is down", "status")
	n.Must("force-leave", "h3")
	project.ExpectText(t, n.Must("status"), "db runs nowhere: h3 is not in the cluster", "0/1")
	n.Must("change", "db", "-on-node", "h2")
	startFakeDatabase(t, nodes[1], "new")

	stopOld = startFakeDatabase(t, lost, "old")
	err := lost.ReviveRemoved()
	if err != nil {
		t.Fatal(err)
	}
	lost.Restart()
	suite.AwaitOutput(t, n, "the workers on h3 get no requests", "status")
	suite.AwaitOutput(t, n, "3/3", "status")
	for i := range 60 {
		got, err := traffic.AskSite(t.Context(), l, nodes[i%3].URL(80, "/"), "shop.test")
		if got != "new" {
			t.Fatalf("through %s: %q, %v", nodes[i%3].Name, got, err)
		}
	}
	stopOld()
	n.Must("change", "shop", "-on-node", "h3")
	got, err := traffic.AskSite(t.Context(), l, lost.URL(80, "/"), "shop.test")
	if got != "new" {
		t.Errorf("once the old database is stopped: %q, %v", got, err)
	}
}

func TestReplicaThatCannotCatchUpIsReported(t *testing.T) {
	found, _ := filepath.Glob("/usr/lib/postgresql/*/bin")
	if len(found) == 0 || os.Geteuid() != 0 {
		t.Skip("needs root and PostgreSQL: apt-get install postgresql")
	}
	_, nodes := newCluster(t, 2)
	dir := lab.AppDir(t)
	asPostgres := func(script string) []string {
		return []string{"--reuid=postgres", "--regid=postgres", "--clear-groups", "sh", "-ec",
			fmt.Sprintf("cd %s; export PATH=%s:$PATH PGHOST=127.0.0.1; %s", dir, found[0], script)}
	}
	run := func(n *lab.Node, script string) {
		t.Helper()
		out, err := n.Command("setpriv", asPostgres(script)...).CombinedOutput()
		if err != nil {
			t.Fatalf("%s: %v: %s", script, err, out)
		}
	}
	start := func(n *lab.Node) func() {
		return startProgram(t, n, "setpriv", asPostgres("exec postgres -F -k '' -p 5433 -D "+n.Name)...)
	}
	run(nodes[0], "initdb -N -A trust h1")
	start(nodes[0])
	nodes[0].Must("start", strings.Fields("-n db -connect 127.0.0.1:5433 -on-node h1,h2 -port 127.0.0.1:5432 -serves postgres-primary")...)
	suite.AwaitOutput(t, nodes[0], "db has no working replica on h2: ", "status")
	run(nodes[1], "pg_basebackup -N -D h2 -R -c fast")
	stop := start(nodes[1])
	suite.AwaitOutput(t, nodes[0], "2/2", "status")
	stop()
	run(nodes[0], "for t in a b c; do psql -c \"create table $t()\" -c 'select pg_switch_wal()' -c checkpoint; done")
	start(nodes[1])
	lab.Eventually(t, 90*time.Second, func() error {
		out := nodes[0].Must("status").Out
		if !strings.Contains(out, "gets no changes from a primary") || !strings.Contains(out, "1/2") {
			return fmt.Errorf("the replica counts as well:\n%s", out)
		}
		return nil
	})
}
