package priority

import (
	"fmt"
	"os"
	"strconv"

	"golang.org/x/sys/unix"
)

// firstOOMScore has the kernel kill a process before all others when memory runs out.
const firstOOMScore = 1000

// SetOOMScore needs no privilege to raise the score.
func SetOOMScore(pid, score int) {
	_ = os.WriteFile(fmt.Sprintf("/proc/%d/oom_score_adj", pid), []byte(strconv.Itoa(score)), 0) // the process may have exited
}

// lowNice gives a process a quarter of a core that it shares with a busy worker.
const lowNice = 5

// Lower puts a process and its future children behind the workers, without starving them.
func Lower(pid int) error {
	const whoProcess, lowestBestEffort = 1, 2<<13 | 7                                       // ioprio_set(2)
	_, _, _ = unix.Syscall(unix.SYS_IOPRIO_SET, whoProcess, uintptr(pid), lowestBestEffort) // not all disks have priorities
	// Also set the session's nice value: with autogroups (sched(7)), sessions get equal shares regardless of policy.
	_ = os.WriteFile(fmt.Sprintf("/proc/%d/autogroup", pid), []byte(strconv.Itoa(lowNice)), 0)
	SetOOMScore(pid, firstOOMScore)
	inherited, err := unix.SchedGetAttr(pid, 0)
	if err != nil {
		return err
	}
	// With SCHED_BATCH, a build that wakes up does not preempt a worker.
	return unix.SchedSetAttr(pid, &unix.SchedAttr{Policy: unix.SCHED_BATCH, Nice: max(lowNice, inherited.Nice)}, 0)
}
