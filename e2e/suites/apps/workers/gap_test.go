package workers

import (
	"fmt"
	"testing"
	"time"

	"meshnode/e2e/lab"
)

// The cluster's only worker is replaced while it finishes a slow response. Clients are served by it, and then wait for its successor, on
// every server, including servers that do not run the app.
func TestClientsWaitForTheOnlyWorker(t *testing.T) {
	lab.Beside(t)
	lab.NeedNode(t)
	l := lab.New(t, 3)
	nodes := l.Cluster()
	nodes[0].Must("start", "-n", "single", "-total", "1", "-drain-timeout", "12s", lab.App(t, "plain.js"))
	c := l.Client(true)
	c.Timeout = time.Minute
	old, finishSlow, err := lab.Slow(c, nodes[0].URL(3000, "/slow?ms=8000"))
	if err != nil {
		t.Fatal(err)
	}
	reloaded := make(chan lab.Result, 1)
	go func() { reloaded <- nodes[0].Run("reload", "single") }()
	lab.Eventually(t, 10*time.Second, func() error { // until the worker is being replaced
		ws, err := nodes[0].Workers()
		if err == nil && (len(ws) == 0 || ws[0].Status != "draining") {
			err = fmt.Errorf("not draining: %+v", ws)
		}
		return err
	})
	results := make(chan error, len(nodes))
	for _, n := range nodes {
		go func() {
			a, err := lab.Get(c, n.URL(3000, "/"))
			for err == nil && a.PID == old.PID && t.Context().Err() == nil {
				a, err = lab.Get(c, n.URL(3000, "/?ms=20"))
			}
			results <- err
		}()
	}
	for range nodes {
		if err := <-results; err != nil {
			t.Error(err)
		}
	}
	if err := finishSlow(); err != nil {
		t.Error(err)
	}
	if r := <-reloaded; r.Code != 0 {
		t.Errorf("reload: exit %d\n%s%s", r.Code, r.Out, r.Err)
	}
}
