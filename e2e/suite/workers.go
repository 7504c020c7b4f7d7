package suite

import (
	"fmt"
	"maps"
	"strings"
	"syscall"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/node/api"
)

// PidsOf are the processes of the workers, by node.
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

// AwaitServing waits until every node serves the plain app: a server hears a moment after its start where it listens.
func AwaitServing(t *testing.T, l *lab.Lab, nodes []*lab.Node) {
	t.Helper()
	for _, n := range nodes {
		lab.Eventually(t, 10*time.Second, func() error { _, err := lab.Get(l.Client(true), n.URL(3000, "/")); return err })
	}
}

// Pick returns the status of a worker on a server.
func Pick(t *testing.T, ws []api.WorkerStatus, node, worker string) api.WorkerStatus {
	t.Helper()
	for _, w := range ws {
		if w.Node == node && w.Worker == worker {
			return w
		}
	}
	t.Fatalf("no worker %s on %s in %+v", worker, node, ws)
	return api.WorkerStatus{}
}

// AtLeast is an error while a count is below what is wanted.
func AtLeast(have, want int) error {
	if have < want {
		return fmt.Errorf("%d of %d", have, want)
	}
	return nil
}

// Gone reports whether a process has ended.
func Gone(pid int) error {
	if syscall.Kill(pid, 0) == nil {
		return fmt.Errorf("process %d lives", pid)
	}
	return nil
}

// Pids are the worker processes of the whole cluster.
func Pids(t *testing.T, n *lab.Node) map[int]bool {
	t.Helper()
	out := make(map[int]bool)
	for _, w := range workersOf(t, n) {
		out[w.PID] = true
	}
	return out
}

// workersOf is what a node lists when all servers answer it: on a busy machine one may not in time, and its workers are missing then.
func workersOf(t *testing.T, n *lab.Node) (ws []api.WorkerStatus) {
	t.Helper()
	lab.Eventually(t, 20*time.Second, func() error {
		ws = nil
		for range 2 { // before and after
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

// AwaitSameWorkers waits until a node sees the very workers that there were.
func AwaitSameWorkers(t *testing.T, n *lab.Node, before map[int]bool) {
	t.Helper()
	lab.Eventually(t, 20*time.Second, func() error {
		if now := Pids(t, n); !maps.Equal(before, now) {
			return fmt.Errorf("%s: the workers were %v and are %v", n.Name, before, now)
		}
		return nil
	})
}

// Replaced reports whether every process that is no worker any more has ended: until then a drain goes on.
func Replaced(before, now map[int]bool) error {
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
