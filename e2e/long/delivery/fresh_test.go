package delivery

import (
	"crypto/rand"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"sync"
	"testing"
	"time"

	"meshnode/e2e/bench/load"
	"meshnode/e2e/lab"
	"meshnode/e2e/support/fixture"
)

// handlerJS is the apps' request handler. It responds to the load generator's numbered requests, and otherwise identifies the worker.
const handlerJS = `const answer = (req, res) => {
  const n = new URL(req.url, 'http://app').searchParams.get('n');
  if (n) return res.end('answer ' + n + ' from ' + process.pid + '\n');
  res.end(JSON.stringify({ node: process.env.MESHNODE_NODE, pid: process.pid, version: process.env.V || '' }));
};
`

func expressProject(t *testing.T) string {
	return fixture.InstallProject(t, "express", map[string]string{
		"server.js":    handlerJS + "const app = require('express')();\napp.get('/', answer);\napp.listen(3000);\n",
		"package.json": `{"name": "express-app", "scripts": {"start": "node server.js"}}`,
	}, "npm install --no-audit --no-fund express@5")
}

func nextProject(t *testing.T) string {
	return fixture.InstallProject(t, "next", map[string]string{
		"pages/index.js":   "export default () => <h1>hello</h1>;\n",
		"pages/api/who.js": handlerJS + "export default answer;\n",
		"package.json":     `{"name": "next-app", "scripts": {"build": "next build", "start": "next start -p 3000"}}`,
	}, "npm install --no-audit --no-fund next@15 react@19 react-dom@19", "NEXT_TELEMETRY_DISABLED=1 npm run build")
}

var uploadSummary = regexp.MustCompile(`: ([0-9,]+) files?, ([0-9.]+[A-Za-z]*); ([0-9.]+[A-Za-z]*) uploaded`)

// The test measures how long an empty server takes from joining to serving a deployed app with its own worker.
func TestFreshServers(t *testing.T) {
	lab.NeedNode(t)
	for _, p := range []struct {
		name, path, changedFile string
		make                    func(t *testing.T) string
		limit                   time.Duration
	}{
		{"express", "/", "server.js", expressProject, 5 * time.Second},
		{"next", "/api/who", ".next/server/pages/api/who.js", nextProject, 20 * time.Second}, // a changed source would need a build
	} {
		t.Run(p.name, func(t *testing.T) {
			dir := p.make(t)
			l := lab.New(t, 3)
			nodes := l.Cluster()
			timeDeploy := func(what string) {
				begun := time.Now()
				r := nodes[0].Must("deploy", "-i", "1", dir)
				t.Logf("%s: %s in %s", what, uploadSummary.FindString(r.Err), time.Since(begun).Round(10*time.Millisecond))
			}
			timeDeploy("deployed")
			text, err := os.ReadFile(filepath.Join(dir, p.changedFile))
			if err == nil {
				err = os.WriteFile(filepath.Join(dir, p.changedFile), append(text, "// changed\n"...), 0o644)
			}
			if err != nil {
				t.Fatal(err)
			}
			timeDeploy("deployed with one file changed")
			took := measureJoin(t, l, nodes[0], p.path, []*lab.Host{l.AddHost()})
			t.Logf("a fresh server answers with a worker of its own %s after the start of its process", took)
			if took > p.limit {
				t.Errorf("that is more than %s", p.limit)
			}
		})
	}
	t.Run("at once", testConcurrentJoins)
}

// measureJoin starts empty servers concurrently and returns how long the slowest took to serve with its own worker.
func measureJoin(t *testing.T, l *lab.Lab, seed *lab.Node, path string, hosts []*lab.Host) time.Duration {
	t.Helper()
	program := ""
	if len(hosts) > 1 { // all hosts share this machine's CPU, so the serving nodes get priority
		program = filepath.Join(t.TempDir(), "meshnode")
		if err := os.WriteFile(program, []byte("#!/bin/sh\nexec nice -n 19 '"+lab.Binary(t)+"' \"$@\"\n"), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	c := l.Client(true)
	begun := time.Now()
	var wait sync.WaitGroup
	for _, h := range hosts {
		n := h.Prepare("-join", seed.IP)
		n.Program = program
		n.Restart()
		wait.Go(func() {
			lab.Eventually(t, 3*time.Minute, func() error {
				a, err := lab.Get(c, n.URL(3000, path))
				if err == nil && a.Node != n.Name {
					err = fmt.Errorf("%s is answered by %s", n.Name, a.Node)
				}
				return err
			})
		})
	}
	wait.Wait()
	return time.Since(begun).Round(10 * time.Millisecond)
}

// concurrentJoins is limited because more than a dozen servers, even idle ones, saturate two CPU cores.
const concurrentJoins = 8

// testConcurrentJoins compares several servers joining at once with a single one; they should fetch chunks from each other. Links have 20
// Mbit/s, so one copy of the app takes 12 s. The three existing servers must keep serving.
func testConcurrentJoins(t *testing.T) {
	dir := expressProject(t)
	asset := make([]byte, 30<<20)
	_, _ = rand.Read(asset)
	if err := os.WriteFile(filepath.Join(dir, "asset.bin"), asset, 0o644); err != nil {
		t.Fatal(err)
	}
	l := lab.New(t, 3)
	nodes := l.Cluster()
	nodes[0].Must("deploy", "-i", "1", dir)
	nodes[0].Must("set", "deploy_rate=2")
	throttle := func(h *lab.Host) *lab.Host {
		if err := h.Slow(20); err != nil {
			t.Skip(err)
		}
		return h
	}
	for i := range nodes {
		throttle(l.Host(i + 1))
	}
	quiet := measureLatency(t, l, nodes, func() { time.Sleep(5 * time.Second) })
	one := measureJoin(t, l, nodes[0], "/", []*lab.Host{throttle(l.AddHost())})
	var fresh []*lab.Host
	for range concurrentJoins {
		fresh = append(fresh, throttle(l.AddHost()))
	}
	var all time.Duration
	busy := measureLatency(t, l, nodes, func() { all = measureJoin(t, l, nodes[0], "/", fresh) })
	t.Logf("one after %s, %d at once after %s: %.1f times; clients of the others meanwhile: p99 %.1f ms, %.1f before; "+
		"%d of %d requests lost", one, concurrentJoins, all,
		all.Seconds()/one.Seconds(), busy.P99, quiet.P99, busy.Failed, busy.Sent)
}

// measureLatency sends 100 requests a second to the nodes while event runs.
func measureLatency(t *testing.T, l *lab.Lab, nodes []*lab.Node, event func()) load.Report {
	t.Helper()
	var more []string
	for _, n := range nodes[1:] {
		more = append(more, n.IP+":3000")
	}
	r, err := load.Run(load.Options{Addr: nodes[0].IP + ":3000", More: more, Dial: l.Dial, Rate: 100, Duration: time.Second, Timeout: 5 * time.Second, Late: time.Second, Event: event})
	if err != nil {
		t.Fatal(err)
	}
	if r.Failed > 0 {
		t.Errorf("%d of %d requests lost: %v", r.Failed, r.Sent, r.Classes)
	}
	return r
}
