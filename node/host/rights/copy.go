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

// ErrInUse is the error for a file that a process has open for writing. A copy would miss what it writes next.
var ErrInUse = errors.New("it is open for writing, and cannot move to another disk; stop its app, and try again")

// Resolve returns the folder and the name that a name leads to, which need not exist. The caller closes that folder. A link of another
// user stays as it is, and its folder has that user's rights.
func (d *Folder) Resolve(name string) (*Folder, string, error) {
	at, err := d.Below(".")
	for links := 0; err == nil && at.as == nil && at.Leads(name) != ""; links++ {
		next, base, failed := at.link(name)
		if at.Close(); failed == nil && links == maxLinks {
			next.Close()
			failed = unix.ELOOP
		}
		if errors.Is(failed, unix.EISDIR) { // the link ends with a slash
			next, failed = d.Below(name)
			base = "."
		}
		at, name, err = next, base, d.fail("open", name, failed)
	}
	return at, name, err
}

// Root opens the folder for operations that never leave it. They have the node's rights.
func (d *Folder) Root() (*os.Root, error) { return os.OpenRoot("/proc/self/fd/" + strconv.Itoa(d.fd)) }

// Copy copies a file, a link or a folder to another disk, with owners, modes and times. It skips files whose copy has their size and time,
// or is newer. So a second call brings only what has changed, and spares what was written to the copy.
func (d *Folder) Copy(name string, into *Folder, as string) error {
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
		if err := into.Make(as, fs.FileMode(st.Mode), owner, group); err != nil {
			return err
		}
		return d.copyFolder(name, into, as)
	case unix.S_IFLNK:
		return errors.Join(into.RemoveAll(as), into.makeOwnedLink(d.Leads(name), as, owner, group))
	case unix.S_IFREG:
		if there, err := into.Stat(as); err == nil && (there.Size == st.Size && there.Mtim == st.Mtim ||
			there.Mtim.Nano() > st.Mtim.Nano()) {
			return nil
		}
		return d.copyFile(name, into, as, owner, group)
	}
	return nil // sockets, pipes and devices hold no data
}

// makeOwnedLink never has a link of root in a user's folder: the user could move it away before its owner changes.
func (d *Folder) makeOwnedLink(to, name string, owner, group int) error {
	var as *User
	if st, err := d.Stat("."); err == nil && owner > 0 && int(st.Uid) == owner {
		as = &User{UID: st.Uid, GID: st.Gid}
	}
	if err := cmp.Or(d.as, as).Do(func() error { return unix.Symlinkat(to, d.fd, name) }); err != nil {
		return d.fail("symlink", name, err)
	}
	return d.fail("chown", name, unix.Fchownat(d.fd, name, owner, group, unix.AT_SYMLINK_NOFOLLOW))
}

func (d *Folder) copyFolder(name string, into *Folder, as string) error {
	from, err := d.Below(name)
	if err != nil {
		return err
	}
	defer from.Close()
	to, err := into.Below(as)
	if err != nil {
		return err
	}
	defer to.Close()
	names, err := from.Names()
	for _, inner := range names {
		if err == nil {
			if err = from.Copy(inner, to, inner); errors.Is(err, fs.ErrNotExist) { // the app has removed it
				err = nil
			}
		}
	}
	return err
}

func (d *Folder) copyFile(name string, into *Folder, as string, owner, group int) error {
	from, err := d.Open(name)
	if err != nil {
		return err
	}
	defer from.Close()
	// The kernel refuses a read lease while a process has the file open for writing (fcntl(2)).
	if _, err := unix.FcntlInt(from.Fd(), unix.F_SETLEASE, unix.F_RDLCK); errors.Is(err, unix.EAGAIN) {
		return d.fail("copy", name, ErrInUse)
	}
	_, _ = unix.FcntlInt(from.Fd(), unix.F_SETLEASE, unix.F_UNLCK) // it would block the next writer
	var st unix.Stat_t
	if err := errors.Join(unix.Fstat(int(from.Fd()), &st), into.RemoveAll(as)); err != nil {
		return err
	}
	to, err := into.OpenFile(as, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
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
		return d.fail("sync", "", bare(err))
	}
	defer file.Close()
	return d.fail("sync", "", unix.Syncfs(int(file.Fd())))
}
