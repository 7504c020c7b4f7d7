package workers

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/fixture"
	"meshnode/e2e/support/suite"
	"meshnode/node/portable/api"
)

// An app without "instances" runs as a standalone program: it behaves as under plain Node.js and never runs twice. A reload loses no
// request, because clients queue at the socket that the node holds. The process survives an upgrade of the node.
func TestProgramOfItsOwn(t *testing.T) {
	lab.Beside(t)
	lab.NeedNode(t)
	l := lab.New(t, 1)
	n := l.Cluster()[0]
	file := fixture.WriteEcosystem(t, fmt.Sprintf(`{ name: 'bot', script: %q, env: { PORT: 3000, SLOW: 2000, LOCK: %q } }`,
		lab.App(t, "single.js"), filepath.Join(lab.AppDir(t), "lock")))
	n.Must("start", file)
	a, err := lab.Get(l.Client(true), n.URL(3000, "/"))
	if err != nil {
		t.Fatal(err)
	}
	if want := "true :: 3000 3000"; a.Remote != want {
		t.Errorf("the program sees %q, want %q", a.Remote, want)
	}
	underLoad := func(label string, do func()) {
		t.Helper()
		load := lab.StartLoad(50, []*http.Client{l.Client(true), l.Client(false)}, []string{n.URL(3000, "/")})
		lab.Eventually(t, 20*time.Second, func() error { return suite.AtLeast(load.Sent(), 50) })
		do()
		sent := load.Sent()
		lab.Eventually(t, 20*time.Second, func() error { return suite.AtLeast(load.Sent(), sent+50) })
		total, failed, _ := load.Stop()
		t.Logf("%s: %d of %d requests lost", label, len(failed), total)
		for i, f := range failed {
			if t.Error(f); i == 10 {
				break
			}
		}
	}
	before := n.Must("pid", "bot").Out
	underLoad("reload", func() { n.Must("reload", "bot") })
	after := n.Must("pid", "bot").Out
	if before == after {
		t.Error("reload kept the process")
	}
	underLoad("upgrade", func() { n.Must("upgrade", lab.Binary(t)) })
	if now := n.Must("pid", "bot").Out; now != after {
		t.Errorf("the upgrade replaced process %s by %s", after, now)
	}
	underLoad("reload after the upgrade", func() { n.Must("reload", "bot") })
}

// An app's connections to its own listeners stay local: an ephemeral port leads to the same process, and a loopback port to a worker on the
// same server.
func TestAppsReachThemselves(t *testing.T) {
	lab.Beside(t)
	lab.NeedNode(t)
	l := lab.New(t, 2)
	nodes := l.Cluster()
	for name, keys := range map[string]string{"a program of its own": "", "two workers": ", instances: 2"} {
		t.Run(name, func(t *testing.T) {
			nodes[0].Must("start",
				fixture.WriteEcosystem(t, fmt.Sprintf(`{ name: 'itself', script: %q%s }`, lab.App(t, "itself.js"), keys)))
			defer nodes[0].Must("delete", "itself")
			for _, n := range nodes { // the app counts as ready at its first port, and 3000 is its last
				lab.Eventually(t, time.Minute, func() error {
					_, err := lab.Get(l.Client(true), n.URL(3000, "/"))
					return err
				})
			}
			for range 5 {
				for _, n := range nodes {
					a, err := lab.Get(l.Client(true), n.URL(3000, "/"))
					if err != nil {
						t.Fatal(err)
					}
					if a.Remote != "60 60 60" || a.Version != "5354" {
						t.Errorf("%s: of 60 calls each to a free port, the loopback and by datagram, it reached itself %s times; datagrams at port %s", a.Who(), a.Remote, a.Version)
					}
				}
			}
		})
	}
}

