package supervisor

import (
	"os"
	"path/filepath"
	"testing"

	"meshnode/node/workers/supervisor/keeper"
)

// A worker whose user cannot read the preload script must run without it, because Node.js would exit.
func TestPreloadOutOfReach(t *testing.T) {
	open := filepath.Join(t.TempDir(), "open")
	closed := filepath.Join(open, "closed")
	if err := os.MkdirAll(closed, 0o700); err != nil {
		t.Fatal(err)
	}
	for dir := open; dir != "/"; dir = filepath.Dir(dir) { // the test's own folders
		if fi, err := os.Stat(dir); err == nil && fi.Mode().Perm()&0o001 == 0 {
			if err := os.Chmod(dir, 0o755); err != nil {
				t.Fatal(err)
			}
		}
	}
	otherUser := &account{Account: keeper.Account{UID: uint32(os.Getuid()) + 1, GID: 65534}}
	for dir, want := range map[string]bool{open: true, closed: false} {
		if got := otherUser.canReach(filepath.Join(dir, "preload.cjs")); got != want {
			t.Errorf("%s: %v, want %v", dir, got, want)
		}
	}
	if owner := (&account{Account: keeper.Account{UID: uint32(os.Getuid()), GID: 65534}}); !owner.canReach(filepath.Join(closed,
		"preload.cjs")) {
		t.Error("the owner of a folder cannot pass it")
	}
	if !(*account)(nil).canReach(filepath.Join(closed, "preload.cjs")) {
		t.Error("the node's own user cannot read what it wrote")
	}
}
