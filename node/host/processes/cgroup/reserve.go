//go:build linux && !client

package cgroup

import (
	"errors"
	"math"
	"os"
	"path/filepath"
	"strconv"
)

// commandsGroup is a child of the workers' cgroup and shares its memory limit.
const commandsGroup = "commands"

// ReserveMemory limits the workers' total memory, in-memory files included, so that a tenth of the server's memory (128 MiB to 1 GiB, at
// most half) is left over. It does nothing without the memory controller. root is "/" outside tests.
func (c *Groups) ReserveMemory(root string) error {
	kB, known := readNumber(filepath.Join(root, "proc/meminfo"), "MemTotal:")
	if c == nil || !known {
		return nil
	}
	file := filepath.Join(c.Base, workersGroup, "memory.max")
	if _, err := os.Stat(file); errors.Is(err, os.ErrNotExist) {
		return nil
	}
	total := min(kB<<10, MemoryLimit(root))
	return write(file, strconv.FormatUint(total-min(max(total/10, 128<<20), 1<<30, total/2), 10))
}

// ConfineCommand moves an app process other than a worker from the node's cgroup to commandsGroup.
func (c *Groups) ConfineCommand(pid int) error {
	if c == nil {
		return nil
	}
	dir := filepath.Join(c.Base, workersGroup, commandsGroup)
	if err := os.Mkdir(dir, 0o755); err != nil && !errors.Is(err, os.ErrExist) {
		return err
	}
	return write(filepath.Join(dir, "cgroup.procs"), strconv.Itoa(pid))
}

// TaskLimit returns how many processes and threads the kernel and this process's cgroups allow. root is "/" outside tests.
func TaskLimit(root string) uint64 {
	files := []string{"proc/sys/kernel/pid_max", "proc/sys/kernel/threads-max", "sys/fs/cgroup/pids.max"}
	for dir := filepath.Clean("/" + unifiedPath(filepath.Join(root, "proc/self/cgroup"))); dir != "/"; dir = filepath.Dir(dir) {
		files = append(files, filepath.Join("sys/fs/cgroup", dir, "pids.max"))
	}
	lowest := uint64(math.MaxUint32)
	for _, file := range files {
		if limit, ok := readNumber(filepath.Join(root, file), ""); ok {
			lowest = min(lowest, limit)
		}
	}
	return lowest
}
