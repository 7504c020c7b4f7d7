package random

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"meshnode/e2e/lab"
)

// rejoinTimeout is the time allowed for a server to rejoin (5 s by the manual) and start its workers.
const rejoinTimeout = 30 * time.Second

func serverOperations() []operation {
	return []operation{
		{name: "upgrade", weight: 4, targets: (*state).up, do: func(w *world, target string, _ *lab.Node) error {
			return w.runCLI(w.nodes[target], "upgrade", w.binary)
		}, update: noChange, interrupts: true, timeout: rejoinTimeout},
		{name: "restart-server", weight: 2, targets: spareServers, do: restartServer, update: noChange, mayLose: shutdownLoss, outage: true,
			timeout: rejoinTimeout},
		{name: "stop-server", weight: 2, targets: spareServers, do: func(w *world, target string, _ *lab.Node) error {
			return w.stopServer(target)
		},
			update: func(s *state, target string) { s.servers[target] = down }, mayLose: shutdownLoss, outage: true,
			timeout: rejoinTimeout},
		{name: "start-server", weight: 6, targets: func(s *state) []string { return s.serversIn(down) },
			do:     func(w *world, target string, _ *lab.Node) error { w.nodes[target].Restart(); return nil },
			update: func(s *state, target string) { s.servers[target] = up }, timeout: rejoinTimeout},
		{name: "drain", weight: 2, targets: drainableServers, do: drainAndUndo, update: noChange, mayLose: shutdownLoss, outage: true,
			timeout: rejoinTimeout},
		{name: "recover", weight: 3, targets: possibleSurvivors, do: recoverCluster, update: func(s *state, _ string) {
			s.hasTemporary = false
		},
			mayLose: anyLoss, outage: true, timeout: failoverTimeout},
		{name: "leave", weight: 1, targets: spareServers, do: leaveCluster, update: func(s *state, target string) {
			s.servers[target] = notMember
		}, mayLose: shutdownLoss, outage: true, timeout: rejoinTimeout},
		{name: "join", weight: 2, targets: joinableServers, do: joinWith(keyEnv), update: func(s *state, target string) {
			s.servers[target] = up
		}, timeout: rejoinTimeout},
		{name: "join-by-token", weight: 2, targets: joinableServers, do: joinWith(tokenEnv), update: func(s *state, target string) {
			s.servers[target] = up
		}, timeout: rejoinTimeout},
	}
}

// spareServers returns the servers of which any one can go without losing the majority.
func spareServers(s *state) []string {
	if !s.canLoseServer() {
		return nil
	}
	return s.up()
}

// drainableServers returns the spare servers except that of the pinned app, which a drain would stop.
func drainableServers(s *state) []string {
	return slices.DeleteFunc(spareServers(s), func(name string) bool { return name == featureOf("db").pinnedTo })
}

func drainAndUndo(w *world, target string, via *lab.Node) error {
	return errors.Join(w.runCLI(via, "drain", target), w.runCLI(via, "drain", "-undo", target))
}

// joinableServers returns the non-members, or nil while a member is down.
func joinableServers(s *state) []string {
	if len(s.serversIn(down)) > 0 {
		return nil
	}
	return s.serversIn(notMember)
}

// shutdownLoss allows the losses of a graceful shutdown: streams end after the drain timeout, and a singleton app is briefly unavailable.
func shutdownLoss(_ string, lost loss) bool {
	return lost.isBoundToWorker() || featureOf(lost.app).singleton
}

func restartServer(w *world, target string, _ *lab.Node) error {
	err := w.stopServer(target)
	w.nodes[target].Restart()
	return err
}

func leaveCluster(w *world, target string, _ *lab.Node) error {
	w.clients.excludeServer(target)
	w.clients.isStopping.Store(true)
	n, begun := w.nodes[target], time.Now()
	if err := w.runCLI(n, "leave"); err != nil {
		return err
	}
	code, _, err := n.Exited(stopTimeout - time.Since(begun))
	if err == nil && code != 0 {
		err = fmt.Errorf("%s left with exit code %d", target, code)
	}
	return err
}

// joinWith returns an action that deletes a server's old cluster keys and joins it through another server. credential returns the
// environment variable that admits it.
func joinWith(credential func(via *lab.Node) (string, error)) func(*world, string, *lab.Node) error {
	return func(w *world, target string, via *lab.Node) error {
		secret, err := credential(via)
		if err != nil {
			return err
		}
		n := w.prepareNode(w.lab.Host(slices.Index(w.names, target)+1), via.IP)
		old, err := filepath.Glob(filepath.Join(n.Dir, "cluster.key*"))
		if err != nil {
			return err
		}
		for _, path := range old {
			if err := os.Remove(path); err != nil {
				return err
			}
		}
		n.Env = append(n.Env, "MESHNODE_KEY=", secret)
		w.nodes[target] = n
		n.Restart()
		return nil
	}
}

func keyEnv(via *lab.Node) (string, error) {
	key, err := os.ReadFile(filepath.Join(via.Dir, "cluster.key"))
	return "MESHNODE_KEY=" + strings.TrimSpace(string(key)), err
}

func tokenEnv(via *lab.Node) (string, error) {
	r := via.Run("token", "create")
	if r.Code != 0 {
		return "", fmt.Errorf("token create ended with exit code %d: %s%s", r.Code, r.Out, r.Err)
	}
	return "MESHNODE_TOKEN=" + strings.TrimSpace(r.Out), nil
}

// possibleSurvivors returns the servers if there are exactly three, all up, so that losing two loses the majority.
func possibleSurvivors(s *state) []string {
	if len(s.serversIn(down)) > 0 || len(s.up()) != 3 {
		return nil
	}
	return s.up()
}

// recoverCluster destroys the two other servers and their data, recovers the cluster on target, and joins two replacements.
func recoverCluster(w *world, target string, _ *lab.Node) error {
	n := w.nodes[target]
	if w.want.hasTemporary { // it may have the longest log, and recovery would then have to run there
		w.nodes[temporary].Kill()
	}
	var gone []string
	for _, name := range w.want.up() {
		if name != target {
			w.clients.excludeServer(name)
			w.nodes[name].Kill()
			gone = append(gone, name)
			if err := os.RemoveAll(w.nodes[name].Dir); err != nil {
				return err
			}
		}
	}
	for begun := time.Now(); ; time.Sleep(500 * time.Millisecond) {
		err := w.runCLI(n, "recover", "-lost", strings.Join(gone, ","), "-yes")
		if err == nil {
			break
		}
		if exitCode(err) != refusedCode || time.Since(begun) > failoverTimeout {
			return err
		}
	}
	for _, name := range gone {
		if err := joinWith(keyEnv)(w, name, n); err != nil {
			return err
		}
	}
	return nil
}
