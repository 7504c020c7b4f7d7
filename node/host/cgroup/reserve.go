//go:build linux && !client

package cgroup

import (
	"errors"
	"math"
	"os"
	"path/filepath"
	"strconv"
)

// commandsGroup lies within the workers' group, and shares its limit.
const commandsGroup = "commands"

// ReserveMemory keeps a tenth of the server's memory, from 128 MiB to 1 GiB, from all workers together. Their files in memory count too.
// root is "/" outside tests. Without the memory controller it does nothing.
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

// ConfineCommand moves an app's process that is no worker out of the node's group.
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

// TaskLimit is how many processes and threads the kernel and the cgroups around this process allow. root is "/" outside tests.
func TaskLimit(root string) uint64 {
	files := []string{"proc/sys/kernel/pid_max", "proc/sys/kernel/threads-max", "sys/fs/cgroup/pids.max"}
	for dir := filepath.Clean("/" + unifiedPath(filepath.Join(root, "proc/self/cgroup"))); dir != "/"; dir = filepath.Dir(dir) {
		files = append(files, filepath.Join("sys/fs/cgroup", dir, "pids.max"))
	}
	lowest := uint64(math.MaxUint32)
	for _, file := range files {
		if limit, has := readNumber(filepath.Join(root, file), ""); has {
			lowest = min(lowest, limit)
		}
	}
	return lowest
}
