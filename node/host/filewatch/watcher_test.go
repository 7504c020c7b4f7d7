package filewatch

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/fsnotify/fsnotify"
)

// Build tools replace their output folder by renaming and removing it.
func TestWatchGoesOnAfterAFolderIsRenamedAndRemoved(t *testing.T) {
	w, err := Open()
	if err != nil {
		t.Fatal(err)
	}
	defer w.Close()
	dist := filepath.Join(t.TempDir(), "dist")
	// The file's event is still unread, so the folder is gone before fsnotify sees the rename.
	if err := errors.Join(os.Mkdir(dist, 0o700), w.Add(dist), os.WriteFile(filepath.Join(dist, "app.js"), nil, 0o600),
		os.Rename(dist, dist+".old"), os.RemoveAll(dist+".old"), os.Mkdir(dist, 0o700)); err != nil {
		t.Fatal(err)
	}
	await := func(name string, op fsnotify.Op) {
		for limit := time.After(10 * time.Second); ; {
			select {
			case e := <-w.Events:
				if e.Name == name && e.Has(op) {
					return
				}
			case <-limit:
				t.Fatalf("no %v of %s was reported", op, name)
			}
		}
	}
	await(dist, fsnotify.Rename)
	if err := errors.Join(w.Add(dist), os.WriteFile(filepath.Join(dist, "new.js"), nil, 0o600)); err != nil {
		t.Fatal(err)
	}
	await(filepath.Join(dist, "new.js"), fsnotify.Create)
}
