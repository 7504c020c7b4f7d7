package procfs

import (
	"slices"
	"time"

	"golang.org/x/sys/unix"
)

// killTimeout bounds the wait in Kill, because a process blocked on a device ignores SIGKILL.
const killTimeout = 10 * time.Second

// Family tracks the descendants of a session leader. Processes that left the session are recognized by an environment variable.
type Family struct {
	Leader int
	Run    string // value of that variable (MESHNODE_RUN), which RunOf reads from a process

	isMember map[int]bool // cache, by PID
}

// Members returns the PIDs of the family. Each process is examined only the first time it is seen.
func (f *Family) Members() (pids []int) {
	seen := make(map[int]bool, len(f.isMember))
	for _, pid := range processIDs() {
		belongs, known := f.isMember[pid]
		if !known {
			belongs = Stat(pid).Session == f.Leader || RunOf(pid) == f.Run
		}
		if seen[pid] = belongs; belongs {
			pids = append(pids, pid)
		}
	}
	f.isMember = seen
	return pids
}

// Kill sends SIGKILL to all members and waits for them to exit, since only then are their memory and deleted files released.
func (f *Family) Kill() {
	for deadline := time.Now().Add(killTimeout); time.Now().Before(deadline); <-time.After(killPause) {
		signaled := false
		for _, pid := range slices.DeleteFunc(f.Members(), hasExited) {
			signaled = unix.Kill(pid, unix.SIGKILL) == nil || signaled // do not wait if the kill is denied, as after sudo
		}
		if !signaled {
			return
		}
	}
}
