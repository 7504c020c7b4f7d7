package deploys

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/suite"
	"meshnode/e2e/support/traffic"
	"meshnode/node/portable/api"
)

// TestDeploy deploys to three servers, updates the app, has a broken release refused and rolls back. A server that joins after the source
// folder was deleted gets the files too.
func TestDeploy(t *testing.T) {
	lab.Beside(t)
	lab.NeedNode(t)
	l := lab.New(t, 3)
	nodes := l.Cluster()
	c := l.Client(true)
	s := suite.NewShop(t, nodes[0])
	first := s.Deploy(0, "-i", "1", "-shared", "uploads")
	if !strings.Contains(first.Out, "shop: release 1 runs, 3 of 3 workers ready") {
		t.Errorf("%s%s", first.Out, first.Err)
	}
	s.AwaitVersion(c, "1", nodes...)
	wrote, err := lab.Get(c, nodes[1].URL(3000, "/write"))
	if err != nil || wrote.Version != "1 1 2" {
		t.Fatalf("after something was written: %+v, %v", wrote, err)
	}

	load := suite.LoadOn(t, 200, l, nodes)
	s.SetVersion("2")
	s.Deploy(0)
	if r := s.Deploy(0); !strings.Contains(r.Out, "unchanged") {
		t.Errorf("deployed again: %s%s", r.Out, r.Err)
	}
	s.SetVersion("3")
	s.Write("server.js", "throw new Error('no settings')")
	if r := s.Deploy(2); !strings.Contains(r.Err, "release 3 is refused, release 2 goes on") {
		t.Errorf("a release that does not start: %s%s", r.Out, r.Err)
	}
	if err := os.RemoveAll(s.Dir); err != nil {
		t.Fatal(err)
	}
	s.AwaitVersion(c, "2", nodes...)
	nodes[2].Must("rollback", "shop", "1")
	suite.Lost(t, "deployed, refused, rolled back", load)
	s.AwaitVersion(c, "1", nodes...)
	writer := nodes[slices.IndexFunc(nodes, func(n *lab.Node) bool { return n.Name == wrote.Node })]
	lab.Eventually(t, 20*time.Second, func() error { // each server has its own shared folder
		a, err := lab.Get(c, writer.URL(3000, "/"))
		if err == nil && (a.Node != wrote.Node || a.Version != "1 1 2") {
			err = fmt.Errorf("%s, which wrote into a shared folder, or another one answers: %+v", wrote.Node, a)
		}
		return err
	})

	begun := time.Now()
	fourth := l.AddHost().Start("-join", nodes[0].IP)
	fourth.Voters(20*time.Second, 4, 3)
	nodes[0].Must("change", "shop", "-on-node=", "-split-data") // one server has its upload, so it has not spread
	lab.Eventually(t, 20*time.Second, func() error {
		ws, err := fourth.Workers()
		if err == nil && !hasReadyWorker(ws, fourth.Name) {
			err = fmt.Errorf("no worker is ready there: %+v", ws)
		}
		return err
	})
	t.Logf("a fourth server had its own worker after %s", time.Since(begun).Round(time.Millisecond))
	s.AwaitVersion(c, "1", fourth)
}

func hasReadyWorker(ws []api.WorkerStatus, node string) bool {
	for _, w := range ws {
		if w.Node == node && w.Status == "ready" {
			return true
		}
	}
	return false
}

// A canary release runs on one server, while the others wait until it is promoted, rolled back or refused.
func TestCanary(t *testing.T) {
	lab.Beside(t)
	lab.NeedNode(t)
	l := lab.New(t, 3)
	nodes := l.Cluster()
	c := l.Client(true)
	s := suite.NewShop(t, nodes[0])
	s.Deploy(0, "-i", "1")
	s.SetVersion("2")
	if r := s.Deploy(0, "-canary", "1"); !strings.Contains(r.Out, "release 2 runs on h") ||
		!strings.Contains(r.Out, "meshnode promote shop") {
		t.Errorf("%s%s", r.Out, r.Err)
	}
	byNode, err := suite.Versions(nodes[1])
	if err != nil {
		t.Fatal(err)
	}
	canaries := 0
	for _, releases := range byNode {
		canaries += releases[2]
	}
	if canaries != 1 {
		t.Errorf("%d servers run the release, want 1: %v", canaries, byNode)
	}
	if out := nodes[1].Must("releases", "shop").Out; !strings.Contains(out, "waits for promote") {
		t.Errorf("%s", out)
	}
	nodes[1].Must("promote", "shop")
	s.AwaitVersion(c, "2", nodes...)

	s.SetVersion("3")
	s.Deploy(0, "-canary", "20%")
	got := map[string]int{}
	for i := range 300 {
		v, err := traffic.GetText(c, nodes[i%3].URL(3000, "/"))
		if err != nil {
			t.Fatal(err)
		}
		got[v[:1]]++
	}
	if got["3"] < 30 || got["3"] > 90 {
		t.Errorf("of 300 connections a fifth was to have the new release: %v", got)
	}
	nodes[1].Must("rollback", "shop")
	s.AwaitVersion(c, "2", nodes...)

	s.SetVersion("falls")
	s.Deploy(0, "-canary", "1")
	lab.Eventually(t, 20*time.Second, func() error { // this version crashes after a delay
		if out := nodes[1].Must("releases", "shop").Out; !strings.Contains(out, "refused on h") {
			return fmt.Errorf("it is not refused:\n%s", out)
		}
		return nil
	})
	s.AwaitVersion(c, "2", nodes...)
}
