package procfs

import (
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"
)

// ListGroups returns the PIDs in each leader's process group. A process that leads no group maps to just itself.
func ListGroups(leaders []int) map[int][]int {
	out := make(map[int][]int, len(leaders))
	for _, pid := range leaders {
		out[pid] = []int{pid}
	}
	for _, pid := range processIDs() {
		if stat := Stat(pid); len(stat) > 2 {
			if group, _ := strconv.Atoi(stat[2]); out[group] != nil && out[pid] == nil {
				out[group] = append(out[group], pid)
			}
		}
	}
	return out
}

// Scheduling is how long a thread has run, and how long it has waited for a CPU.
type Scheduling struct{ Ran, Waited time.Duration }

// ReadScheduling stores the times of a process's threads in byThread, keyed by thread ID.
func ReadScheduling(pid int, byThread map[string]Scheduling) {
	threads, _ := os.ReadDir(fmt.Sprintf("/proc/%d/task", pid)) // empty if the process has exited
	for _, thread := range threads {
		var s Scheduling
		text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/task/%s/schedstat", pid, thread.Name()))
		if _, err := fmt.Sscan(string(text), &s.Ran, &s.Waited); err == nil {
			byThread[thread.Name()] = s
		}
	}
}

// ListSocketInodes returns the inode numbers of a process's open sockets.
func ListSocketInodes(pid int) (inodes []uint32) {
	fds, _ := os.ReadDir(fmt.Sprintf("/proc/%d/fd", pid)) // empty if the process has exited
	for _, fd := range fds {
		if number, ok := strings.CutPrefix(Link(fmt.Sprintf("/proc/%d/fd/%s", pid, fd.Name())), "socket:["); ok {
			inode, _ := strconv.ParseUint(strings.TrimSuffix(number, "]"), 10, 32)
			inodes = append(inodes, uint32(inode))
		}
	}
	return inodes
}
