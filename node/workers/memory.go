package workers

import (
	"slices"

	"meshnode/node/supervisor/process"

	"meshnode/node/host/cgroup"
	"meshnode/node/reconcile"
	"meshnode/node/supervisor"
)

// memoryBudget shares this server's free memory among the waves of one round. A successor runs beside its predecessor for a while.
type memoryBudget struct {
	measured bool
	free     uint64
}

// limit returns the wave that fits into the memory that is left.
func (b *memoryBudget) limit(w reconcile.Want, slots []supervisor.Status) int {
	i := slices.IndexFunc(slots, func(s supervisor.Status) bool { return s.Release != w.Release && s.PID > 0 })
	if w.Wave <= 1 || i < 0 {
		return w.Wave
	}
	if !b.measured {
		b.measured, b.free = true, cgroup.FreeMemory("/")/4*3 // the rest is for requests
	}
	return b.take(w.Wave, process.TreeMemory(slots[i].PID))
}

// take reserves memory for up to so many workers of a size, and returns their number. One is always allowed.
func (b *memoryBudget) take(workers int, size uint64) int {
	if size == 0 {
		return workers
	}
	fit := min(uint64(workers), b.free/size)
	b.free -= fit * size
	return max(int(fit), 1)
}