// A port belongs to the app that listens on it. A release can move to another port or address, and another app can then take the old port
// on every server.
func TestPortsGoToWhoListens(t *testing.T) {
	lab.Beside(t)
	lab.NeedNode(t)
	l := lab.New(t, 2)
	nodes := l.Cluster()
	app := fixture.Script(t, "app.js",
		`require('http').createServer((req, res) => res.end(JSON.stringify({ version: process.env.WHO })))
  .listen(process.env.PORT, process.env.HOST);`)
	entry := func(name string, port int, host string) string {
		return fmt.Sprintf(`{ name: %q, script: %q, instances: 2, env: { WHO: %q, PORT: %d, HOST: %q } },`, name, app, name, port, host)
	}
	expectApp := func(port int, want string) {
		t.Helper()
		for _, n := range nodes {
			if a, err := lab.Get(l.Client(true), n.URL(port, "/")); err != nil || a.Version != want {
				t.Errorf("port %d of %s: %q, %v, want %s", port, n.Name, a.Version, err, want)
			}
		}
	}
	portProber := fixture.Script(t, "tries.js", `
		const { createServer } = require('net');
		const tries = (host) => new Promise((done) => createServer().once('error', done).listen(3100, host, function () { this.close(done); }));
		(async () => {
			for (const host of ['127.0.0.1', '0.0.0.0', '::1', '::', undefined]) await tries(host); // as those do who look for a free port
			require('http').createServer((req, res) => res.end('{"version":"tries"}')).listen(3100);
		})();`)
	nodes[0].Must("start", fixture.WriteEcosystem(t, fmt.Sprintf(`{ name: 'tries', script: %q, instances: 2 }`, portProber)))
	expectApp(3100, "tries")
	nodes[0].Must("start", fixture.WriteEcosystem(t, entry("blog", 3001, "::")))
	expectApp(3001, "blog")
	load := lab.StartLoad(50, []*http.Client{l.Client(true), l.Client(false)}, []string{nodes[0].URL(3001, "/"), nodes[1].URL(3001, "/")})
	nodes[0].Must("reload", fixture.WriteEcosystem(t, entry("blog", 3001, "0.0.0.0")))
	total, failed, _ := load.Stop()
	t.Logf("another address of the same port: %d of %d requests lost", len(failed), total)
	for _, f := range failed {
		t.Error(f)
	}
	nodes[0].Must("reload", fixture.WriteEcosystem(t, entry("blog", 3002, "::")+entry("shop", 3001, "::")))
	expectApp(3002, "blog")
	expectApp(3001, "shop")
	lab.Eventually(t, 40*time.Second, func() error {
		st, err := nodes[1].Status()
		if err != nil {
			return err
		}
		for _, a := range st.Apps {
			if want := map[string][]string{"blog": {"[::]:3002"}, "shop": {"[::]:3001"}, "tries": {":3100"}}[a.App]; !slices.Equal(a.Listen, want) {
				return fmt.Errorf("%s is said to listen on %v, want %v", a.App, a.Listen, want)
			}
		}
		return nil
	})
	expectApp(3001, "shop")
	st, err := nodes[0].Status()
	// Ignore the warning that a two-server cluster is fragile.
	if st.Warnings = slices.DeleteFunc(st.Warnings,
		func(w api.Warning) bool { return strings.Contains(w.What, suite.FragileWarning) }); err != nil || len(st.Warnings) > 0 {
		t.Errorf("warnings: %+v, %v", st.Warnings, err)
	}
}

// Apps often remove their Unix socket file before listening and on exit. After each reload, the path must still lead to a worker and be
// accessible to other users, such as NGINX.
func TestPathsThatAppsRemove(t *testing.T) {
	lab.Beside(t)
	lab.NeedNode(t)
	l := lab.New(t, 1)
	n := l.Cluster()[0]
	path := filepath.Join(lab.AppDir(t), "app.sock")
	app := fixture.Script(t, "app.js", `
		const fs = require('fs');
		process.on('SIGINT', () => { fs.rmSync(process.env.AT, { force: true }); process.exit(); });
		fs.rmSync(process.env.AT, { force: true });
		require('http').createServer((req, res) => res.end('hello')).listen({ path: process.env.AT, readableAll: true, writableAll: true });`)
	c := &http.Client{Transport: &http.Transport{DisableKeepAlives: true, DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "unix", path)
	}}}
	get := func() error {
		res, err := c.Get("http://app/")
		if err != nil {
			return err
		}
		defer res.Body.Close()
		if body, err := io.ReadAll(res.Body); err != nil || string(body) != "hello" {
			return fmt.Errorf("%q, %w", body, err)
		}
		return nil
	}
	n.Must("start", fixture.WriteEcosystem(t, fmt.Sprintf(`{ name: 'web', script: %q, instances: 2, env: { AT: %q } }`, app, path)))
	for range 3 {
		if err := get(); err != nil {
			t.Error(err)
		}
		if fi, err := os.Stat(path); err != nil || fi.Mode().Perm()&0o666 != 0o666 {
			t.Errorf("the file's mode is %v, %v", fi, err)
		}
		n.Must("reload", "web")
	}
}

// An app can switch between cluster worker and standalone program from one release to the next, and still gets its TCP and UDP ports.
func TestWorkerBecomesAProgram(t *testing.T) {
	lab.Beside(t)
	lab.NeedNode(t)
	l := lab.New(t, 1)
	n := l.Cluster()[0]
	app := fixture.Script(t, "app.js", `
		require('dgram').createSocket('udp4').bind(5300);
		require('http').createServer((req, res) => res.end(JSON.stringify({ version: String(require('cluster').isPrimary) }))).listen(3000);`)
	for _, step := range []struct{ keys, want string }{{", instances: 1", "false"}, {"", "true"}, {", instances: 2", "false"},
		{"", "true"}} {
		n.Must("reload", fixture.WriteEcosystem(t, fmt.Sprintf("{ name: 'web', script: %q%s }", app, step.keys)))
		if a, err := lab.Get(l.Client(true), n.URL(3000, "/")); err != nil || a.Version != step.want {
			t.Errorf("with %q the app is its own primary: %s, %v, want %s", step.keys, a.Version, err, step.want)
		}
	}
}
