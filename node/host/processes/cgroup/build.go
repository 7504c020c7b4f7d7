//go:build linux && !client

package cgroup

import (
	"errors"
	"os"
	"path/filepath"
	"strconv"
)

// buildGroup is the cgroup for builds. It lies beside the node's and the workers', since inside either it would use their CPU share.
const buildGroup = "meshnode-build"

// ConfineBuild moves a process into the build cgroup: a share of the CPU, and at most maxMemory bytes. Missing controllers are skipped.
// The build of a preview has a group of its own, because it may run beside another.
func (c *Groups) ConfineBuild(pid int, maxMemory uint64, isPreview bool) error {
	if c == nil {
		return nil
	}
	dir := filepath.Join(c.Base, buildGroup)
	if isPreview {
		dir += "-preview"
	}
	if err := os.Mkdir(dir, 0o755); err != nil && !errors.Is(err, os.ErrExist) {
		return err
	}
	_ = write(filepath.Join(dir, "cpu.weight"), "33") // a quarter, beside the workers' 100
	_ = write(filepath.Join(dir, "memory.max"), strconv.FormatUint(maxMemory, 10))
	_ = write(filepath.Join(dir, "memory.oom.group"), "1")
	return write(filepath.Join(dir, "cgroup.procs"), strconv.Itoa(pid))
}
