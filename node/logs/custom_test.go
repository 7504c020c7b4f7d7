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

// stranger is the user of an app. No such user need exist.
const stranger = 40001

// folders makes the folder of an app's user, and one of root's that anybody may look into.
func folders(t *testing.T) (theirs, ours string) {
	t.Helper()
	if os.Geteuid() != 0 {
		t.Skip("only root can give files to other users")
	}
	dir, err := os.MkdirTemp("", "output-") // that of the test is closed to other users
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	theirs, ours = filepath.Join(dir, "app"), filepath.Join(dir, "own")
	if err := errors.Join(os.Chmod(dir, 0o755), os.Mkdir(theirs, 0o755), os.Mkdir(ours, 0o755), os.Chown(theirs, stranger, stranger)); err != nil {
		t.Fatal(err)
	}
	return theirs, ours
}

// An app's user may put links in the places of its log files, of their folder and of rotated files: nothing is written or removed where that user may not.
func TestCustomFilesBehindLinks(t *testing.T) {
	theirs, ours := folders(t)
	key := filepath.Join(ours, "key")
	if err := os.WriteFile(key, []byte("root's"), 0o644); err != nil {
		t.Fatal(err)
	}
	link := func(to, at string, user int) {
		t.Helper()
		at = filepath.Join(theirs, at)
		if err := errors.Join(os.Symlink(to, at), os.Lchown(at, user, user)); err != nil {
			t.Fatal(err)
		}
	}
	link(key, "file-0.log", stranger)
	link(filepath.Join(ours, "new"), "new-0.log", stranger)
	link(ours, "dir", stranger)
	link(ours, "by-root", 0)
	link(filepath.Join(theirs, "elsewhere-0.log"), "moved-0.log", stranger)
	link(key, "turn-0-20200101T000000.000000Z.log", stranger)
	link(key, "turn-0-20200101T000001.000000Z.log.gz.tmp", stranger)
	b, _ := openBook(t)
	for i, out := range []string{"file.log", "new.log", "dir/x.log", "dir/deep/x.log", "plain.log", "sub/plain.log", "moved.log", "by-root/log.log"} {
		printed(t, b, "app"+string(rune('a'+i)), Policy{Custom: Custom{Out: filepath.Join(theirs, out)}}, "line\n")
	}
	for _, path := range []string{"plain-0.log", "sub/plain-0.log", "elsewhere-0.log", "by-root/log-0.log"} {
		if got, err := os.ReadFile(filepath.Join(theirs, path)); string(got) != "line\n" || err != nil {
			t.Errorf("%s: %q, %v", path, got, err)
		}
	}
	printed(t, b, "turns", Policy{FileBytes: minFileBytes, Custom: Custom{Out: filepath.Join(theirs, "turn.log")}}, numbered(0, 9000))
	waittest.Until(t, limit, "old files", func() bool {
		all, _ := filepath.Glob(filepath.Join(theirs, "turn-0-*.gz"))
		return len(all) > 2
	})
	if got, err := os.ReadFile(key); string(got) != "root's" || err != nil {
		t.Errorf("root's file has %q, %v", got, err)
	}
	if got := strings.Join(names(ours), " "); got != "key log-0.log" {
		t.Errorf("root's folder has %s", got)
	}
}

// A named pipe whose reader stands still costs its own lines, and not the end of the node.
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
