package tasks

import (
	"context"
	"errors"
	"fmt"
	"time"

	"meshnode/node/host/processes/cgroup"
	"meshnode/node/host/processes/procfs"
	"meshnode/node/workers/delivery"
)

// commandOOMScore is above the 500 of workers. The kernel kills the highest first.
const commandOOMScore = 600

const limitCheckInterval = 100 * time.Millisecond

// defaultBuildMemory leaves a quarter of the free memory for workers to grow.
func defaultBuildMemory() uint64 { return cgroup.FreeMemory("/") / 4 * 3 }

// errDiskFull aborts a build before apps and the configuration run out of space.
var errDiskFull = errors.New("the disk is nearly full (free some space there)")

// enforceLimits polls a process tree until ctx ends. If the tree exceeds memory or fills dir's disk, it kills the tree and returns why.
func enforceLimits(ctx context.Context, family *procfs.Family, memory uint64, dir string) (err error) {
	tick := time.NewTicker(limitCheckInterval)
	defer tick.Stop()
	for err == nil {
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
		}
		// The first sum is cheap, but counts pages twice between a fork and its exec.
		if members := family.Members(); sumOf(members, procfs.PrivateMemory) > memory &&
			sumOf(members, procfs.ProportionalMemory) > memory {
			err = fmt.Errorf("it needs more than its %d MiB of memory (free some there, or set -build-memory)", memory>>20)
		} else if !delivery.HasRoom(dir) {
			err = errDiskFull
		}
	}
	family.Kill() // no time for a graceful stop
	return err
}

func sumOf(pids []int, measure func(pid int) uint64) (sum uint64) {
	for _, pid := range pids {
		sum += measure(pid)
	}
	return sum
}
