package procfs

import (
	"os"
	"path/filepath"
	"slices"
	"strconv"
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
	maxProcesses   = 16
	maxDescriptors = 256
)

// HeldBy returns the ports held by a process or its descendants, because it may be a shell or a launcher such as npm.
func (w Wildcards) HeldBy(pid int) (ports []uint16) {
	if len(w) == 0 {
		return nil
	}
	tree := ListTree(pid)
	for _, process := range tree[:min(len(tree), maxProcesses)] {
		dir, err := os.Open(filepath.Join("/proc", strconv.Itoa(process), "fd"))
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
