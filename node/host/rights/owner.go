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

// OwnerChange says whose files go to which user.
type OwnerChange struct {
	From     []uint32
	UID, GID int
	// SparesLink reports whether the link at a path keeps its owner. It may be nil.
	SparesLink func(path string) bool
}

// ChangeOwner changes the owner of a file, or of a folder and all in it. It follows no link, and leaves out the folders of third users.
// A folder comes after its contents, and keeps its owner if one of them has failed.
func (d *Folder) ChangeOwner(name string, c OwnerChange) error {
	fd, err := openat(d.fd, name, unix.O_PATH|unix.O_NOFOLLOW|unix.O_CLOEXEC, 0) // a user may swap the name, but not the open file
	if errors.Is(err, unix.ENOENT) {
		return nil
	} else if err != nil {
		return d.fail("open", name, err)
	}
	entry := &Folder{fd: fd, path: filepath.Join(d.path, name)}
	defer entry.Close()
	var st unix.Stat_t
	if err := unix.Fstat(fd, &st); err != nil {
		return d.fail("stat", name, err)
	}
	switch kind := st.Mode & unix.S_IFMT; {
	case !slices.Contains(c.From, st.Uid) && int(st.Uid) != c.UID,
		kind != unix.S_IFDIR && st.Uid == 0 && st.Nlink > 1, // a user may have linked it here
		kind == unix.S_IFBLK, kind == unix.S_IFCHR,
		kind == unix.S_IFLNK && c.SparesLink != nil && c.SparesLink(entry.path):
		return nil
	case kind == unix.S_IFDIR:
		if err := entry.changeContents(st, c); err != nil {
			return err
		}
	}
	return d.fail("chown", name, unix.Fchownat(fd, "", c.UID, c.GID, unix.AT_EMPTY_PATH))
}

func (d *Folder) changeContents(st unix.Stat_t, c OwnerChange) error {
	// A disk that is read-only or refuses root fails here, and not once for each file.
	if err := unix.Fchownat(d.fd, "", int(st.Uid), -1, unix.AT_EMPTY_PATH); err != nil {
		return d.fail("chown", "", err)
	}
	names, err := d.Names()
	for _, name := range names {
		err = cmp.Or(err, d.ChangeOwner(name, c))
	}
	return err
}

// CloseToOthers leaves the folder to its owner and its group.
func (d *Folder) CloseToOthers() error {
	st, err := d.Stat(".")
	if err != nil || st.Mode&0o007 == 0 {
		return err
	}
	return d.fail("chmod", "", unix.Fchmodat(d.fd, ".", st.Mode&0o7770, 0))
}

// RealPath is where the folder is, without links.
func (d *Folder) RealPath() (string, error) {
	return os.Readlink("/proc/self/fd/" + strconv.Itoa(d.fd))
}
