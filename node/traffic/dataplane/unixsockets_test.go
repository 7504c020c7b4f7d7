package dataplane

import (
	"errors"
	"net"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"meshnode/node/host/rights"
	"meshnode/node/workers/supervisor"
)

func expectListening(t *testing.T, path string) {
	t.Helper()
	c, err := net.Dial("unix", path)
	if err != nil {
		t.Error(err)
		return
	}
	c.Close()
}

// A Unix socket stays reachable although many apps remove its file before they listen and when they exit.
func TestPathThatAppsRemove(t *testing.T) {
	s := newSharedSockets(forgetful{})
	path := filepath.Join(t.TempDir(), "app.sock")
	k, q := onPath(path)
	q.Mode = 0o666
	sharedWith(t, s, k, "old", q)
	if fi, err := os.Stat(path); err != nil || fi.Mode().Perm()&0o666 != 0o666 {
		t.Errorf("mode %v, %v, want all to read and write", fi.Mode(), err)
	}
	if err := os.Remove(path); err != nil {
		t.Fatal(err)
	}
	sharedWith(t, s, k, "new", q)
	expectListening(t, path)
	s.ended("old")
	expectListening(t, path)

	sharedWith(t, s, k, "next", q)
	gone := []supervisor.Worker{{ID: "new", App: "app"}, {ID: "older", App: "app"}}
	for _, w := range gone {
		s.backUpLinks(w)
	}
	for _, w := range gone {
		if err := os.Remove(path); err != nil { // as the app's signal handler does
			t.Fatal(err)
		}
		deadline := time.Now().Add(15 * time.Second)
		for range time.Tick(time.Millisecond) { // the worker has not exited yet
			if _, err := os.Stat(path); err == nil {
				break
			}
			if time.Now().After(deadline) {
				t.Fatal("the file is not back before the worker has ended")
			}
		}
		s.ended(w.ID)
		s.restoreLinks(w)
		expectListening(t, path)
	}
	last := supervisor.Worker{ID: "next", App: "app"}
	s.backUpLinks(last) // the last worker may remove the file
	s.ended(last.ID)
	s.restoreLinks(last)
	if left, err := os.ReadDir(filepath.Dir(path)); err != nil || len(left) > 0 {
		t.Errorf("left behind: %v, %v", left, err)
	}
}

// A worker chooses its socket path, so its user's permissions apply: that user owns the file, and nothing in root's folders changes.
func TestPathIsTheWordOfTheWorkersUser(t *testing.T) {
	if os.Getuid() != 0 {
		t.Skip("only root can give files away")
	}
	dir, err := os.MkdirTemp("", "paths-") // t.TempDir is closed to other users
	if err != nil {
		t.Fatal(err)
	}
	defer os.RemoveAll(dir)
	const user = 40001
	in := func(name string) string { return filepath.Join(dir, name) }
	if err := errors.Join(os.Chmod(dir, 0o755), os.Mkdir(in("app"), 0o755), os.Chown(in("app"), user, user), os.Mkdir(in("own"), 0o755), os.Symlink(in("own"), in("app/link")), os.Lchown(in("app/link"), user, user)); err != nil {
		t.Fatal(err)
	}
	dead, err := net.ListenUnix("unix", &net.UnixAddr{Name: in("own/dead.sock"), Net: "unix"})
	if err != nil {
		t.Fatal(err)
	}
	dead.SetUnlinkOnClose(false)
	dead.Close()
	s := newSharedSockets(forgetful{})
	w := supervisor.Worker{ID: "a", App: "app", User: &rights.User{UID: user, GID: user}}
	for _, path := range []string{"own/app.sock", "app/link/app.sock", "own/dead.sock", "app/link/dead.sock"} {
		k, q := onPath(in(path))
		if _, err := s.take(k, w, q); !errors.Is(err, syscall.EACCES) && !errors.Is(err, syscall.EADDRINUSE) {
			t.Errorf("%s: %v", path, err)
		}
	}
	if left, err := os.ReadDir(in("own")); err != nil || len(left) != 1 {
		t.Errorf("root's folder has %v, %v", left, err)
	}
	k, q := onPath(in("app/app.sock"))
	q.Mode = 0o666
	f, err := s.take(k, w, q)
	if err != nil {
		t.Fatal(err)
	}
	f.Close()
	fi, err := os.Stat(in("app/app.sock"))
	if err != nil {
		t.Fatal(err)
	}
	if stat := fi.Sys().(*syscall.Stat_t); stat.Uid != user || stat.Gid != user || fi.Mode().Perm()&0o666 != 0o666 {
		t.Errorf("the file belongs to %d:%d, mode %v", stat.Uid, stat.Gid, fi.Mode())
	}
	s.backUpLinks(w)
	if err := errors.Join(os.Remove(in("app/app.sock")), os.Symlink(in("own/dead.sock"), in("app/app.sock"))); err != nil {
		t.Fatal(err)
	}
	s.restoreLinks(w)
	s.close("app")
	if _, err := os.Lstat(in("own/dead.sock")); err != nil {
		t.Error(err)
	}
}
