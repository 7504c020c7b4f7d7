package random

import (
	"fmt"

	"meshnode/e2e/lab"
)

// temporary is the server started with -temporary. It runs workers, but clients do not connect to it.
const temporary = "h5"

func temporaryOperations() []operation {
	ifRunning := func(running bool) func(*state) []string {
		return func(s *state) []string {
			if s.hasTemporary != running {
				return nil
			}
			return []string{temporary}
		}
	}
	markGone := func(s *state, _ string) { s.hasTemporary = false }
	return []operation{
		{name: "start-temporary", weight: 8, targets: ifRunning(false), do: joinWith(keyEnv), update: func(s *state, _ string) {
			s.hasTemporary = true
		},
			timeout: rejoinTimeout},
		{name: "stop-temporary", weight: 2, targets: ifRunning(true), do: func(w *world, target string, _ *lab.Node) error {
			return w.stopServer(target)
		},
			update: markGone, mayLose: workerBoundLoss, timeout: rejoinTimeout},
		{name: "leave-temporary", weight: 1, targets: ifRunning(true), do: leaveByName, update: markGone, mayLose: workerBoundLoss,
			timeout: rejoinTimeout},
		{name: "kill-temporary", weight: 1, targets: ifRunning(true),
			do:     func(w *world, target string, _ *lab.Node) error { w.nodes[target].Kill(); return nil },
			update: markGone, mayLose: anyLoss, timeout: failoverTimeout},
	}
}

// workerBoundLoss allows only the loss of streams and sticky sessions. Singleton apps must stay available.
func workerBoundLoss(_ string, lost loss) bool { return lost.isBoundToWorker() }

func leaveByName(w *world, target string, via *lab.Node) error {
	if err := w.runCLI(via, "leave", target); err != nil {
		return err
	}
	code, _, err := w.nodes[target].Exited(stopTimeout)
	if err == nil && code != 0 {
		err = fmt.Errorf("%s left with exit code %d", target, code)
	}
	return err
}
