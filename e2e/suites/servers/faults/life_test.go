package faults

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/suite"
)

// living is a node with two workers of an app that can go wrong, started from a file with these further keys.
func living(t *testing.T, keys string) (*lab.Lab, *lab.Node) {
	t.Helper()
	lab.NeedNode(t)
	l := lab.New(t, 1)
	n := l.Cluster()[0]
	file := filepath.Join(t.TempDir(), "ecosystem.config.js")
	text := fmt.Sprintf("module.exports = { apps: [{ name: 'web', script: %q, instances: 2, %s }] };\n", lab.App(t, "life.js"), keys)
	if err := os.WriteFile(file, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
	n.Must("start", file)
	return l, n
}

// report fails the test for every request that was lost.
func report(t *testing.T, what string, load *lab.Load) {
	t.Helper()
	total, failed, served := load.Stop()
	t.Logf("%s: %d of %d requests lost; served by %d workers", what, len(failed), total, len(served))
	for i, f := range failed {
		if t.Error(f); i == 10 {
			break
		}
	}
}

// A worker in an endless loop is out of the routing in 3 s, and replaced. From then on no request is lost; only those that it had are.
func TestEndlessLoop(t *testing.T) {
	suite.Covers(t, 2)
	lab.Beside(t)
	l, n := living(t, "health: { hang: '4s' }") // it may be twice as long where others use the processors, and clients wait for 15 s
	fresh := l.Client(true)
	hung, err := lab.Get(fresh, n.URL(3000, "/"))
	if err != nil {
		t.Fatal(err)
	}
	before := suite.Pids(t, n)
	early := lab.StartLoad(100, []*http.Client{fresh}, []string{n.URL(3000, "/")})
	stuck := make(chan time.Duration, 1)
	begun := time.Now()
	go func() {
		_, _ = lab.Get(l.Client(true), n.URL(3000, "/loop")) // its connection ends with the worker
		stuck <- time.Since(begun)
	}()
	lab.Eventually(t, 20*time.Second, func() error {
		if !strings.Contains(n.Output(), "worker gets no connections") {
			return fmt.Errorf("the hung worker is in the routing")
		}
		return nil
	})
	out := time.Since(begun)
	load := lab.StartLoad(200, []*http.Client{fresh}, []string{n.URL(3000, "/")})
	lab.Eventually(t, 20*time.Second, func() error {
		now := suite.Pids(t, n)
		if err := suite.CheckReplaced(before, now); err != nil {
			return err
		}
		if len(now) != 2 || now[0] {
			return fmt.Errorf("workers %v", now)
		}
		for pid := range now {
			if !before[pid] {
				return nil
			}
		}
		return fmt.Errorf("the workers are still %v", now)
	})
	took := time.Since(begun)
	sent := load.Sent()
	lab.Eventually(t, 20*time.Second, func() error { return suite.AtLeast(load.Sent(), sent+100) })
	report(t, "after the detection", load)
	total, failed, _ := early.Stop()
	t.Logf("first worker asked %d; out of the routing after %.1f s, replaced after %.1f s, its request ended after %.1f s; %d of %d requests before were lost",
		hung.PID, out.Seconds(), took.Seconds(), (<-stuck).Seconds(), len(failed), total)
	suite.Measured(t, 2, "no new requests after %.1f s, replaced after %.1f s", out.Seconds(), took.Seconds())
	for _, f := range failed {
		if !strings.Contains(f, "EOF") && !strings.Contains(f, "reset") {
			t.Error(f)
		}
	}
}

// A worker that grew, and all workers when their time has come, are replaced under load, and no request is lost.
func TestMemoryAndCronRestart(t *testing.T) {
	suite.Covers(t, 3)
	lab.Beside(t)
	for name, c := range map[string]struct {
		keys string
		path string
	}{
		"memory": {"max_memory_restart: '200M'", "/eat?mb=250"},
		"cron":   {"cron_restart: '*/3 * * * * *'", "/"},
	} {
		t.Run(name, func(t *testing.T) {
			l, n := living(t, c.keys)
			before := suite.Pids(t, n)
			load := lab.StartLoad(200, []*http.Client{l.Client(true), l.Client(false)}, []string{n.URL(3000, "/")})
			if _, err := lab.Get(l.Client(true), n.URL(3000, c.path)); err != nil {
				t.Fatal(err)
			}
			lab.Eventually(t, 25*time.Second, func() error {
				now := suite.Pids(t, n)
				gone := 0
				for pid := range before {
					if !now[pid] {
						gone++
					}
				}
				if gone < 1 || name == "cron" && gone < 2 {
					return fmt.Errorf("the workers were %v and are %v", before, now)
				}
				return suite.CheckReplaced(before, now)
			})
			sent := load.Sent()
			lab.Eventually(t, 20*time.Second, func() error { return suite.AtLeast(load.Sent(), sent+200) })
			report(t, name, load)
			if name == "memory" {
				suite.Measured(t, 3, "replaced, no request lost")
			}
		})
	}
}
