package cgroup

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"testing/fstest"
)

func TestReserveForTheNode(t *testing.T) {
	for totalMiB, wantMiB := range map[uint64]uint64{200: 100, 512: 384, 4000: 3600, 65536: 64512} {
		root := t.TempDir()
		limit := filepath.Join(workersGroup, "memory.max")
		err := os.CopyFS(root, fstest.MapFS{"proc/meminfo": {Data: fmt.Appendf(nil, "MemTotal: %d kB\n", totalMiB<<10)}, limit: {}})
		err = cmp.Or(err, (&Groups{Base: root}).ReserveMemory(root))
		if got, _ := readNumber(filepath.Join(root, limit), ""); err != nil || got != wantMiB<<20 {
			t.Errorf("of %d MiB the workers get %d, want %d: %v", totalMiB, got>>20, wantMiB, err)
		}
	}
}

func TestLowestTaskLimitCounts(t *testing.T) {
	root := t.TempDir()
	err := os.CopyFS(root, fstest.MapFS{"proc/sys/kernel/pid_max": {Data: []byte("32768\n")},
		"proc/self/cgroup":         {Data: []byte("0::/a/b\n")},
		"sys/fs/cgroup/a/pids.max": {Data: []byte("900\n")}, "sys/fs/cgroup/a/b/pids.max": {Data: []byte("max\n")}})
	if got := TaskLimit(root); err != nil || got != 900 {
		t.Errorf("got %d, want 900: %v", got, err)
	}
}
