package random

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"meshnode/e2e/lab"
	"meshnode/node/portable/api"
)

// checkProcesses checks that a server runs only the keeper (parent process), the node, and the reported workers with their descendants.
func (w *world) checkProcesses(name string, workers []api.WorkerStatus) error {
	n := w.nodes[name]
	running, err := w.lab.Host(slices.Index(w.names, name) + 1).Running()
	if err != nil {
		return err
	}
	var workerPIDs []int
	for _, x := range workers {
		if x.Node == name && x.PID > 0 {
			workerPIDs = append(workerPIDs, x.PID)
		}
	}
	for _, pid := range running {
		ancestor := pid
		for ancestor > 1 && !slices.Contains(workerPIDs, ancestor) {
			ancestor = parentPID(ancestor)
		}
		if ancestor <= 1 &&
			pid != n.PID() &&
			pid != n.Inner() &&
			!w.isPreviousBinary(name, pid) {
			return fmt.Errorf("process %d on %s is no worker's: %s%s", pid, name, commandLine(pid), listSockets(n, pid))
		}
	}
	return nil
}

// lingerTimeout is how long the previous binary may take to finish its connections after an upgrade. Clients keep a connection for
// connLifetime, and peers for 30 s.
const lingerTimeout = connLifetime + 37*time.Second

// isPreviousBinary reports whether a process is the old node of a recently upgraded server.
func (w *world) isPreviousBinary(name string, pid int) bool {
	return strings.Contains(commandLine(pid), " -data-dir "+w.nodes[name].Dir+" ") &&
		slices.ContainsFunc(w.history, func(d stepRecord) bool {
			isUpgrade := (d.Do == "upgrade" && d.On == name) ||
				(d.Fault == "upgrade" && d.At == name)
			return isUpgrade && time.Since(d.begun) < lingerTimeout
		})
}

func (w *world) checkNoProcesses(name string) error {
	running, err := w.lab.Host(slices.Index(w.names, name) + 1).Running()
	if err == nil && len(running) > 0 {
		err = fmt.Errorf("%s has stopped, and process %d still runs there: %s", name, running[0], commandLine(running[0]))
	}
	return err
}

// listSockets lists the sockets of a process, to show what it waits for.
func listSockets(n *lab.Node, pid int) string {
	all, _ := n.Command("ss", "-tnpH").Output()
	var out strings.Builder
	for line := range strings.Lines(string(all)) {
		if strings.Contains(line, fmt.Sprintf("pid=%d,", pid)) {
			out.WriteString("\n\t" + strings.TrimSpace(line))
		}
	}
	return out.String()
}

func parentPID(pid int) int {
	raw, _ := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	var state string
	var ppid int
	_, _ = fmt.Sscan(string(raw[strings.LastIndexByte(string(raw), ')')+1:]), &state, &ppid)
	return ppid
}

func commandLine(pid int) string {
	raw, _ := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", pid))
	return strings.ReplaceAll(string(raw), "\x00", " ")
}

// listDescriptors lists the node process's open descriptors: files by path, others by kind.
func listDescriptors(n *lab.Node) []string {
	all, _ := filepath.Glob(fmt.Sprintf("/proc/%d/fd/*", n.Inner()))
	var out []string
	for _, link := range all {
		if target, err := os.Readlink(link); err == nil {
			target, _, _ = strings.Cut(target, ":[")
			out = append(out, target)
		}
	}
	slices.Sort(out)
	return out
}
