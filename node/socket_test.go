package node

import (
	"net"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"
)

// The control socket keeps its group and permissions after a clean stop, after a crash, and when a successor listens before the previous
// node has closed.
func TestSocketStaysOpenToItsUsers(t *testing.T) {
	path := filepath.Join(t.TempDir(), "meshnode.sock")
	open := func() *controlSocket {
		t.Helper()
		s, err := listenControl(path)
		if err != nil {
			t.Fatal(err)
		}
		return s
	}
	check := func(what string, mode os.FileMode, group int) {
		t.Helper()
		info, err := os.Lstat(path)
		if err != nil {
			t.Fatalf("%s: %v", what, err)
		}
		if owner := info.Sys().(*syscall.Stat_t); info.Mode().Perm() != mode || int(owner.Gid) != group || int(owner.Uid) != os.Getuid() {
			t.Errorf("%s: mode %v, %d:%d", what, info.Mode(), owner.Uid, owner.Gid)
		}
	}
	first := open()
	check("new", 0o600, os.Getgid())
	group := os.Getgid()
	if os.Getuid() == 0 {
		group = 40002
	}
	if err := os.Chown(path, -1, group); err != nil {
		t.Fatal(err)
	}
	if err := os.Chmod(path, 0o660); err != nil {
		t.Fatal(err)
	}
	if err := first.Close(); err != nil {
		t.Error(err)
	}
	if _, err := os.Lstat(path); err == nil {
		t.Error("a file says that a node runs")
	}
	second := open()
	check("after an end", 0o660, group)
	second.fileInfo = nil // simulates a kill: the socket file stays in place
	second.UnixListener.Close()
	third := open()
	check("after a crash", 0o660, group)
	successor := open()
	if err := third.Close(); err != nil {
		t.Error(err)
	}
	check("of a successor", 0o660, group)
	if c, err := net.Dial("unix", path); err != nil {
		t.Error(err)
	} else {
		c.Close()
	}
	// user 40003: rw
	acl := []byte{2, 0, 0, 0, 1, 0, 6, 0, 255, 255, 255, 255, 2, 0, 6, 0, 67, 156, 0, 0, 4, 0, 0, 0, 255, 255, 255, 255, 16, 0, 6, 0, 255,
		255, 255, 255, 32, 0, 0, 0, 255, 255, 255, 255}
	err := unix.Lsetxattr(path, aclXattr, acl, 0)
	successor.Close()
	if err != nil {
		t.Skipf("this disk has no access lists: %v", err)
	}
	open().Close()
	if o, err := readSocketPerms(closedSocketPath(path)); err != nil || string(o.acl) != string(acl) {
		t.Errorf("%v, %v", o, err)
	}
}
