package procfs

import (
	"time"
)

// clockTick is the time unit of /proc/PID/stat. USER_HZ is 100 on every Linux that Go runs on.
const clockTick = 10 * time.Millisecond

// maxDepth bounds the walk through a process's ancestors, because a reused PID could create a cycle.
const maxDepth = 64

// CPUMeter measures the CPU time of process trees. The zero value is ready to use.
type CPUMeter struct {
	parents map[int]ancestry // cache, by PID
}

type ancestry struct{ parent, group int }

// CPUTimes returns the CPU time of each root's process tree, including exited children. Unrelated processes are read only once.
func (m *CPUMeter) CPUTimes(roots []int) map[int]time.Duration {
	times := make(map[int]time.Duration, len(roots))
	for _, pid := range roots {
		times[pid] = 0
	}
	if len(roots) == 0 {
		return times
	}
	seen := make(map[int]ancestry, len(m.parents))
	for _, pid := range processIDs() {
		a, known := m.parents[pid]
		if !known {
			stat := Stat(pid)
			a = ancestry{stat.PPID, stat.PGRP}
		}
		seen[pid] = a
	}
	m.parents = seen
	for pid := range seen {
		root := m.findRoot(pid, times)
		if root != 0 {
			stat := Stat(pid)
			times[root] += time.Duration(int(stat.UTime+stat.STime)+stat.CUTime+stat.CSTime) * clockTick
		}
	}
	return times
}

func (m *CPUMeter) findRoot(pid int, roots map[int]time.Duration) int {
	for depth := 0; pid > 0 && depth < maxDepth; depth++ {
		if _, ok := roots[pid]; ok {
			return pid
		}
		a := m.parents[pid]
		if _, ok := roots[a.group]; ok {
			return a.group
		}
		pid = a.parent
	}
	return 0
}
