package wholefile

import (
	"os"
	"path/filepath"
	"strconv"
	"testing"
	"time"
)

func TestWriteKeepsToItsFolder(t *testing.T) {
	elsewhere := t.TempDir()
	t.Setenv("TMPDIR", elsewhere)
	if err := os.Chmod(elsewhere, 0o500); err != nil {
		t.Fatal(err)
	}
	before, err := os.Stat(elsewhere)
	if err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(t.TempDir(), "cluster.key")
	for _, text := range []string{"one", "two"} {
		if err := Write(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if got, err := os.ReadFile(path); string(got) != text || err != nil {
			t.Errorf("%q is read as %q, %v", text, got, err)
		}
	}
	if after, err := os.Stat(elsewhere); err != nil || !after.ModTime().Equal(before.ModTime()) {
		t.Errorf("the folder for temporary files was written to: %v", err)
	}
}

func TestSweepRemovesWhatACrashHasLeft(t *testing.T) {
	dir := t.TempDir()
	old := time.Now().Add(-time.Hour)
	for i, name := range []string{".cluster.key1234567890123456789", ".cluster.key9876543210", ".profile", "cluster.key", "audit.log"} {
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, []byte(strconv.Itoa(i)), 0o600); err != nil {
			t.Fatal(err)
		}
		if i != 1 { // the second file is still being written
			if err := os.Chtimes(path, old, old); err != nil {
				t.Fatal(err)
			}
		}
	}
	Sweep(dir)
	Sweep(filepath.Join(dir, "nosuch"))
	left, err := os.ReadDir(dir)
	if err != nil || len(left) != 4 || left[0].Name() != ".cluster.key9876543210" {
		t.Errorf("left are %v, %v", left, err)
	}
}
