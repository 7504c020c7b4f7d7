package random

import (
	"fmt"
	"net/http"
	"slices"
	"syscall"
	"time"

	"meshnode/e2e/lab"
)

// failoverTimeout is the time allowed to agree that a server is dead, restart its workers of apps with a total elsewhere (14 s by the
// manual) and recover fully.
const failoverTimeout = 45 * time.Second

// faults returns the failures that can be injected.
func faults() []operation {
	return []operation{
		{name: "kill-node", weight: 2, targets: (*state).up, do: killProcess(func(n *lab.Node) int { return n.Inner() }), update: noChange,
			mayLose: anyLoss, interrupts: true, timeout: failoverTimeout},
		{name: "kill-server", weight: 1, targets: spareServers, do: func(w *world, target string, _ *lab.Node) error {
			w.nodes[target].Kill()
			return nil
		},
			update: func(s *state, target string) { s.servers[target] = down }, mayLose: anyLoss, outage: true, timeout: failoverTimeout},
		{name: "kill-worker", weight: 2, targets: (*state).serving, do: killWorker, update: noChange, mayLose: anyOfApp, interrupts: true,
			timeout: failoverTimeout},
		{name: "crash-route", weight: 1, targets: func(s *state) []string {
			return slices.DeleteFunc(s.serving(), func(app string) bool { return app != "shop" })
		}, do: crashRoute, update: noChange, mayLose: anyOfApp, timeout: failoverTimeout},
		{name: "cut-cable", weight: 1, targets: spareServers, do: func(w *world, target string, _ *lab.Node) error {
			w.nodes[target].Cut()
			time.Sleep(6 * time.Second)
			w.nodes[target].Mend()
			return nil
		}, update: noChange, mayLose: anyLoss, outage: true, timeout: failoverTimeout},
		{name: "pause-node", weight: 1, targets: spareServers, do: func(w *world, target string, _ *lab.Node) error {
			pid := w.nodes[target].Inner()
			if err := syscall.Kill(pid, syscall.SIGSTOP); err != nil {
				return err
			}
			time.Sleep(3 * time.Second)
			return syscall.Kill(pid, syscall.SIGCONT)
		}, update: noChange, mayLose: anyLoss, outage: true, timeout: failoverTimeout},
		{name: "stall-server", weight: 2, targets: spareServers, do: stallServer, update: noChange, mayLose: anyLoss, outage: true,
			timeout: failoverTimeout},
	}
}

// stallServer lets a whole server stand still, as in its host's maintenance. Its workers then finish what they had begun. Clients enter
// elsewhere, or all would soon wait for it and change nothing meanwhile.
func stallServer(w *world, target string, _ *lab.Node) error {
	n := w.nodes[target]
	w.clients.excludeServer(target)
	n.SignalAll(syscall.SIGSTOP)
	n.Cut()
	time.Sleep(3 * time.Second)
	n.Mend()
	n.SignalAll(syscall.SIGCONT)
	return nil
}

func anyLoss(string, loss) bool { return true }

// killProcess returns an action that sends SIGKILL to one process of a server.
func killProcess(pidOf func(*lab.Node) int) func(*world, string, *lab.Node) error {
	return func(w *world, target string, _ *lab.Node) error {
		pid := pidOf(w.nodes[target])
		if pid == 0 {
			return fmt.Errorf("%s has no such process", target)
		}
		return syscall.Kill(pid, syscall.SIGKILL)
	}
}

// killWorker kills the app's first running worker.
func killWorker(w *world, target string, via *lab.Node) error {
	all, err := via.Workers()
	if err != nil {
		return err
	}
	for _, worker := range all {
		if worker.App == target && worker.PID > 0 {
			return syscall.Kill(worker.PID, syscall.SIGKILL)
		}
	}
	return nil // a job between two scheduled runs
}

// crashRoute requests a route that throws often enough to have it confined during the following steps.
func crashRoute(w *world, _ string, via *lab.Node) error {
	for range 3 {
		request, err := http.NewRequestWithContext(w.t.Context(), http.MethodGet, via.URL(80, "/throw"), nil)
		if err != nil {
			return err
		}
		request.Host = "shop.test"
		response, err := w.lab.Client(true).Do(request)
		if err != nil {
			return err
		}
		_ = response.Body.Close()
	}
	return nil
}
