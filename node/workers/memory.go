package workers

import (
	"slices"

	"meshnode/node/host/processes/procfs"

	"meshnode/node/host/processes/cgroup"
	"meshnode/node/workers/reconcile"
	"meshnode/node/workers/supervisor"
)

// memoryBudget divides free memory among the waves of one reconcile round. A wave is a batch of workers replaced together; it needs extra
// memory because old and new workers overlap.
type memoryBudget struct {
	measured bool
	free     uint64
}

func (b *memoryBudget) fitWaveToMemory(w reconcile.Want, slots []supervisor.Status) int {
	i := slices.IndexFunc(slots, func(s supervisor.Status) bool { return s.Release != w.Release && s.PID > 0 })
	if w.Wave <= 1 || i < 0 {
		return w.Wave
	}
	if !b.measured {
		b.measured, b.free = true, cgroup.FreeMemory("/")/4*3 // leave a quarter for serving requests
	}
	return b.reserveWorkers(w.Wave, procfs.TreeMemory(slots[i].PID))
}

// reserveWorkers reserves size bytes for each worker that fits and returns their number. One worker is always allowed.
func (b *memoryBudget) reserveWorkers(workers int, size uint64) int {
	if size == 0 {
		return workers
	}
	fit := min(uint64(workers), b.free/size)
	b.free -= fit * size
	return max(int(fit), 1)
}
