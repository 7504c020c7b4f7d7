//go:build linux && !client

package rights

import (
	"cmp"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strconv"

	"golang.org/x/sys/unix"
)

// OwnerChange describes a chown: files owned by one of the UIDs in From get UID and GID.
type OwnerChange struct {
	From     []uint32
	UID, GID int
	// SkipLink reports whether the symlink at path keeps its owner. It may be nil.
	SkipLink func(path string) bool
}

// ChangeOwner recursively chowns a file or folder. It does not follow symlinks, and skips folders of users not named in c. A folder is
// changed after its contents, and only if they all succeeded.
func (d *Folder) ChangeOwner(name string, c OwnerChange) error {
	fd, err := openatNoEINTR(d.fd, name, unix.O_PATH|unix.O_NOFOLLOW|unix.O_CLOEXEC, 0) // a user may swap the name, but not the open file
	if errors.Is(err, unix.ENOENT) {
		return nil
	} else if err != nil {
		return d.wrapError("open", name, err)
	}
	entry := &Folder{fd: fd, path: filepath.Join(d.path, name)}
	defer entry.Close()
	var st unix.Stat_t
	if err := unix.Fstat(fd, &st); err != nil {
		return d.wrapError("stat", name, err)
	}
	switch kind := st.Mode & unix.S_IFMT; {
	case !slices.Contains(c.From, st.Uid) && int(st.Uid) != c.UID,
		kind != unix.S_IFDIR && st.Uid == 0 && st.Nlink > 1, // a user may have hard-linked root's file here
		kind == unix.S_IFBLK, kind == unix.S_IFCHR,
		kind == unix.S_IFLNK && c.SkipLink != nil && c.SkipLink(entry.path):
		return nil
	case kind == unix.S_IFDIR:
		if err := entry.chownContents(st, c); err != nil {
			return err
		}
	}
	return d.wrapError("chown", name, unix.Fchownat(fd, "", c.UID, c.GID, unix.AT_EMPTY_PATH))
}

func (d *Folder) chownContents(st unix.Stat_t, c OwnerChange) error {
	// This no-op chown fails early on a disk that is read-only or refuses root, instead of once per file.
	if err := unix.Fchownat(d.fd, "", int(st.Uid), -1, unix.AT_EMPTY_PATH); err != nil {
		return d.wrapError("chown", "", err)
	}
	names, err := d.Names()
	for _, name := range names {
		err = cmp.Or(err, d.ChangeOwner(name, c))
	}
	return err
}

// DenyOthers removes all permissions for other users (chmod o-rwx).
func (d *Folder) DenyOthers() error {
	st, err := d.Stat(".")
	if err != nil || st.Mode&0o007 == 0 {
		return err
	}
	return d.wrapError("chmod", "", unix.Fchmodat(d.fd, ".", st.Mode&0o7770, 0))
}

// RealPath returns the folder's current path, with symlinks resolved.
func (d *Folder) RealPath() (string, error) {
	return os.Readlink("/proc/self/fd/" + strconv.Itoa(d.fd))
}
