package rights

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"golang.org/x/sys/unix"
)

const (
	appUID   = 40001
	otherUID = 40002
)

// makeTestTree creates four folders: app/ belongs to appUID, friend/ to otherUID, own/ is private to root, and open/ is root's but
// world-readable.
func makeTestTree(t *testing.T) string {
	t.Helper()
	if os.Geteuid() != 0 {
		t.Skip("only root can give files to other users")
	}
	dir, err := os.MkdirTemp("", "rights-") // t.TempDir is closed to other users
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	for _, f := range []struct {
		name string
		mode fs.FileMode
		user int
	}{
		{"", 0o755, 0}, {"own", 0o700, 0}, {"own/key", 0o600, 0}, {"own/page", 0o644, 0}, {"open", 0o755, 0}, {"open/page", 0o644, 0}, {"open/key", 0o600, 0},
		{"app", 0o755, appUID}, {"app/page", 0o644, appUID}, {"app/private", 0o600, appUID}, {"app/sub", 0o755, appUID},
		{"app/sub/page", 0o644, appUID}, {"friend", 0o755, otherUID}, {"friend/key", 0o600, otherUID},
	} {
		full := filepath.Join(dir, f.name)
		if strings.Contains(f.name, "page") || strings.Contains(f.name, "key") || strings.Contains(f.name, "private") {
			err = os.WriteFile(full, []byte(f.name), f.mode)
		} else {
			err = os.MkdirAll(full, f.mode)
		}
		if err = errors.Join(err, os.Chmod(full, f.mode), os.Chown(full, f.user, f.user)); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

// symlinkAs creates a symbolic link owned by user.
func symlinkAs(t *testing.T, to, at string, user int) {
	t.Helper()
	if err := errors.Join(os.Symlink(to, at), os.Lchown(at, user, user)); err != nil {
		t.Fatal(err)
	}
}

// A site's files are read with the permissions of the app's user, or else of the owners of the links in the path. Each file is read twice
// to cover the cache.
func TestTreeReadsWhatTheUserMay(t *testing.T) {
	dir := makeTestTree(t)
	in := func(name string) string { return filepath.Join(dir, name) }
	symlinkAs(t, in("own/key"), in("app/key"), appUID)
	symlinkAs(t, in("open/key"), in("app/closed"), appUID)
	symlinkAs(t, in("own"), in("app/own"), appUID)
	symlinkAs(t, in("open"), in("app/open"), appUID)
	symlinkAs(t, "sub", in("app/current"), appUID)
	symlinkAs(t, in("own/key"), in("app/by-root"), 0)
	symlinkAs(t, "/proc/self/environ", in("app/environ"), appUID)
	symlinkAs(t, "loop", in("app/loop"), appUID)
	if err := errors.Join(unix.Mkfifo(in("app/pipe"), 0o666), os.WriteFile(in("app/roots"), []byte("app/roots"), 0o600)); err != nil {
		t.Fatal(err)
	}
	appUser := &User{UID: appUID, GID: appUID}
	for _, c := range []struct {
		name                  string
		withUser, withoutUser string // expected contents; "" = the read fails
	}{
		{"page", "app/page", "app/page"},
		{"private", "app/private", "app/private"},
		{"current/page", "app/sub/page", "app/sub/page"},
		{"open/page", "open/page", "open/page"},
		{"roots", "", "app/roots"},
		{"by-root", "", "own/key"}, // root has made the link
		{"key", "", ""}, {"closed", "", ""}, {"own/page", "", ""}, {"open/key", "", ""}, {"environ", "", ""}, {"loop", "", ""}, {"pipe", "", ""}, {"sub", "", ""}, {"none", "", ""}, {"page/x", "", ""}, {".", "", ""},
	} {
		for what, tree := range map[string]*Tree{"user": NewTree(in("app"), appUser), "no user": NewTree(in("app"), nil)} {
			want := c.withUser
			if what == "no user" {
				want = c.withoutUser
			}
			for range 2 {
				if got := read(tree, c.name); got != want {
					t.Errorf("%s, %s: %q, want %q", c.name, what, got, want)
				}
			}
		}
	}
	symlinkAs(t, in("own"), in("app/root"), appUID) // the tree's root is itself a link
	if got := read(NewTree(in("app/root"), nil), "page"); got != "" {
		t.Errorf("a root behind a link: %q", got)
	}
	if id, err := unix.SetfsuidRetUid(-1); err != nil || id != 0 {
		t.Errorf("this thread has the rights of user %d, %v", id, err)
	}
}

func read(t *Tree, name string) string {
	f, err := t.Open(name)
	if err != nil {
		return ""
	}
	defer f.Close()
	b, err := io.ReadAll(f)
	if err != nil {
		return ""
	}
	return string(b)
}

// A write through a user's link succeeds only where that user may write.
func TestFolderWritesWhereTheOwnerOfALinkMay(t *testing.T) {
	dir := makeTestTree(t)
	in := func(name string) string { return filepath.Join(dir, name) }
	symlinkAs(t, in("own"), in("app/own"), appUID)
	symlinkAs(t, in("open"), in("app/open"), appUID)
	symlinkAs(t, in("friend"), in("app/friend"), appUID)
	symlinkAs(t, in("app/sub"), in("app/logs"), appUID)
	symlinkAs(t, in("own"), in("app/by-root"), 0)
	symlinkAs(t, in("own/cron"), in("app/cron"), appUID)
	symlinkAs(t, in("open/key"), in("app/key"), appUID)
	symlinkAs(t, in("app/sub/other"), in("app/other"), appUID)
	symlinkAs(t, "../own/rel", in("app/rel"), 0)
	for path, want := range map[string]string{
		"app/new/deep/out": "app/new/deep/out", "app/out": "app/out", "own/out": "own/out", "app/logs/out": "app/sub/out", "app/by-root/out2": "own/out2", "app/other": "app/sub/other", "app/rel": "own/rel",
		"app/own/x": "", "app/open/x": "", "app/friend/x": "", "app/own/deep/x": "", "app/cron": "", "app/key": "",
	} {
		for what, open := range map[string]func(string, fs.FileMode) (*Folder, error){"openat2": OpenFolder, "stepwise": openByWalking} {
			err := appendFile(open, in(path), path)
			switch got, _ := os.ReadFile(in(want)); {
			case want == "" && err == nil:
				t.Errorf("%s, %s: it was written", path, what)
			case want != "" && (err != nil || !strings.HasSuffix(string(got), path)):
				t.Errorf("%s, %s: %q, %v", path, what, got, err)
			}
		}
	}
	for _, forbidden := range []string{"own/x", "open/x", "friend/x", "own/deep", "own/cron"} {
		if _, err := os.Lstat(in(forbidden)); err == nil {
			t.Errorf("%s was made", forbidden)
		}
	}
	if b, err := os.ReadFile(in("open/key")); string(b) != "open/key" || err != nil {
		t.Errorf("%q, %v", b, err)
	}
}

func appendFile(open func(string, fs.FileMode) (*Folder, error), path, text string) error {
	d, err := open(filepath.Dir(path), 0o755)
	if err != nil {
		return err
	}
	defer d.Close()
	f, err := d.OpenFile(filepath.Base(path), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o644)
	if err != nil {
		return err
	}
	_, err = f.WriteString(text)
	return errors.Join(err, f.Close())
}

// Container images link log files to standard output. Such /proc links work although their target is not a path.
func TestFolderFollowsTheKernelsOwnLinks(t *testing.T) {
	dir := makeTestTree(t)
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	defer w.Close()
	symlinkAs(t, fmt.Sprintf("/proc/self/fd/%d", w.Fd()), filepath.Join(dir, "open/stdout"), 0)
	if err := appendFile(OpenFolder, filepath.Join(dir, "open/stdout"), "hello"); err != nil {
		t.Fatal(err)
	}
	w.Close()
	if b, err := io.ReadAll(r); string(b) != "hello" || err != nil {
		t.Errorf("%q, %v", b, err)
	}
}

// Root's files are neither read nor written while a folder and a link are swapped concurrently.
func TestSwappedWhileItIsOpened(t *testing.T) {
	dir := makeTestTree(t)
	in := func(name string) string { return filepath.Join(dir, name) }
	if err := os.Mkdir(in("app/d"), 0o755); err != nil {
		t.Fatal(err)
	}
	symlinkAs(t, in("own"), in("app/l"), appUID)
	if err := errors.Join(os.WriteFile(in("app/d/key"), []byte("app"), 0o644), os.WriteFile(in("app/d/page"), []byte("app"), 0o644),
		os.Chown(in("app/d"), appUID, appUID)); err != nil {
		t.Fatal(err)
	}
	end := make(chan struct{})
	var work sync.WaitGroup
	work.Go(func() {
		for {
			select {
			case <-end:
				return
			default:
				if err := unix.Renameat2(unix.AT_FDCWD, in("app/d"), unix.AT_FDCWD, in("app/l"), unix.RENAME_EXCHANGE); err != nil {
					t.Error(err)
					return
				}
			}
		}
	})
	with, without := NewTree(in("app"), &User{UID: appUID, GID: appUID}), NewTree(in("app"), nil)
	reads := 0
	for i := range 3000 {
		name := []string{"d/key", "l/page", "d/page", "l/key"}[i%4]
		for _, tree := range []*Tree{with, without} {
			switch got := read(tree, name); got {
			case "app":
				reads++
			case "":
			default:
				t.Fatalf("%s: %q", name, got)
			}
		}
		_ = appendFile(OpenFolder, in("app/d/log"), "x")
	}
	close(end)
	work.Wait()
	if _, err := os.Lstat(in("own/log")); err == nil || reads == 0 {
		t.Errorf("a file was made in root's folder: %v; %d files were read", err == nil, reads)
	}
}

func TestPeek(t *testing.T) {
	dir := t.TempDir()
	if err := errors.Join(os.WriteFile(filepath.Join(dir, "file"), nil, 0o600), unix.Mkfifo(filepath.Join(dir, "pipe"), 0o600)); err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]Kind{"file": Regular, "pipe": Other, ".": Directory, "none": Absent, "file/x": Absent} {
		if got := NewTree(dir, nil).StatKind(filepath.Join(dir, name)); got != want { // also fills the kernel's cache
			t.Errorf("look %s: %d, want %d", name, got, want)
		}
		if got := Peek(filepath.Join(dir, name)); got != want && got != Unknown {
			t.Errorf("peek %s: %d, want %d", name, got, want)
		}
	}
}

func BenchmarkTree(b *testing.B) {
	if os.Geteuid() != 0 {
		b.Skip("only root has the rights of other users")
	}
	dir, err := os.MkdirTemp("", "rights-")
	if err != nil {
		b.Fatal(err)
	}
	defer os.RemoveAll(dir)
	if err := errors.Join(os.Chmod(dir, 0o755), os.WriteFile(filepath.Join(dir, "f"), []byte("x"), 0o644)); err != nil {
		b.Fatal(err)
	}
	for what, tree := range map[string]*Tree{"node": NewTree(dir, nil), "user": NewTree(dir, &User{UID: appUID, GID: appUID})} {
		b.Run(what, func(b *testing.B) {
			for b.Loop() {
				if read(tree, "f") != "x" {
					b.Fatal("not read")
				}
			}
		})
	}
	b.Run("os", func(b *testing.B) {
		for b.Loop() {
			name := filepath.Join(dir, "f")
			if _, err := os.Stat(name); err != nil {
				b.Fatal(err)
			}
			f, err := os.Open(name)
			if err != nil {
				b.Fatal(err)
			}
			if _, err = io.ReadAll(f); err != nil {
				b.Fatal(err)
			}
			f.Close()
		}
	})
}
