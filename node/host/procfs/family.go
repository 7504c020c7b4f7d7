package procfs

import (
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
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
	const session = 3 // field of Stat
	seen := make(map[int]bool, len(f.isMember))
	for _, pid := range processIDs() {
		belongs, known := f.isMember[pid]
		if !known {
			stat := Stat(pid)
			belongs = len(stat) > session && stat[session] == strconv.Itoa(f.Leader) || RunOf(pid) == f.Run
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

// hasExited also checks the thread count, because a process shows as a zombie as soon as its main thread exits.
func hasExited(pid int) bool {
	const state, threads = 0, 17 // fields of Stat
	stat := Stat(pid)
	return len(stat) <= threads || stat[state] == "X" || stat[state] == "Z" && stat[threads] == "1"
}

// PrivateMemory returns a process's resident memory in bytes, excluding file-backed pages.
func PrivateMemory(pid int) uint64 {
	text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/statm", pid)) // empty if the process has exited
	var size, resident, shared uint64
	_, _ = fmt.Sscan(string(text), &size, &resident, &shared)
	return (resident - min(shared, resident)) * uint64(os.Getpagesize())
}

// ProportionalMemory is like PrivateMemory, but divides each page among the processes that share it. A call takes milliseconds.
func ProportionalMemory(pid int) uint64 {
	text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/smaps_rollup", pid))
	var kibibytes uint64
	_, rest, _ := strings.Cut(string(text), "\nPss_Anon:")
	if _, err := fmt.Sscan(rest, &kibibytes); err != nil { // an older kernel, or a process that hides its pages
		return PrivateMemory(pid)
	}
	return kibibytes << 10
}
