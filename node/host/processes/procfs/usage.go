package procfs

import (
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/prometheus/procfs"
)

// Scheduling is how long a thread has run, and how long it has waited for a CPU.
type Scheduling struct{ Ran, Waited time.Duration }

// ReadScheduling stores the times of a process's threads in byThread, keyed by thread ID.
func ReadScheduling(pid int, byThread map[string]Scheduling) {
	threads, _ := procfs.AllThreads(pid) // empty if the process has exited
	for _, thread := range threads {
		s, err := thread.Schedstat()
		if err == nil {
			byThread[strconv.Itoa(thread.PID)] = Scheduling{time.Duration(s.RunningNanoseconds), time.Duration(s.WaitingNanoseconds)}
		}
	}
}

// RunQueueDelay returns the total time that a process's main thread (the event loop in Node.js) has waited for a CPU core. It returns 0 if
// the kernel does not track this or the process is gone.
func RunQueueDelay(pid int) time.Duration {
	return time.Duration(readProcess(pid, procfs.Proc.Schedstat).WaitingNanoseconds)
}

// TreeMemory returns the resident memory of a process and all its descendants, in bytes.
func TreeMemory(pid int) (sum uint64) {
	for _, member := range ListTree(pid) {
		sum += readProcess(member, procfs.Proc.Statm).ResidentBytes()
	}
	return sum
}

// PrivateMemory returns a process's resident memory in bytes, excluding file-backed pages.
func PrivateMemory(pid int) uint64 {
	memory := readProcess(pid, procfs.Proc.Statm)
	return memory.ResidentBytes() - min(memory.SHRBytes(), memory.ResidentBytes())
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
