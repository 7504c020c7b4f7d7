package random

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"meshnode/e2e/lab"
	"meshnode/node/portable/api"
)

// maxSilence is how long an app's clients may fail before status must name the app.
const maxSilence = 30 * time.Second

func lostServerOperations() []operation {
	return []operation{
		{name: "remove-server", weight: 2, targets: spareServers, do: removeServer, mayLose: anyLoss,
			outage: true, timeout: failoverTimeout,
			update: func(s *state, target string) { s.servers[target] = removed }},
		{name: "revive-server", weight: 6, targets: func(s *state) []string { return s.serversIn(removed) }, do: reviveServer,
			update: func(s *state, target string) { s.servers[target] = notMember }, timeout: rejoinTimeout},
		{name: "empty-server", weight: 2, targets: spareServers, do: emptyServer, update: noChange, mayLose: anyLoss, outage: true,
			timeout: failoverTimeout},
	}
}

func retry(limit time.Duration, try func() error) error {
	for begun := time.Now(); ; time.Sleep(500 * time.Millisecond) {
		err := try()
		if err == nil || time.Since(begun) > limit {
			return err
		}
	}
}

func (w *world) findOtherNode(name string) *lab.Node {
	return w.nodes[slices.DeleteFunc(w.want.up(), func(other string) bool { return other == name })[0]]
}

func removeServer(w *world, target string, _ *lab.Node) error {
	w.nodes[target].Kill()
	return retry(failoverTimeout, func() error { return w.runCLI(w.findOtherNode(target), "force-leave", target) })
}

// reviveServer switches a removed server on, and leaves it ready to join.
func reviveServer(w *world, target string, via *lab.Node) error {
	n := w.nodes[target]
	own, _ := keyEnv(n)
	current, err := keyEnv(via)
	if err != nil || own == current {
		return cmp.Or(err, n.ReviveRemoved())
	}
	n.Restart()
	err = retry(rejoinTimeout, func() error {
		s, err := n.Status()
		if !slices.ContainsFunc(s.Warnings, func(f api.Warning) bool { return f.Code == "server_shut_out" }) {
			return fmt.Errorf("%s does not know that it is removed: %w", target, err)
		}
		return nil
	})
	n.Kill()
	return cmp.Or(err, os.RemoveAll(n.Dir))
}

// emptyServer loses a disk with a file of the deployed app, and takes the file from a snapshot.
func emptyServer(w *world, target string, _ *lab.Node) error {
	n, via, snapshot := w.nodes[target], w.findOtherNode(target), filepath.Join(w.dir, "emptied.snap")
	folders, _ := filepath.Glob(filepath.Join(n.Dir, "shared/*/data"))
	hasFile := len(folders) > 0 && slices.Contains(w.want.serving(), "shipped")
	file := filepath.Join(cmp.Or(folders...), "order")
	if hasFile {
		err := cmp.Or(os.WriteFile(file, []byte("1"), 0o644), w.runCLI(via, "snapshot", "save", "-force", snapshot))
		if err != nil {
			return err
		}
		n.AwaitDataRecord("data", true)
	}
	w.clients.excludeServer(target)
	n.Kill()
	err := cmp.Or(os.RemoveAll(n.Dir), joinWith(keyEnv)(w, target, via))
	if err != nil || !hasFile {
		return err
	}
	err = retry(maxSilence, func() error {
		s, err := via.Status()
		isMissed := slices.ContainsFunc(s.Warnings, func(f api.Warning) bool { return f.App == "shipped" && f.Code == "files_missing" })
		if !isMissed {
			return fmt.Errorf("no finding says that shipped misses data: %w", err)
		}
		return nil
	})
	via.Voters(failoverTimeout, len(w.want.running()), 3)
	w.nodes[target].AwaitDataRecord("data", false)
	err = cmp.Or(err, w.runCLI(via, "data", "restore", "shipped", snapshot), os.Remove(file))
	w.nodes[target].AwaitDataRecord("data", false)
	return err
}

// checkFailuresAreNamed requires a finding for each app that lacks its server, or whose clients have been failing for maxSilence.
func (w *world) checkFailuresAreNamed(s api.Status) error {
	for name, a := range w.want.apps {
		fails := (!a.stopped && !slices.Contains(w.want.serving(), name)) || w.clients.hasFailedFor(name, maxSilence)
		if fails && !slices.ContainsFunc(s.Warnings, func(f api.Warning) bool { return f.App == name && f.Severity != api.SeverityNote }) {
			return fmt.Errorf("%s fails, and no finding names it%s", name, w.clients.describeLastLoss(name))
		}
	}
	return nil
}

// hasFailedFor reports whether some client of the app has lost a request in each of the last seconds.
func (c *clients) hasFailedFor(app string, span time.Duration) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	for at := time.Now().Add(-span); time.Since(at) > time.Second; at = at.Add(time.Second) {
		overlaps := func(l loss) bool { return l.app == app && l.begun.Before(at.Add(time.Second)) && l.ended.After(at) }
		if !slices.ContainsFunc(c.lost, overlaps) {
			return false
		}
	}
	return true
}

func (c *clients) describeLastLoss(app string) string {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, l := range slices.Backward(c.lost) {
		if l.app == app {
			return "; the last loss: " + l.String()
		}
	}
	return ""
}
