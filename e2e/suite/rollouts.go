package suite

import (
	"fmt"
	"net/http"
	"testing"
	"time"

	"meshnode/e2e/lab"
)

// Rolling returns three servers with two workers of rolling.js on each, and what starts another release of it.
func Rolling(t *testing.T, flags ...string) (*lab.Lab, []*lab.Node, func(env ...string) []string) {
	t.Helper()
	lab.NeedNode(t)
	l := lab.New(t, 3)
	nodes := l.Cluster()
	release := func(env ...string) []string {
		args := append([]string{"-n", "web", "-i", "2", "-replace"}, flags...)
		for _, e := range env {
			args = append(args, "-env", e)
		}
		return append(args, lab.App(t, "rolling.js"))
	}
	nodes[0].Must("start", release("V=1")...)
	return l, nodes, release
}

// Versions are the releases of the workers on each node.
func Versions(n *lab.Node) (map[string]map[uint64]int, error) {
	ws, err := n.Workers()
	out := make(map[string]map[uint64]int)
	for _, w := range ws {
		if out[w.Node] == nil {
			out[w.Node] = make(map[uint64]int)
		}
		out[w.Node][w.Release]++
	}
	return out, err
}

// All waits until every worker that n sees is of that release and ready.
func All(t *testing.T, n *lab.Node, release uint64, workers int) {
	t.Helper()
	lab.Eventually(t, 30*time.Second, func() error {
		ws, err := n.Workers()
		if err != nil {
			return err
		}
		k := 0
		for _, w := range ws {
			if w.Release == release && w.Status == "ready" {
				k++
			}
		}
		if k != workers || len(ws) != workers {
			return fmt.Errorf("%d workers of release %d, want %d of %d: %+v", k, release, workers, len(ws), ws)
		}
		return nil
	})
}

// Lost ends a load, and fails the test if one of its requests failed.
func Lost(t *testing.T, what string, load *lab.Load) {
	t.Helper()
	LostAtMost(t, 0, what, load)
}

// LostAtMost ends the load and allows for what was in flight on a server that was killed: requests that others had passed on to it.
func LostAtMost(t *testing.T, inFlight int, what string, load *lab.Load) (lost string) {
	t.Helper()
	total, failed, _ := load.Stop()
	lost = fmt.Sprintf("%d of %d requests lost", len(failed), total)
	t.Logf("%s: %s", what, lost)
	if len(failed) > inFlight {
		for _, f := range failed[:min(len(failed), 10)] {
			t.Error(f)
		}
	}
	return lost
}

// InFlight is more than can be under way on a server that others pass requests of a few milliseconds on to, at 200 a second.
const InFlight = 4

// CountUnderWay is how many requests can be lost with a server that is killed now: on a busy machine they take their time.
func CountUnderWay(load *lab.Load) int { return max(InFlight, load.UnderWay()) }

// LoadOn sends requests to all these nodes, half of them on new connections.
func LoadOn(t *testing.T, rate int, l *lab.Lab, nodes []*lab.Node) *lab.Load {
	t.Helper()
	var urls []string
	for _, n := range nodes {
		urls = append(urls, n.URL(3000, "/"))
	}
	load := lab.StartLoad(rate, []*http.Client{l.Client(true), l.Client(false)}, urls)
	lab.Eventually(t, 20*time.Second, func() error { return AtLeast(load.Sent(), rate/2) })
	return load
}
