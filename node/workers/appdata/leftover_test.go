package appdata

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"
)

func TestLimitOfLeftFilesSparesSharedData(t *testing.T) {
	d := openUnwatched(t)
	r := unpackShop(t, d, []string{"uploads"}, "uploads/1.jpg", "picture").start()
	if err := errors.Join(os.Remove(r.path("uploads")), os.Mkdir(r.path("uploads"), 0o700)); err != nil {
		t.Fatal(err)
	}
	d.AfterExit(r.worker)
	var files []string
	for i, size := range []int64{1, maxLeftoverBytes, 1} { // sparse files, oldest first
		file := filepath.Join(d.opts.Folder, leftoverFolder, "shop", string(rune('a'+i)), "log")
		write(t, file, "")
		made := time.Now().AddDate(1, 0, i)
		if err := errors.Join(os.Truncate(file, size), os.Chtimes(filepath.Dir(file), time.Time{}, made)); err != nil {
			t.Fatal(err)
		}
		files = append(files, file)
	}
	if d.Handovers.leftovers.pruneOldest(); !pathExists(files[1]) || len(d.Warnings()) != 2 {
		t.Fatalf("files were removed before a warning: %v", d.Warnings())
	}
	if d.Handovers.leftovers.pruneOldest(); !pathExists(files[0]) || pathExists(files[1]) || !pathExists(files[2]) {
		t.Errorf("only the large file should be gone: %v %v %v", pathExists(files[0]), pathExists(files[1]), pathExists(files[2]))
	}
	expectSetAside(t, d, "1.jpg", "picture")
	restarted := &leftoverStore{layout: d.Layout}
	if restarted.pruneOldest(); len(restarted.listWarnings()) != 1 {
		t.Errorf("after a restart the warnings are %v", restarted.listWarnings())
	}
}
