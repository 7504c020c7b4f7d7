package procfs

import (
	"bufio"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// Wildcards holds the ports of TCP sockets that listen on all addresses, keyed by their link target in /proc/PID/fd ("socket:[inode]").
type Wildcards map[string]uint16

// ReadWildcards lists the sockets of this network namespace. Its cost does not grow with the number of connections.
func ReadWildcards() Wildcards {
	w := make(Wildcards)
	w.readTable("/proc/net/tcp")
	w.readTable("/proc/net/tcp6")
	return w
}

func (w Wildcards) readTable(table string) {
	file, err := os.Open(table)
	if err != nil {
		return // without IPv6 there is no second table
	}
	defer file.Close()
	lines := bufio.NewScanner(file)
	lines.Scan() // skip the header
	for lines.Scan() {
		f := strings.Fields(lines.Text())
		if len(f) < 10 || f[3] != "0A" {
			return // the kernel lists listeners (state 0A) first
		}
		if a, ok := Address(f[1]); ok && a.Addr().IsUnspecified() {
			w["socket:["+f[9]+"]"] = a.Port()
		}
	}
}

// Search limits for HeldBy. Programs open their listeners at startup, so these have low descriptor numbers.
const (
	maxChildren    = 8
	maxDescriptors = 256
)

// HeldBy returns the ports held by a process or its children. Children are included because the process may be a shell.
func (w Wildcards) HeldBy(pid int) (ports []uint16) {
	if len(w) == 0 {
		return nil
	}
	list, _ := os.ReadFile(fmt.Sprintf("/proc/%d/task/%[1]d/children", pid)) // the process may have ended
	children := strings.Fields(string(list))
	for _, process := range append(children[:min(len(children), maxChildren)], strconv.Itoa(pid)) {
		dir, err := os.Open(filepath.Join("/proc", process, "fd"))
		if err != nil {
			continue
		}
		fds, _ := dir.Readdirnames(maxDescriptors)
		dir.Close()
		for _, fd := range fds {
			if port, ok := w[Link(filepath.Join(dir.Name(), fd))]; ok {
				ports = append(ports, port)
			}
		}
	}
	slices.Sort(ports)
	return slices.Compact(ports)
}
