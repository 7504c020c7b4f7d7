package workers

import (
	"os"
	"testing"

	"meshnode/node/workers/reconcile"
	"meshnode/node/workers/supervisor"
)

func TestWavesShareTheFreeMemory(t *testing.T) {
	b := memoryBudget{measured: true, free: 1000}
	for i, c := range []struct {
		wave int
		size uint64
		want int
	}{{2, 200, 2}, {8, 200, 3}, {8, 200, 1}, {8, 0, 8}} {
		if got := b.reserveWorkers(c.wave, c.size); got != c.want {
			t.Errorf("app %d gets a wave of %d, want %d", i, got, c.want)
		}
	}
}

func TestWaveIsLimitedByTheSizeOfAnOldWorker(t *testing.T) {
	want, old := reconcile.Want{Release: 2, Wave: 4}, []supervisor.Status{{Release: 1, PID: os.Getpid()}}
	for free, wave := range map[uint64]int{1 << 10: 1, 1 << 50: 4} {
		b := memoryBudget{measured: true, free: free}
		if got := b.fitWaveToMemory(want, old); got != wave {
			t.Errorf("with %d bytes free the wave is %d, want %d", free, got, wave)
		}
	}
}
