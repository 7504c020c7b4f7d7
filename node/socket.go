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

// controlSocket is the socket for the verbs of this server. Its owner may open it to other users (mode, group, access list): that outlives restarts and upgrades, as the
// file of an ended run tells the next one.
type controlSocket struct {
	*net.UnixListener
	path string
	made os.FileInfo
	once sync.Once
}

// closedSocket is the name that the file has while no node runs. At its own one it would look as if one did.
func closedSocket(path string) string { return path + ".closed" }

// ownerOnly is the mode of a socket that was opened to no other user.
const ownerOnly = 0o600

// listenControl opens the socket, for its owner and the users that the owner has admitted before. The lock on the folder says that no other node listens there.
func listenControl(path string) (*controlSocket, error) {
	was, err := openedTo(path)
	if errors.Is(err, fs.ErrNotExist) { // the former run has ended in order
		was, err = openedTo(closedSocket(path))
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("look at the control socket %s: %w", path, err)
	}
	for _, old := range []string{path, closedSocket(path)} {
		_ = os.Remove(old) // what is in the way says so below
	}
	mask := syscall.Umask(0o777 &^ ownerOnly)
	l, err := net.ListenUnix("unix", &net.UnixAddr{Name: path, Net: "unix"})
	syscall.Umask(mask)
	if err != nil {
		return nil, fmt.Errorf("open the control socket %s: %w", path, err)
	}
	l.SetUnlinkOnClose(false)
	s := &controlSocket{UnixListener: l, path: path}
	if err = was.apply(path); err == nil {
		s.made, err = os.Lstat(path)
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
		if now, lerr := os.Lstat(s.path); lerr == nil && os.SameFile(now, s.made) { // else it is a successor's
			err = errors.Join(err, os.Rename(s.path, closedSocket(s.path)))
		}
	})
	return err
}

// opening is to whom a socket was opened.
type opening struct {
	user, group int
	mode        fs.FileMode
	list        []byte // list is its access list, as the kernel has it; nil = none.
}

const accessList = "system.posix_acl_access"

func openedTo(path string) (*opening, error) {
	info, err := os.Lstat(path)
	if err != nil {
		return nil, err
	}
	owner, ok := info.Sys().(*syscall.Stat_t)
	if !ok || info.Mode().Type() != fs.ModeSocket {
		return nil, nil
	}
	o := &opening{user: int(owner.Uid), group: int(owner.Gid), mode: info.Mode().Perm()}
	list := make([]byte, 4<<10)
	if n, err := unix.Lgetxattr(path, accessList, list); err == nil {
		o.list = list[:n]
	}
	return o, nil
}

// apply opens a new socket to the same users. The folder is the node's own, so the path leads to what it has just made.
func (o *opening) apply(path string) error {
	if o == nil {
		return nil
	}
	if o.user != os.Geteuid() || o.group != os.Getegid() {
		if err := os.Lchown(path, o.user, o.group); err != nil {
			return err
		}
	}
	if o.list != nil {
		return unix.Lsetxattr(path, accessList, o.list, 0) // its mask is the mode's
	}
	return os.Chmod(path, o.mode)
}
