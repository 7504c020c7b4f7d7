//go:build linux && !client

package cgroup

import (
	"errors"
	"os"
	"path/filepath"
	"strconv"
)

// previewsGroup is a child of the workers' cgroup, and has the groups of all workers of previews.
const previewsGroup = "previews"

func (c *Groups) previewFolder(number int) string {
	return filepath.Join(c.Base, workersGroup, previewsGroup, strconv.Itoa(number))
}

// ReserveForPreview has Make put a worker among those of previews. Together they get a quarter of the server's memory and processes, and
// of a busy CPU half as much as one other worker. Missing controllers are skipped. root is "/" outside tests.
func (c *Groups) ReserveForPreview(number int, root string) error {
	const share = 4
	if c == nil {
		return nil
	}
	all := filepath.Dir(c.previewFolder(number))
	err := os.Mkdir(all, 0o755)
	if err != nil && !errors.Is(err, os.ErrExist) {
		return err
	}
	kB, _ := readNumber(filepath.Join(root, "proc/meminfo"), "MemTotal:")
	_ = write(filepath.Join(all, "memory.max"), strconv.FormatUint(min(kB<<10, MemoryLimit(root))/share, 10))
	_ = write(filepath.Join(all, "pids.max"), strconv.FormatUint(TaskLimit(root)/share, 10))
	_ = write(filepath.Join(all, "cpu.weight"), "50")
	for _, controller := range []string{"memory", "cpu", "pids"} {
		_ = write(filepath.Join(all, "cgroup.subtree_control"), "+"+controller)
	}
	return os.MkdirAll(c.previewFolder(number), 0o755)
}
