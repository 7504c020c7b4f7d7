package lab

import (
	"os"
	"strconv"
	"strings"
	"time"
)

// Crowded reports whether other processes use more than half of this machine's CPU. It samples for half a second, during which the caller
// must be idle.
func Crowded() bool {
	idle, all := readCPUTicks()
	time.Sleep(500 * time.Millisecond)
	idleNow, allNow := readCPUTicks()
	return 2*(idleNow-idle) < allNow-all
}

// readCPUTicks returns the idle and total time of all cores.
func readCPUTicks() (idle, all uint64) {
	raw, _ := os.ReadFile("/proc/stat") // without the file, the machine counts as idle
	line, _, _ := strings.Cut(string(raw), "\n")
	for i, f := range strings.Fields(line) { // cpu, user, nice, system, idle, iowait, irq, softirq, steal; user and nice include the rest
		if v, err := strconv.ParseUint(f, 10, 64); err == nil && i <= 8 {
			if all += v; i == 4 || i == 5 {
				idle += v
			}
		}
	}
	return idle, all
}
