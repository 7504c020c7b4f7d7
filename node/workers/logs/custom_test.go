package logs

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"meshnode/node/host/waittest"
)

// appUID is the user ID of an app. No such user needs to exist.
const appUID = 40001

// makeOwnedDirs creates one folder owned by the app's user, and a world-readable one owned by root.
func makeOwnedDirs(t *testing.T) (appDir, rootDir string) {
	t.Helper()
	if os.Geteuid() != 0 {
		t.Skip("only root can give files to other users")
	}
	dir, err := os.MkdirTemp("", "output-") // other users cannot enter t.TempDir
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	appDir, rootDir = filepath.Join(dir, "app"), filepath.Join(dir, "own")
	if err := errors.Join(os.Chmod(dir, 0o755), os.Mkdir(appDir, 0o755), os.Mkdir(rootDir, 0o755),
		os.Chown(appDir, appUID, appUID)); err != nil {
		t.Fatal(err)
	}
	return appDir, rootDir
}

// An app's user may replace log files, their folder or rotated files with symlinks. The node must not follow them to write or remove files
// that this user could not.
func TestCustomFilesBehindLinks(t *testing.T) {
	appDir, rootDir := makeOwnedDirs(t)
	key := filepath.Join(rootDir, "key")
	if err := os.WriteFile(key, []byte("root's"), 0o644); err != nil {
		t.Fatal(err)
	}
	link := func(target, name string, user int) {
		t.Helper()
		name = filepath.Join(appDir, name)
		if err := errors.Join(os.Symlink(target, name), os.Lchown(name, user, user)); err != nil {
			t.Fatal(err)
		}
	}
	link(key, "file-0.log", appUID)
	link(filepath.Join(rootDir, "new"), "new-0.log", appUID)
	link(rootDir, "dir", appUID)
	link(rootDir, "by-root", 0)
	link(filepath.Join(appDir, "elsewhere-0.log"), "moved-0.log", appUID)
	link(key, "turn-0-20200101T000000.000000Z.log", appUID)
	link(key, "turn-0-20200101T000001.000000Z.log.gz.tmp", appUID)
	b, _ := openBook(t)
	for i, out := range []string{"file.log", "new.log", "dir/x.log", "dir/deep/x.log", "plain.log", "sub/plain.log", "moved.log", "by-root/log.log"} {
		printed(t, b, "app"+string(rune('a'+i)), Policy{Custom: Custom{Out: filepath.Join(appDir, out)}}, "line\n")
	}
	for _, path := range []string{"plain-0.log", "sub/plain-0.log", "elsewhere-0.log", "by-root/log-0.log"} {
		if got, err := os.ReadFile(filepath.Join(appDir, path)); string(got) != "line\n" || err != nil {
			t.Errorf("%s: %q, %v", path, got, err)
		}
	}
	printed(t, b, "turns", Policy{FileBytes: minFileBytes, Custom: Custom{Out: filepath.Join(appDir, "turn.log")}}, numbered(0, 9000))
	waittest.Until(t, limit, "old files", func() bool {
		all, _ := filepath.Glob(filepath.Join(appDir, "turn-0-*.gz"))
		return len(all) > 2
	})
	if got, err := os.ReadFile(key); string(got) != "root's" || err != nil {
		t.Errorf("root's file has %q, %v", got, err)
	}
	if got := strings.Join(names(rootDir), " "); got != "key log-0.log" {
		t.Errorf("root's folder has %s", got)
	}
}

// A named pipe with a stalled reader loses its own lines, but does not block the node's shutdown.
func TestPipeThatIsNotEmptied(t *testing.T) {
	b, dir := openBook(t)
	pipe := filepath.Join(t.TempDir(), "pipe-0.log")
	if err := unix.Mkfifo(pipe, 0o600); err != nil {
		t.Fatal(err)
	}
	r, err := os.OpenFile(pipe, os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	begun := time.Now()
	printed(t, b, "app", Policy{Custom: Custom{Out: strings.Replace(pipe, "-0", "", 1)}}, numbered(0, 5000))
	b.Close()
	if took := time.Since(begun); took > 10*time.Second {
		t.Errorf("the end took %s", took)
	}
	if _, bytes := onDisk(t, filepath.Join(dir, "app")); bytes < 500_000 {
		t.Errorf("%d bytes are stored", bytes)
	}
}
