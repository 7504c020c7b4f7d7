//go:build linux && !client

package rights

import (
	"cmp"
	"errors"
	"io"
	"io/fs"
	"os"
	"strconv"

	"golang.org/x/sys/unix"
)

// ErrInUse is returned by Copy for a file that is open for writing, because the copy would miss later writes.
var ErrInUse = errors.New("it is open for writing, and cannot move to another disk; stop its app, and try again")

// Resolve follows symlinks and returns the folder and name of the target, which need not exist. The caller must close the folder. Resolve
// stops at a symlink owned by another user; the returned folder then has that user's permissions.
func (d *Folder) Resolve(name string) (*Folder, string, error) {
	dir, err := d.OpenFolder(".")
	for links := 0; err == nil && dir.user == nil && dir.LinkTarget(name) != ""; links++ {
		next, base, linkErr := dir.resolveSymlink(name)
		if dir.Close(); linkErr == nil && links == maxSymlinks {
			next.Close()
			linkErr = unix.ELOOP
		}
		if errors.Is(linkErr, unix.EISDIR) { // the link ends with a slash
			next, linkErr = d.OpenFolder(name)
			base = "."
		}
		dir, name, err = next, base, d.wrapError("open", name, linkErr)
	}
	return dir, name, err
}

// Root opens the folder as an os.Root, whose operations run with the node's permissions.
func (d *Folder) Root() (*os.Root, error) { return os.OpenRoot("/proc/self/fd/" + strconv.Itoa(d.fd)) }

// Copy copies a file, symlink or folder to another disk, with owners, modes and times. It skips a file if the destination has the same size
// and time or is newer, so a second call copies only changes and preserves writes to the destination.
func (d *Folder) Copy(name string, dst *Folder, dstName string) error {
	st, err := d.Stat(name)
	if err != nil {
		return err
	}
	owner, group := -1, -1
	if os.Geteuid() == 0 {
		owner, group = int(st.Uid), int(st.Gid)
	}
	switch st.Mode & unix.S_IFMT {
	case unix.S_IFDIR:
		if err := dst.Mkdir(dstName, fs.FileMode(st.Mode), owner, group); err != nil {
			return err
		}
		return d.copyFolder(name, dst, dstName)
	case unix.S_IFLNK:
		return errors.Join(dst.RemoveAll(dstName), dst.makeOwnedSymlink(d.LinkTarget(name), dstName, owner, group))
	case unix.S_IFREG:
		if existing, err := dst.Stat(dstName); err == nil && ((existing.Size == st.Size && existing.Mtim == st.Mtim) ||
			existing.Mtim.Nano() > st.Mtim.Nano()) {
			return nil
		}
		return d.copyFile(name, dst, dstName, owner, group)
	}
	return nil // sockets, pipes and devices hold no data
}

// makeOwnedSymlink avoids creating a root-owned symlink in a user's folder, because the user could move it away before the chown.
func (d *Folder) makeOwnedSymlink(target, name string, owner, group int) error {
	var creator *User
	if st, err := d.Stat("."); err == nil && owner > 0 && int(st.Uid) == owner {
		creator = &User{UID: st.Uid, GID: st.Gid}
	}
	if err := cmp.Or(d.user, creator).Do(func() error { return unix.Symlinkat(target, d.fd, name) }); err != nil {
		return d.wrapError("symlink", name, err)
	}
	return d.wrapError("chown", name, unix.Fchownat(d.fd, name, owner, group, unix.AT_SYMLINK_NOFOLLOW))
}

func (d *Folder) copyFolder(name string, dst *Folder, dstName string) error {
	from, err := d.OpenFolder(name)
	if err != nil {
		return err
	}
	defer from.Close()
	to, err := dst.OpenFolder(dstName)
	if err != nil {
		return err
	}
	defer to.Close()
	names, err := from.Names()
	for _, child := range names {
		if err == nil {
			if err = from.Copy(child, to, child); errors.Is(err, fs.ErrNotExist) { // the app has removed it
				err = nil
			}
		}
	}
	return err
}

func (d *Folder) copyFile(name string, dst *Folder, dstName string, owner, group int) error {
	from, err := d.Open(name)
	if err != nil {
		return err
	}
	defer from.Close()
	if HasWriter(from) {
		return d.wrapError("copy", name, ErrInUse)
	}
	var st unix.Stat_t
	if err := errors.Join(unix.Fstat(int(from.Fd()), &st), dst.RemoveAll(dstName)); err != nil {
		return err
	}
	to, err := dst.OpenFile(dstName, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	_, err = io.Copy(to, from)
	return errors.Join(err, to.Chown(owner, group), to.Chmod(fs.FileMode(st.Mode).Perm()),
		unix.UtimesNano("/proc/self/fd/"+strconv.Itoa(int(to.Fd())), []unix.Timespec{st.Atim, st.Mtim}), to.Close())
}

// Sync writes all changes of the folder's file system to its disk.
func (d *Folder) Sync() error {
	file, err := os.Open("/proc/self/fd/" + strconv.Itoa(d.fd))
	if err != nil {
		return d.wrapError("sync", "", unwrapPathError(err))
	}
	defer file.Close()
	return d.wrapError("sync", "", unix.Syncfs(int(file.Fd())))
}

// HasWriter reports whether a process has a file open for writing. The kernel then refuses a read lease (fcntl(2)).
func HasWriter(file *os.File) bool {
	_, err := unix.FcntlInt(file.Fd(), unix.F_SETLEASE, unix.F_RDLCK)
	_, _ = unix.FcntlInt(file.Fd(), unix.F_SETLEASE, unix.F_UNLCK) // the lease would block the next writer
	return errors.Is(err, unix.EAGAIN)
}
