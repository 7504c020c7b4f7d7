package suite

import (
	"fmt"
	"maps"
	"strings"
	"syscall"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/node/portable/api"
)

// PidsOf returns the workers' PIDs, keyed by "node/app/worker".
func PidsOf(t *testing.T, n *lab.Node) map[string]int {
	t.Helper()
	out := make(map[string]int)
	for _, w := range workersOf(t, n) {
		out[w.Node+"/"+w.App+"/"+w.Worker] = w.PID
	}
	return out
}

// Ready waits until the node sees that many ready workers.
func Ready(t *testing.T, n *lab.Node, want int, limit time.Duration) time.Duration {
	t.Helper()
	return lab.Eventually(t, limit, func() error {
		ws, err := n.Workers()
		if err != nil {
			return err
		}
		got := 0
		for _, w := range ws {
			if w.Status == "ready" {
				got++
			}
		}
		if got != want {
			return fmt.Errorf("%d of %d workers ready", got, want)
		}
		return nil
	})
}

// AwaitServing waits until every node serves plain.js. A node learns the app's port shortly after the app starts.
func AwaitServing(t *testing.T, l *lab.Lab, nodes []*lab.Node) {
	t.Helper()
	for _, n := range nodes {
		lab.Eventually(t, 10*time.Second, func() error { _, err := lab.Get(l.Client(true), n.URL(3000, "/")); return err })
	}
}

// FindWorker returns the status of a worker on a server.
func FindWorker(t *testing.T, ws []api.WorkerStatus, node, worker string) api.WorkerStatus {
	t.Helper()
	for _, w := range ws {
		if w.Node == node && w.Worker == worker {
			return w
		}
	}
	t.Fatalf("no worker %s on %s in %+v", worker, node, ws)
	return api.WorkerStatus{}
}

// AtLeast returns an error if have is less than want.
func AtLeast(have, want int) error {
	if have < want {
		return fmt.Errorf("%d of %d", have, want)
	}
	return nil
}

// Gone returns an error if the process still exists.
func Gone(pid int) error {
	if syscall.Kill(pid, 0) == nil {
		return fmt.Errorf("process %d lives", pid)
	}
	return nil
}

// Pids returns the PIDs of all workers in the cluster.
func Pids(t *testing.T, n *lab.Node) map[int]bool {
	t.Helper()
	out := make(map[int]bool)
	for _, w := range workersOf(t, n) {
		out[w.PID] = true
	}
	return out
}

// workersOf lists the workers, retrying until all servers respond. On a busy machine a server may be too slow, and its workers would be
// missing.
func workersOf(t *testing.T, n *lab.Node) (ws []api.WorkerStatus) {
	t.Helper()
	lab.Eventually(t, 20*time.Second, func() error {
		ws = nil
		for range 2 { // check the status before and after listing
			s, err := n.Status()
			if err != nil {
				return err
			}
			for _, w := range s.Warnings {
				if strings.Contains(w.What, "does not answer") {
					return fmt.Errorf("%s: %s", n.Name, w.What)
				}
			}
			if ws == nil {
				if ws, err = n.Workers(); err != nil {
					return err
				}
			}
		}
		return nil
	})
	return ws
}

// AwaitSameWorkers waits until n sees exactly the worker PIDs in before.
func AwaitSameWorkers(t *testing.T, n *lab.Node, before map[int]bool) {
	t.Helper()
	lab.Eventually(t, 20*time.Second, func() error {
		if now := Pids(t, n); !maps.Equal(before, now) {
			return fmt.Errorf("%s: the workers were %v and are %v", n.Name, before, now)
		}
		return nil
	})
}

// CheckReplaced returns an error while a replaced worker (in before, but not in now) is still draining.
func CheckReplaced(before, now map[int]bool) error {
	for pid := range before {
		if now[pid] {
			continue
		}
		if err := Gone(pid); err != nil {
			return err
		}
	}
	return nil
}
