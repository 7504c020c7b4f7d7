package suite

import (
	"fmt"
	"net/http"
	"testing"
	"time"

	"meshnode/e2e/lab"
)

// StartRolling starts three servers with two workers of rolling.js each. The returned function builds the start arguments for another
// release.
func StartRolling(t *testing.T, flags ...string) (*lab.Lab, []*lab.Node, func(env ...string) []string) {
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

// Versions counts the workers by node and release.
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

// AwaitRelease waits until n sees exactly the given number of workers, all ready and of that release.
func AwaitRelease(t *testing.T, n *lab.Node, release uint64, workers int) {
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

// Lost stops the load and fails the test if any request failed.
func Lost(t *testing.T, what string, load *lab.Load) {
	t.Helper()
	LostAtMost(t, 0, what, load)
}

// LostAtMost is like Lost, but tolerates inFlight failures: requests that had been forwarded to a server when it was killed.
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

// InFlight is an upper bound on the forwarded requests in flight on one server, at 200 per second and a few milliseconds each.
const InFlight = 4

// CountUnderWay returns how many requests may be lost if a server is killed at this moment. On a busy machine this can exceed InFlight.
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
