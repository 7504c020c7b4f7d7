package procfs

import (
	"strconv"
	"time"
)

// tick is the unit of the times in Stat: USER_HZ is 100 on every Linux that Go runs on.
const tick = 10 * time.Millisecond

// maxDepth ends the walk up to a process's ancestors. A reused number could make it a circle.
const maxDepth = 64

// Trees measures the CPU time of processes together with all that they have started. The zero value is ready.
type Trees struct {
	parents map[int]ancestry // of each process that was seen
}

type ancestry struct{ parent, group int }

// CPUTimes returns, for each root, the time of its process tree, including children that have ended. Of other processes it reads only
// the new ones.
func (t *Trees) CPUTimes(roots []int) map[int]time.Duration {
	const parent, group, firstTime, lastTime = 1, 2, 11, 14 // fields of Stat
	times := make(map[int]time.Duration, len(roots))
	for _, pid := range roots {
		times[pid] = 0
	}
	if len(roots) == 0 {
		return times
	}
	seen := make(map[int]ancestry, len(t.parents))
	for _, pid := range processIDs() {
		a, known := t.parents[pid]
		if !known {
			if stat := Stat(pid); len(stat) > group {
				a.parent, _ = strconv.Atoi(stat[parent])
				a.group, _ = strconv.Atoi(stat[group])
			}
		}
		seen[pid] = a
	}
	t.parents = seen
	for pid := range seen {
		root := t.findRoot(pid, times)
		if root == 0 {
			continue
		}
		if stat := Stat(pid); len(stat) > lastTime {
			for _, field := range stat[firstTime : lastTime+1] {
				ticks, _ := strconv.ParseInt(field, 10, 64)
				times[root] += time.Duration(ticks) * tick
			}
		}
	}
	return times
}

func (t *Trees) findRoot(pid int, roots map[int]time.Duration) int {
	for depth := 0; pid > 0 && depth < maxDepth; depth++ {
		if _, is := roots[pid]; is {
			return pid
		}
		a := t.parents[pid]
		if _, is := roots[a.group]; is {
			return a.group
		}
		pid = a.parent
	}
	return 0
}
