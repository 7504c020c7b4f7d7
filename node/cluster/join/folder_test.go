package join

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"meshnode/mesh/peerport"
	"meshnode/node/portable/config"
)

func openTestFolder(t *testing.T) *Folder {
	t.Helper()
	f, err := OpenFolder(filepath.Join(t.TempDir(), "data"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(f.Close)
	return f
}

func TestFolderIsLocked(t *testing.T) {
	f := openTestFolder(t)
	if _, err := OpenFolder(f.Dir); err == nil || !strings.Contains(err.Error(), "in use by another meshnode") {
		t.Errorf("a second lock: %v", err)
	}
	if fi, err := os.Stat(f.Dir); err != nil || fi.Mode().Perm()&0o066 != 0 {
		t.Errorf("the folder is open to others: %v, %v", fi.Mode(), err)
	}
}

func TestIdentityStays(t *testing.T) {
	f := openTestFolder(t)
	first, err := f.identity("a", false)
	if err != nil {
		t.Fatal(err)
	}
	again, err := f.identity("renamed", false)
	if err != nil || again.ID != first.ID {
		t.Errorf("identity %q became %q, %v", first.ID, again.ID, err)
	}
	if err := os.WriteFile(f.Path("identity.json"), []byte("{"), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := f.identity("a", false); err == nil || !strings.Contains(err.Error(), "restore it") {
		t.Errorf("a damaged identity: %v, want the remedy", err)
	}
}

func TestResetMakesAnotherIdentity(t *testing.T) {
	f := openTestFolder(t)
	first, err := f.identity("a", false)
	if err != nil {
		t.Fatal(err)
	}
	if err := f.Reset("a"); err != nil {
		t.Fatal(err)
	}
	if second, err := f.identity("a", false); err != nil || second.ID == first.ID {
		t.Errorf("after a reset: %q, %v; want another identity than %q", second.ID, err, first.ID)
	}
}

func TestClusterKey(t *testing.T) {
	key, err := peerport.NewKey()
	if err != nil {
		t.Fatal(err)
	}
	other, err := peerport.NewKey()
	if err != nil {
		t.Fatal(err)
	}
	f := openTestFolder(t)
	if _, _, err := f.clusterKey(config.Settings{}, false); !errors.Is(err, ErrNoKey) {
		t.Errorf("no key, no founder: %v", err)
	}
	if k, _, err := f.clusterKey(config.Settings{Insecure: true}, false); k != nil || err != nil {
		t.Errorf("-insecure: a key, %v", err)
	}
	if _, _, err := f.clusterKey(config.Settings{Key: "nonsense"}, true); err == nil || !strings.Contains(err.Error(), "MESHNODE_KEY") {
		t.Errorf("a mistyped key: %v", err)
	}
	if _, _, err := f.clusterKey(config.Settings{KeyFile: f.Path("missing")}, true); err == nil || !strings.Contains(err.Error(), "-key-file") {
		t.Errorf("a missing key file: %v", err)
	}
	k, made, err := f.clusterKey(config.Settings{Key: key.String()}, false)
	if err != nil || made || k.String() != key.String() {
		t.Fatalf("a given key: made %v, %v", made, err)
	}
	if _, err := os.Stat(f.Path(KeyFile)); err == nil {
		t.Error("a key is kept before it has proved right")
	}
	if err := f.keepKey(*k); err != nil {
		t.Fatal(err)
	}
	if fi, err := os.Stat(f.Path(KeyFile)); err != nil || fi.Mode().Perm() != 0o600 {
		t.Errorf("the key is not kept for its owner alone: %v", err)
	}
	if k, made, err := f.clusterKey(config.Settings{}, false); err != nil || made || k.String() != key.String() {
		t.Errorf("the kept key: made %v, %v", made, err)
	}
	if _, _, err := f.clusterKey(config.Settings{Key: other.String()}, true); err == nil || strings.Contains(err.Error(), other.String()) {
		t.Errorf("another key than the kept one: %v, want a refusal without the key", err)
	}
	fresh := openTestFolder(t)
	k, made, err = fresh.clusterKey(config.Settings{}, true)
	if err != nil || !made || k == nil {
		t.Errorf("a founder: made %v, %v", made, err)
	}
}

func TestReminderSaysItOnce(t *testing.T) {
	var r reminder
	if !r.due("a", "refused") || r.due("a", "refused") {
		t.Error("the same complaint is not said exactly once")
	}
	if !r.due("a", "no answer") || !r.due("b", "no answer") {
		t.Error("a new complaint is not said")
	}
}
