package deploys

import (
	"fmt"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/suite"
)

// reload, restart and scale up and down at 300 requests a second, half of them on new connections and half on kept ones: none is lost.
func TestReloadAndScaleLoseNothing(t *testing.T) {
	lab.Beside(t)
	l, nodes := suite.StartThree(t)
	urls := []string{nodes[0].URL(3000, "/?ms=2"), nodes[1].URL(3000, "/?ms=2"), nodes[2].URL(3000, "/?ms=2")}
	for _, step := range []struct {
		verb string
		args []string
	}{
		{"reload", []string{"web"}},
		{"scale", []string{"web", "4"}},
		{"scale", []string{"web", "1"}},
		{"restart", []string{"web"}},
		{"scale", []string{"web", "2"}},
	} {
		t.Run(fmt.Sprint(step.verb, step.args[1:]), func(t *testing.T) {
			load := lab.StartLoad(300, []*http.Client{l.Client(true), l.Client(false)}, urls)
			lab.Eventually(t, 20*time.Second, func() error { return suite.AtLeast(load.Sent(), 300) })
			before := suite.Pids(t, nodes[1])
			begun := time.Now()
			r := nodes[1].Must(step.verb, step.args...)
			took := time.Since(begun)
			lab.Eventually(t, 60*time.Second, func() error { return suite.CheckReplaced(before, suite.Pids(t, nodes[1])) })
			sent := load.Sent()
			lab.Eventually(t, 20*time.Second, func() error { return suite.AtLeast(load.Sent(), sent+300) })
			total, failed, served := load.Stop()
			t.Logf("%s took %.1f s; %d of %d requests lost; served by %d workers; %s", step.verb, took.Seconds(), len(failed), total, len(served), r.Out)
			for i, f := range failed {
				if t.Error(f); i == 10 {
					break
				}
			}
		})
	}
}

// A worker that has nothing open may be given a connection by the kernel in the very moment in which it leaves: that one is answered too.
func TestScaleAnswersWhoCameLast(t *testing.T) {
	lab.Beside(t)
	lab.NeedNode(t)
	l := lab.New(t, 1)
	n := l.Cluster()[0]
	n.Must("start", "-n", "web", "-i", "1", lab.App(t, "plain.js"))
	for range 4 {
		n.Must("scale", "web", "9")
		load := lab.StartLoad(120, []*http.Client{l.Client(true)}, []string{n.URL(3000, "/?ms=60")})
		lab.Eventually(t, 20*time.Second, func() error { return suite.AtLeast(load.Sent(), 80) })
		n.Must("scale", "web", "1")
		total, failed, _ := load.Stop()
		t.Logf("%d of %d requests lost", len(failed), total)
		for _, f := range failed {
			t.Error(f)
		}
	}
}

// Keep-alive requests to a local worker cost no meshnode CPU: its processor time does not grow with the requests.
func TestKeepAliveRequestsCostNothing(t *testing.T) {
	lab.Alone(t)
	lab.NeedNode(t)
	l := lab.New(t, 1)
	n := l.Cluster()[0]
	n.Must("start", "-n", "web", "-i", "2", lab.App(t, "plain.js"))
	c := l.Client(false)
	measure := func(requests int, least time.Duration) (cost, took time.Duration) {
		if _, err := lab.Many(c, n.URL(3000, "/"), 16, 16); err != nil { // the connections are open before the count begins
			t.Fatal(err)
		}
		before, begun := n.CPU(), time.Now()
		if requests > 0 {
			if _, err := lab.Many(c, n.URL(3000, "/"), requests, 8); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(max(0, least-time.Since(begun)))
		return n.CPU() - before, time.Since(begun)
	}
	busy, took := measure(10000, 5*time.Second)
	idle, _ := measure(0, took) // both are measured over the same time
	t.Logf("meshnode CPU over %s: %s idle, %s with 10,000 keep-alive requests: %.2f us a request", took.Round(time.Second), idle, busy, float64((busy-idle).Microseconds())/10000)
	// A proxy needs 50 to 100 us a request: 500 ms or more here. The clock of /proc ticks in 10 ms.
	if busy-idle > 100*time.Millisecond {
		t.Errorf("10,000 requests cost %s of meshnode's time", busy-idle)
	}
}

// A release that throws at start is refused on every server: reload exits 2 with the reason, and the old workers go on, the very same processes.
func TestBrokenReleaseIsRefused(t *testing.T) {
	lab.Beside(t)
	lab.NeedNode(t)
	l := lab.New(t, 3)
	nodes := l.Cluster()
	script := filepath.Join(t.TempDir(), "web.js")
	good, err := os.ReadFile(lab.App(t, "plain.js"))
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(script, good, 0o644); err != nil {
		t.Fatal(err)
	}
	nodes[0].Must("start", "-i", "2", script)
	before := suite.Pids(t, nodes[0])
	load := lab.StartLoad(200, []*http.Client{l.Client(true), l.Client(false)}, []string{nodes[0].URL(3000, "/"), nodes[1].URL(3000, "/")})
	lab.Eventually(t, 20*time.Second, func() error { return suite.AtLeast(load.Sent(), 100) })
	if err := os.WriteFile(script, []byte("throw new Error('a broken release')\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	r := nodes[2].Run("reload", "web")
	if r.Code != 2 || !strings.Contains(r.Err, "release 2 is refused, release 1 goes on") || !strings.Contains(r.Err, "a broken release") {
		t.Errorf("reload of a broken release: exit %d\n%s", r.Code, r.Err)
	}
	total, failed, _ := load.Stop()
	t.Logf("broken release: %d of %d requests lost; %s", len(failed), total, r.Err[strings.LastIndex(strings.TrimSpace(r.Err), "\n")+1:])
	for _, f := range failed {
		t.Error(f)
	}
	if after := suite.Pids(t, nodes[0]); !maps.Equal(before, after) {
		t.Errorf("the workers were %v and are %v", before, after)
	}
	lies := "web: the files of release 2, which was refused, are still on disk"
	if out := nodes[0].Must("status").Out; strings.Count(out, lies) != 1 {
		t.Errorf("status does not say once that %s:\n%s", lies, out)
	}
	if err := os.WriteFile(script, good, 0o644); err != nil {
		t.Fatal(err)
	}
	nodes[2].Must("reload", "web")
	if out := nodes[0].Must("status").Out; strings.Contains(out, "refused") {
		t.Errorf("all is well again, and status says:\n%s", out)
	}
}
