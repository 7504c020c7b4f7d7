//go:build linux && !client

package rights

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"
)

func TestSecondCopySparesWhatWasWrittenToTheCopy(t *testing.T) {
	dir := t.TempDir()
	write := func(name, text string, age time.Duration) {
		t.Helper()
		path, at := filepath.Join(dir, name), time.Now().Add(-age)
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(text), 0o644),
			os.Chtimes(path, at, at)); err != nil {
			t.Fatal(err)
		}
	}
	write("from/written", "old", time.Hour)
	write("to/written", "new", 0)
	write("from/late", "new", 0)
	write("to/late", "old", time.Hour)
	folder, err := OpenFolder(dir, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer folder.Close()
	if err := folder.Copy("from", folder, "to"); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"written", "late"} {
		if text, err := os.ReadFile(filepath.Join(dir, "to", name)); string(text) != "new" {
			t.Errorf("%s has %q, %v", name, text, err)
		}
	}
}
