//go:build linux && !client

package cgroup

import (
	"os"
	"path/filepath"
	"testing"
	"testing/fstest"
)

func TestPreviewsShareAQuarterOfTheMemory(t *testing.T) {
	root := t.TempDir()
	err := os.CopyFS(root, fstest.MapFS{"proc/meminfo": {Data: []byte("MemTotal: 4096000 kB\n")}, workersGroup + "/memory.max": {}})
	if err != nil {
		t.Fatal(err)
	}
	groups := &Groups{Base: root}
	for _, number := range []int{7, 8} {
		err = groups.ReserveForPreview(number, root)
		if err != nil {
			t.Fatal(err)
		}
	}
	all := filepath.Dir(groups.Folder(7))
	if filepath.Dir(groups.Folder(8)) != all || filepath.Dir(groups.Folder(9)) == all {
		t.Errorf("the groups are %s, %s and %s", groups.Folder(7), groups.Folder(8), groups.Folder(9))
	}
	limit, _ := readNumber(filepath.Join(all, "memory.max"), "")
	if limit != 1000<<20 {
		t.Errorf("of 4000 MiB, previews get %d", limit>>20)
	}
}
