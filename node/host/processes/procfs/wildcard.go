package procfs

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// Wildcards holds the ports of TCP sockets that listen on all addresses, by inode.
type Wildcards map[uint32]uint16

// ReadWildcards lists the sockets of this network namespace. Its cost does not grow with the number of connections.
func ReadWildcards() Wildcards { return readWildcards("/proc/net") }

func readWildcards(folder string) Wildcards {
	w := make(Wildcards)
	all, _ := readListeners(folder) // the next scan tries again
	for inode, addr := range all {
		if addr.Addr().IsUnspecified() {
			w[inode] = addr.Port()
		}
	}
	return w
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
			if port, ok := w[parseSocketLink(Link(filepath.Join(dir.Name(), fd)))]; ok {
				ports = append(ports, port)
			}
		}
	}
	slices.Sort(ports)
	return slices.Compact(ports)
}
