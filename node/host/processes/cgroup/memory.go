//go:build linux && !client

package cgroup

import (
	"math"
	"os"
	"path/filepath"
	"strconv"
	"strings"
)

// FreeMemory returns the kernel's estimate of available bytes, capped by this process's cgroup hierarchy. root is "/" outside tests.
func FreeMemory(root string) uint64 {
	free, _ := readMemory(root)
	return free
}

// MemoryLimit returns the lowest memory limit of this process's cgroup and its ancestors, or math.MaxUint64 if there is none.
func MemoryLimit(root string) uint64 {
	_, lowest := readMemory(root)
	return lowest
}

func readMemory(root string) (free, lowest uint64) {
	free, lowest = math.MaxUint64, math.MaxUint64
	if kB, ok := readNumber(filepath.Join(root, "proc/meminfo"), "MemAvailable:"); ok {
		free = kB << 10
	}
	cgroups, _ := os.ReadFile(filepath.Join(root, "proc/self/cgroup")) // without cgroups there is no limit
	for line := range strings.Lines(string(cgroups)) {
		base, limitFile, usageFile, cacheKey := "sys/fs/cgroup", "memory.max", "memory.current", "inactive_file"
		path, unified := strings.CutPrefix(strings.TrimSpace(line), "0::")
		if _, v1, ok := strings.Cut(path, ":memory:"); ok {
			path, base = v1, "sys/fs/cgroup/memory"
			limitFile, usageFile, cacheKey = "memory.limit_in_bytes", "memory.usage_in_bytes", "total_inactive_file"
		} else if !unified {
			continue
		}
		for dir, more := filepath.Clean("/"+path), true; more; dir, more = filepath.Dir(dir), dir != "/" {
			groupDir := filepath.Join(root, base, dir)
			if limit, limited := readNumber(filepath.Join(groupDir, limitFile), ""); limited {
				used, _ := readNumber(filepath.Join(groupDir, usageFile), "")
				cached, _ := readNumber(filepath.Join(groupDir, "memory.stat"), cacheKey)
				free, lowest = min(free, limit-min(limit, used-min(used, cached))), min(lowest, limit)
			}
		}
	}
	return free, lowest
}

// readNumber reads the number that follows key at the start of a line. Use an empty key for a file that holds only a number.
func readNumber(path, key string) (uint64, bool) {
	text, _ := os.ReadFile(path) // a missing file has no number
	for line := range strings.Lines(string(text)) {
		words := strings.Fields(line)
		if key != "" && len(words) > 1 && words[0] == key {
			words = words[1:]
		} else if key != "" || len(words) == 0 {
			continue
		}
		n, err := strconv.ParseUint(words[0], 10, 64)
		return n, err == nil
	}
	return 0, false
}
