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

// target is a shared path (app data that outlasts releases) being restored. Files are staged on the destination disk or volume.
type target struct {
	Path
	declared bool       // the sender listed it as a shared path
	isSeeded SeededFunc // recognizes files copied from a release, which do not count as data

	projectDir  string         // its shared folder, or its user's home
	localName   string         // of the path in projectDir
	destDir     *rights.Folder // the path itself if it is a folder, otherwise its parent
	base        string         // the path's name in destDir; "." if it is destDir
	staging     string         // name of the staging folder in destDir
	stagingRoot *os.Root       // nil if the server already has data
	differs     bool           // the existing data lacks a file from the snapshot
	err         error
}

// openDest opens the destination and, if it has no data, a staging folder. id makes the staging folder's name unique.
func (t *target) openDest(owner Owner, id int) {
	t.staging = fmt.Sprint(stagingPrefix, "-", id)
	root, err := rights.OpenFolder(filepath.Dir(t.projectDir), 0)
	if err != nil {
		t.err = err
		return
	}
	defer root.Close()
	parent, err := root.MkdirAll(path.Dir(path.Join(filepath.Base(t.projectDir), t.localName)), 0o755, owner.UID, owner.GID)
	if t.err = err; err != nil {
		return
	}
	defer parent.Close()
	isLink := parent.LinkTarget(path.Base(t.Name)) != ""
	t.base = "."
	if t.destDir, err = parent.OpenFolder(path.Base(t.Name)); err != nil {
		if t.destDir, t.base, t.err = parent.Resolve(path.Base(t.Name)); t.err != nil {
			t.destDir = nil
			return
		}
	}
	if _, err := t.destDir.Stat(t.base); err != nil && isLink { // dangling link, probably to an unmounted disk
		t.err = fmt.Errorf("it is a link to %s, which does not exist; mount that disk, or remove the link",
			parent.LinkTarget(path.Base(t.Name)))
	} else if t.canAdd() || !t.hasData() {
		t.err = t.openStaging()
	}
}

func (t *target) canAdd() bool { return t.MayAdd && t.base == "." }

func (t *target) hasData() bool { return HasData(t.projectDir, t.localName, t.isSeeded) }

func (t *target) openStaging() error {
	if err := errors.Join(t.destDir.RemoveAll(t.staging), t.destDir.Mkdir(t.staging, 0o700, -1, -1)); err != nil {
		return err
	}
	staging, err := t.destDir.OpenFolder(t.staging)
	if err != nil {
		return err
	}
	defer staging.Close()
	t.stagingRoot, err = staging.Root()
	return err
}

// addEntry handles one archive entry. After an error the rest of this target is skipped; other targets are unaffected.
func (t *target) addEntry(rel string, h *tar.Header, body io.Reader) {
	name := path.Clean(t.base + strings.TrimPrefix(rel, t.Name))
	isBeside := !strings.HasPrefix(rel+"/", t.Name+"/") // as the journal of a database
	isTargetAsFile := rel == t.Name && h.Typeflag != tar.TypeDir
	switch {
	case t.err != nil:
	case t.base == "." && (isBeside || isTargetAsFile):
		t.differs = true // the server has a folder where the snapshot has a file
		if t.stagingRoot != nil {
			t.err = errors.New("it is a folder on this server, and a file in the snapshot; remove the folder")
		}
	case t.stagingRoot == nil:
		t.differs = t.differs || !t.hasMatchingEntry(name, h)
	case t.canAdd() && h.Typeflag != tar.TypeDir && t.hasMatchingEntry(name, h):
	case name != ".":
		t.err = t.stageEntry(name, h, body)
	}
}

func (t *target) hasMatchingEntry(name string, h *tar.Header) bool {
	if h.Typeflag == tar.TypeDir {
		return true
	}
	dir, err := t.destDir.OpenFolder(path.Dir(name))
	if err != nil {
		return false
	}
	defer dir.Close()
	st, err := dir.Stat(path.Base(name))
	if err != nil {
		return false
	}
	if h.Typeflag == tar.TypeSymlink {
		return true
	}
	return st.Size == h.Size && (h.Size == 0 || st.Mtim.Sec == h.ModTime.Unix())
}

func (t *target) stageEntry(name string, h *tar.Header, body io.Reader) (err error) {
	mode := fs.FileMode(h.Mode).Perm()
	switch h.Typeflag {
	case tar.TypeDir:
		err = errors.Join(t.stagingRoot.Mkdir(name, 0o700), t.stagingRoot.Chmod(name, mode|0o700))
	case tar.TypeSymlink:
		err = t.stagingRoot.Symlink(h.Linkname, name)
	default:
		var file *os.File
		if file, err = t.stagingRoot.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600); err == nil {
			_, err = io.Copy(file, body)
			err = errors.Join(err, file.Chmod(mode), file.Close(), t.stagingRoot.Chtimes(name, h.ModTime, h.ModTime))
		}
	}
	if err == nil && h.Uid >= 0 {
		err = t.stagingRoot.Lchown(name, h.Uid, h.Gid)
	}
	return err
}

func (t *target) commitStaged() {
	switch {
	case t.err != nil:
	case t.stagingRoot == nil && !t.differs:
		t.State = Present
	case t.stagingRoot == nil || t.wouldReplaceData(): // an app may have written meanwhile
		t.State = Kept
	default:
		if t.err = t.destDir.Sync(); t.err == nil {
			t.err = errors.Join(mergeFolder(t.destDir, t.staging, t.destDir, "."), t.destDir.Sync())
		}
		t.State = Restored
	}
	if t.err != nil {
		t.State, t.Reason = Failed, t.err.Error()
	}
}

func (t *target) wouldReplaceData() bool {
	if !t.hasData() {
		return false
	}
	return !t.canAdd() || t.hasTakenName()
}

// hasTakenName reports whether a staged entry would replace one in the destination.
func (t *target) hasTakenName() bool {
	dest, err := t.destDir.Root()
	if err != nil {
		return true
	}
	defer dest.Close()
	err = fs.WalkDir(t.stagingRoot.FS(), ".", func(name string, staged fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		present, err := dest.Lstat(name)
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		if err == nil && present.IsDir() && staged.IsDir() {
			return nil
		}
		return fs.ErrExist
	})
	return err != nil
}

// mergeFolder moves the entries of one folder into another. Overwriting is safe: the caller has checked that it hits no app data.
func mergeFolder(fromParent *rights.Folder, fromName string, toParent *rights.Folder, toName string) error {
	from, err := fromParent.OpenFolder(fromName)
	if err != nil {
		return err
	}
	defer from.Close()
	to, err := toParent.OpenFolder(toName)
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

func isFolder(dir *rights.Folder, name string) bool {
	st, err := dir.Stat(name)
	return err == nil && st.Mode&unix.S_IFMT == unix.S_IFDIR
}

func (t *target) close() {
	if t.stagingRoot != nil {
		t.stagingRoot.Close()
		_ = t.destDir.RemoveAll(t.staging) // a leftover never counts as data, and the next restore removes it
	}
	if t.destDir != nil {
		t.destDir.Close()
	}
}
