package lab

import (
	"os"
	"strconv"
	"strings"
	"time"
)

// Crowded reports whether others use more than half of this machine's processors. It takes half a second, in which the caller does nothing else.
func Crowded() bool {
	idle, all := ticks()
	time.Sleep(500 * time.Millisecond)
	idleNow, allNow := ticks()
	return 2*(idleNow-idle) < allNow-all
}

// ticks is how much time the processors have had nothing to do, and all their time.
func ticks() (idle, all uint64) {
	raw, _ := os.ReadFile("/proc/stat") // where there is none, nobody is known to share
	line, _, _ := strings.Cut(string(raw), "\n")
	for i, f := range strings.Fields(line) { // cpu, user, nice, system, idle, iowait, irq, softirq, steal, and two that are in the first two
		if v, err := strconv.ParseUint(f, 10, 64); err == nil && i <= 8 {
			if all += v; i == 4 || i == 5 {
				idle += v
			}
		}
	}
	return idle, all
}
