package random

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"meshnode/e2e/lab"
	"meshnode/node/api"
)

// processes compares what runs on a server with what it says: its keeper, the node, and workers with what they have started.
func (w *world) processes(name string, workers []api.WorkerStatus) error {
	n := w.nodes[name]
	running, err := w.lab.Host(slices.Index(w.names, name) + 1).Running()
	if err != nil {
		return err
	}
	var staff []int
	for _, x := range workers {
		if x.Node == name && x.PID > 0 {
			staff = append(staff, x.PID)
		}
	}
	for _, pid := range running {
		above := pid
		for above > 1 && !slices.Contains(staff, above) {
			above = parent(above)
		}
		if above <= 1 && pid != n.PID() && pid != n.Inner() && !w.lingers(name, pid) {
			return fmt.Errorf("process %d on %s is no worker's: %s%s", pid, name, command(pid), connections(n, pid))
		}
	}
	return nil
}

// lingering is how long a former binary may take to carry what crosses it to its end: clients keep a connection for as long as life says, other servers for 30 s.
const lingering = life + 37*time.Second

// lingers reports whether a process is the former binary of a server that was upgraded lately.
func (w *world) lingers(name string, pid int) bool {
	return strings.Contains(command(pid), " -data-dir "+w.nodes[name].Dir+" ") && slices.ContainsFunc(w.past, func(d done) bool {
		return d.Do == "upgrade" && d.On == name && time.Since(d.begun) < lingering
	})
}

// gone looks for what a server that has stopped leaves behind.
func (w *world) gone(name string) error {
	running, err := w.lab.Host(slices.Index(w.names, name) + 1).Running()
	if err == nil && len(running) > 0 {
		err = fmt.Errorf("%s has stopped, and process %d still runs there: %s", name, running[0], command(running[0]))
	}
	return err
}

// connections lists the sockets of a process, to show what it waits for.
func connections(n *lab.Node, pid int) string {
	all, _ := n.Command("ss", "-tnpH").Output()
	var out strings.Builder
	for line := range strings.Lines(string(all)) {
		if strings.Contains(line, fmt.Sprintf("pid=%d,", pid)) {
			out.WriteString("\n\t" + strings.TrimSpace(line))
		}
	}
	return out.String()
}

func parent(pid int) int {
	raw, _ := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	var state string
	var ppid int
	_, _ = fmt.Sscan(string(raw[strings.LastIndexByte(string(raw), ')')+1:]), &state, &ppid)
	return ppid
}

func command(pid int) string {
	raw, _ := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", pid))
	return strings.ReplaceAll(string(raw), "\x00", " ")
}

// descriptors lists what a server's node process has open, as the kernel calls them: files by their path, others by their kind.
func descriptors(n *lab.Node) []string {
	all, _ := filepath.Glob(fmt.Sprintf("/proc/%d/fd/*", n.Inner()))
	var out []string
	for _, link := range all {
		if what, err := os.Readlink(link); err == nil {
			what, _, _ = strings.Cut(what, ":[")
			out = append(out, what)
		}
	}
	slices.Sort(out)
	return out
}
