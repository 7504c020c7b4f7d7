package node

import (
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"sync"
	"syscall"

	"golang.org/x/sys/unix"
)

// controlSocket is the Unix socket for local CLI commands. Its owner may grant other users access (mode, group, ACL). These permissions
// survive restarts and upgrades, because each run copies them from the socket file of the previous run.
type controlSocket struct {
	*net.UnixListener
	path     string
	fileInfo os.FileInfo
	once     sync.Once
}

// closedSocketPath is where the socket file is kept between runs. At the usual path it would suggest a running node.
func closedSocketPath(path string) string { return path + ".closed" }

const ownerOnlyMode = 0o600

// listenControl opens the socket with its previous permissions. The data folder lock guarantees that no other node listens there.
func listenControl(path string) (*controlSocket, error) {
	perms, err := readSocketPerms(path)
	if errors.Is(err, fs.ErrNotExist) { // the previous run shut down cleanly
		perms, err = readSocketPerms(closedSocketPath(path))
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("look at the control socket %s: %w", path, err)
	}
	for _, old := range []string{path, closedSocketPath(path)} {
		_ = os.Remove(old) // ListenUnix reports a file that is still in the way
	}
	mask := syscall.Umask(0o777 &^ ownerOnlyMode)
	l, err := net.ListenUnix("unix", &net.UnixAddr{Name: path, Net: "unix"})
	syscall.Umask(mask)
	if err != nil {
		return nil, fmt.Errorf("open the control socket %s: %w", path, err)
	}
	l.SetUnlinkOnClose(false)
	s := &controlSocket{UnixListener: l, path: path}
	if err = perms.applyTo(path); err == nil {
		s.fileInfo, err = os.Lstat(path)
	}
	if err != nil {
		l.Close()
		return nil, fmt.Errorf("open the control socket %s: %w", path, err)
	}
	return s, nil
}

// Close implements net.Listener.
func (s *controlSocket) Close() error {
	err := s.UnixListener.Close()
	s.once.Do(func() {
		if current, lerr := os.Lstat(s.path); lerr == nil && os.SameFile(current, s.fileInfo) { // otherwise a newer node owns the file
			err = errors.Join(err, os.Rename(s.path, closedSocketPath(s.path)))
		}
	})
	return err
}

type socketPerms struct {
	uid, gid int
	mode     fs.FileMode
	acl      []byte // in the kernel's format; nil if there is none
}

const aclXattr = "system.posix_acl_access"

func readSocketPerms(path string) (*socketPerms, error) {
	info, err := os.Lstat(path)
	if err != nil {
		return nil, err
	}
	owner, ok := info.Sys().(*syscall.Stat_t)
	if !ok || info.Mode().Type() != fs.ModeSocket {
		return nil, nil
	}
	p := &socketPerms{uid: int(owner.Uid), gid: int(owner.Gid), mode: info.Mode().Perm()}
	acl := make([]byte, 4<<10)
	if n, err := unix.Lgetxattr(path, aclXattr, acl); err == nil {
		p.acl = acl[:n]
	}
	return p, nil
}

// applyTo sets the permissions on a new socket. The node owns the folder, so path cannot have been replaced by another file.
func (p *socketPerms) applyTo(path string) error {
	if p == nil {
		return nil
	}
	if p.uid != os.Geteuid() || p.gid != os.Getegid() {
		if err := os.Lchown(path, p.uid, p.gid); err != nil {
			return err
		}
	}
	if p.acl != nil {
		return unix.Lsetxattr(path, aclXattr, p.acl, 0) // the ACL includes the mode
	}
	return os.Chmod(path, p.mode)
}
