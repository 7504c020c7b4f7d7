package procfs

import (
	"slices"
	"strconv"
	"sync"
	"syscall"
)

const maxRecentHolders = 16

// SocketHolders finds the process that has a socket. It tries those first that it found last. It is safe for concurrent use.
type SocketHolders struct {
	mu     sync.Mutex
	recent []int
}

// Find returns a process of the user that has the socket, or 0.
func (h *SocketHolders) Find(uid int, inode uint32) int {
	h.mu.Lock()
	defer h.mu.Unlock()
	holds := func(pid int) bool {
		var info syscall.Stat_t
		return syscall.Stat("/proc/"+strconv.Itoa(pid), &info) == nil && int(info.Uid) == uid &&
			slices.Contains(ListSocketInodes(pid), inode)
	}
	pids := h.recent
	i := slices.IndexFunc(pids, holds)
	if i < 0 {
		pids = processIDs()
		slices.Reverse(pids) // a new caller is usually a young process
		i = slices.IndexFunc(pids, holds)
	}
	if i < 0 {
		return 0
	}
	found := pids[i]
	others := slices.DeleteFunc(h.recent, func(pid int) bool { return pid == found })
	h.recent = slices.Insert(others[:min(len(others), maxRecentHolders-1)], 0, found)
	return found
}

// FindInheritedVariable reads a variable of a process, or else of its nearest ancestor that has it. Programs may start their children
// with an empty environment, and Chromium overwrites its own.
func FindInheritedVariable(pid int, name string) string {
	for pid > 1 {
		value, found := ReadVariable(pid, name)
		if found {
			return value
		}
		pid = Stat(pid).PPID
	}
	return ""
}
