package appdata

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"
)

func TestEmptyMountPointIsNoticed(t *testing.T) {
	d, paths := openStore(t), []string{"data", "uploads"}
	uploads := filepath.Join(d.opts.Folder, sharedFolder, "shop", "uploads")
	// /proc stands for another disk: it is always another file system, and a mount would need root.
	if err := errors.Join(os.MkdirAll(filepath.Dir(uploads), 0o700), os.Symlink("/proc", uploads)); err != nil {
		t.Fatal(err)
	}
	if got := d.findUnmounted("shop", paths); len(got) > 0 {
		t.Errorf("with the disk: got %v", got)
	}
	if err := errors.Join(os.Remove(uploads), os.Mkdir(uploads, 0o700)); err != nil {
		t.Fatal(err)
	}
	if got := d.findUnmounted("shop", paths); !slices.Equal(got, []string{"uploads"}) {
		t.Errorf("without the disk: got %v", got)
	}
	if err := os.Remove(d.disksFile("shop")); err != nil {
		t.Fatal(err)
	}
	if got := d.findUnmounted("shop", paths); len(got) > 0 {
		t.Errorf("after the record was removed: got %v", got)
	}
}
