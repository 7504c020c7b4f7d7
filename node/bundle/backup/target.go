//go:build linux && !client

package backup

import (
	"archive/tar"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"

	"meshnode/node/host/rights"
)

// target is a shared path that is being restored. Its files are collected on the disk that is to have them, which may be a volume.
type target struct {
	Path
	declared bool // the sender has named it as a shared path
	isSeeded SeedTest

	projectDir string
	into       *rights.Folder // the path itself if it is a folder, or else the folder that is to have it
	base       string         // its name there; "." if it is that folder
	staging    string         // a name in into
	root       *os.Root       // of staging; nil if the server has data of its own
	differs    bool           // that data lacks a file of the snapshot
	err        error
}

// open finds the place of the path. number keeps the staging folders of two targets apart.
func (t *target) open(top *rights.Folder, number int) {
	t.projectDir, t.staging = filepath.Join(top.Path(), t.Project), fmt.Sprint(stagingPrefix, "-", number)
	parent, err := top.MakeAll(path.Dir(path.Join(t.Project, t.Name)), 0o755, -1, -1)
	if t.err = err; err != nil {
		return
	}
	defer parent.Close()
	isLink := parent.Leads(path.Base(t.Name)) != ""
	t.base = "."
	if t.into, err = parent.Below(path.Base(t.Name)); err != nil {
		if t.into, t.base, t.err = parent.Resolve(path.Base(t.Name)); t.err != nil {
			t.into = nil
			return
		}
	}
	if _, err := t.into.Stat(t.base); err != nil && isLink { // a new folder there would hide the disk when it returns
		t.err = fmt.Errorf("it is a link to %s, which does not exist; mount that disk, or remove the link", parent.Leads(path.Base(t.Name)))
	} else if !t.hasData() {
		t.err = t.openStaging()
	}
}

func (t *target) hasData() bool { return HasData(t.projectDir, t.Name, t.isSeeded) }

func (t *target) openStaging() error {
	if err := errors.Join(t.into.RemoveAll(t.staging), t.into.Make(t.staging, 0o700, -1, -1)); err != nil {
		return err
	}
	staging, err := t.into.Below(t.staging)
	if err != nil {
		return err
	}
	defer staging.Close()
	t.root, err = staging.Root()
	return err
}

// add takes one entry. After a failure the rest of the path is skipped, and the other paths go on.
func (t *target) add(rel string, h *tar.Header, body io.Reader) {
	name := path.Clean(t.base + strings.TrimPrefix(rel, t.Name))
	switch {
	case t.err != nil:
	case t.base == "." && (!strings.HasPrefix(rel+"/", t.Name+"/") || rel == t.Name && h.Typeflag != tar.TypeDir):
		t.differs = true // the server has a folder where the snapshot has a file
		if t.root != nil {
			t.err = errors.New("it is a folder on this server, and a file in the snapshot; remove the folder")
		}
	case t.root == nil:
		t.differs = t.differs || !t.isPresent(name, h)
	case name != ".":
		t.err = t.write(name, h, body)
	}
}

// isPresent reports whether the server has an entry as it is in the snapshot.
func (t *target) isPresent(name string, h *tar.Header) bool {
	if h.Typeflag == tar.TypeDir {
		return true
	}
	in, err := t.into.Below(path.Dir(name))
	if err != nil {
		return false
	}
	defer in.Close()
	st, err := in.Stat(path.Base(name))
	return err == nil && (h.Typeflag == tar.TypeSymlink || st.Size == h.Size && (h.Size == 0 || st.Mtim.Sec == h.ModTime.Unix()))
}

func (t *target) write(name string, h *tar.Header, body io.Reader) (err error) {
	mode := fs.FileMode(h.Mode).Perm()
	switch h.Typeflag {
	case tar.TypeDir:
		err = errors.Join(t.root.Mkdir(name, 0o700), t.root.Chmod(name, mode|0o700))
	case tar.TypeSymlink:
		err = t.root.Symlink(h.Linkname, name)
	default:
		var file *os.File
		if file, err = t.root.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600); err == nil {
			_, err = io.Copy(file, body)
			err = errors.Join(err, file.Chmod(mode), file.Close(), t.root.Chtimes(name, h.ModTime, h.ModTime))
		}
	}
	if err == nil && h.Uid >= 0 {
		err = t.root.Lchown(name, h.Uid, h.Gid)
	}
	return err
}

// commit moves the collected files in, and sets the state.
func (t *target) commit() {
	switch {
	case t.err != nil:
	case t.root == nil && !t.differs:
		t.State = Present
	case t.root == nil || t.hasData(): // an app may have written meanwhile
		t.State = Kept
	default:
		if t.err = t.into.Sync(); t.err == nil {
			t.err = errors.Join(mergeFolder(t.into, t.staging, t.into, "."), t.into.Sync())
		}
		t.State = Restored
	}
	if t.err != nil {
		t.State, t.Why = Failed, t.err.Error()
	}
}

// mergeFolder moves the entries of one folder into another. Files that are in the way came with a release.
func mergeFolder(fromParent *rights.Folder, fromName string, toParent *rights.Folder, toName string) error {
	from, err := fromParent.Below(fromName)
	if err != nil {
		return err
	}
	defer from.Close()
	to, err := toParent.Below(toName)
	if err != nil {
		return err
	}
	defer to.Close()
	names, err := from.Names()
	for _, name := range names {
		if isFolder(from, name) && isFolder(to, name) {
			err = errors.Join(err, mergeFolder(from, name, to, name))
		} else {
			err = errors.Join(err, from.Move(name, to, name))
		}
	}
	return err
}

func isFolder(in *rights.Folder, name string) bool {
	st, err := in.Stat(name)
	return err == nil && st.Mode&unix.S_IFMT == unix.S_IFDIR
}

func (t *target) close() {
	if t.root != nil {
		t.root.Close()
		_ = t.into.RemoveAll(t.staging) // the next restore removes it, and nothing takes it for data
	}
	if t.into != nil {
		t.into.Close()
	}
}
