//go:build linux && !client

package backup

import (
	"archive/tar"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/user"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"meshnode/node/host/rights"
	"meshnode/store/spec"
)

// treeWriter archives a folder that an app may be modifying at the same time.
type treeWriter struct {
	*Writer
	Tree
	rootName      string            // the folder's name in the snapshot
	tempDir       string            // for copies of databases
	users, groups map[uint32]string // cached names by ID
}

// Tree is a project's shared folder, which holds the data that outlasts releases.
type Tree struct {
	Dir string
	// Paths are the shared paths in Dir. Symlinks at these paths or at their ancestors are followed.
	Paths []string
	// IsSeeded, if non-nil, is used to skip shared paths that hold only files copied from a release.
	IsSeeded SeededFunc
	// Found are those of Paths that no app declares.
	Found []string
	// Local are those of Found that have only logs or the like.
	Local []string
	// OnlyPaths leaves out everything else in Dir.
	OnlyPaths bool
}

func (t Tree) includes(rel string) bool {
	return !t.OnlyPaths || slices.ContainsFunc(t.Paths, func(p string) bool { return Path{Name: p}.Contains(rel) || spec.Within(p, rel) })
}

// AddTree archives tree under name, if the folder exists. Sockets, FIFOs and devices hold no data and are skipped.
func (w *Writer) AddTree(tree Tree, name string) error {
	dir, err := rights.OpenFolder(tree.Dir, 0)
	if _, statErr := rights.Lstat(tree.Dir); errors.Is(statErr, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		w.AddMissing(fmt.Sprintf("%s: %v", name, err))
		return nil
	}
	defer dir.Close()
	t := treeWriter{Writer: w, Tree: tree, rootName: name, tempDir: filepath.Dir(tree.Dir), users: make(map[uint32]string),
		groups: make(map[uint32]string)}
	return t.addFolder(dir, name)
}

func (t treeWriter) newHeader(name string, kind byte, st unix.Stat_t) *tar.Header {
	if _, known := t.users[st.Uid]; !known {
		t.users[st.Uid] = ""
		if u, err := user.LookupId(strconv.Itoa(int(st.Uid))); err == nil {
			t.users[st.Uid] = u.Username
		}
	}
	if _, known := t.groups[st.Gid]; !known {
		t.groups[st.Gid] = ""
		if g, err := user.LookupGroupId(strconv.Itoa(int(st.Gid))); err == nil {
			t.groups[st.Gid] = g.Name
		}
	}
	h := &tar.Header{Typeflag: kind, Name: name, Mode: int64(st.Mode & 0o777), ModTime: time.Unix(st.Mtim.Unix()),
		Uid: int(st.Uid), Gid: int(st.Gid), Uname: t.users[st.Uid], Gname: t.groups[st.Gid], ChangeTime: time.Unix(st.Ctim.Unix())}
	switch rel := strings.Trim(strings.TrimPrefix(name, t.rootName), "/"); {
	case slices.Contains(t.Local, rel):
		h.PAXRecords = map[string]string{"comment": localComment}
	case slices.Contains(t.Found, rel):
		MarkFoundData(h)
	}
	return h
}

func (t treeWriter) addFolder(dir *rights.Folder, name string) error {
	st, err := dir.Stat(".")
	if err == nil {
		err = t.Add(t.newHeader(name+"/", tar.TypeDir, st), nil)
	}
	if err != nil {
		return err
	}
	names, err := dir.Names()
	slices.Sort(names) // a database comes before its journals
	added := make(map[string]bool)
	for _, entry := range names {
		rel := strings.TrimPrefix(name+"/"+entry, t.rootName+"/")
		onlySeeded := t.IsSeeded != nil && slices.Contains(t.Paths, rel) && !HasData(t.Dir, rel, t.IsSeeded)
		isNoData := isSystemEntry(entry) || onlySeeded
		if added[entry] || isNoData || !t.includes(rel) {
			continue
		}
		var addErr error
		if dir.LinkTarget(entry) != "" && slices.ContainsFunc(t.Paths, func(path string) bool { return spec.Within(path, rel) }) {
			addErr = t.addLinkTarget(dir, entry, name+"/"+entry)
		} else if !mayHaveJournal(names, entry) && t.keepUnchanged(dir, entry, name+"/"+entry) {
			continue
		} else if addErr = t.addEntry(dir, entry, name+"/"+entry, added); errors.Is(addErr, fs.ErrNotExist) {
			addErr = nil // deleted by the app since the listing
		}
		if t.err != nil {
			return t.err
		} else if addErr != nil {
			t.AddMissing(fmt.Sprintf("%s/%s: %v", name, entry, addErr))
		}
	}
	return err
}

// mayHaveJournal reports whether a name may be part of a database that is in use, whose content one file does not tell. names is sorted.
func mayHaveJournal(names []string, name string) bool {
	return slices.ContainsFunc([]string{"-wal", "-journal"}, func(suffix string) bool {
		_, exists := slices.BinarySearch(names, name+suffix)
		return exists
	})
}

// keepUnchanged spares opening a file that the sink has.
func (t treeWriter) keepUnchanged(dir *rights.Folder, entry, name string) bool {
	if t.sink == nil {
		return false
	}
	st, err := dir.Stat(entry)
	if err != nil || st.Mode&unix.S_IFMT != unix.S_IFREG {
		return false
	}
	h := t.newHeader(name, tar.TypeReg, st)
	h.Size = st.Size
	return t.sink.Keep(h)
}

// addLinkTarget archives a symlink's target. It fails if the target is missing, for example on an unmounted disk.
func (t treeWriter) addLinkTarget(dir *rights.Folder, entry, name string) error {
	if subdir, err := dir.OpenFolder(entry); err == nil {
		defer subdir.Close()
		return t.addFolder(subdir, name)
	}
	parent, base, err := dir.Resolve(entry)
	if err != nil {
		return err
	}
	defer parent.Close()
	return t.addRegular(parent, base, name, make(map[string]bool))
}

func (t treeWriter) addEntry(dir *rights.Folder, entry, name string, added map[string]bool) error {
	st, err := dir.Stat(entry)
	if err != nil {
		return err
	}
	switch st.Mode & unix.S_IFMT {
	case unix.S_IFLNK:
		h := t.newHeader(name, tar.TypeSymlink, st)
		h.Linkname = dir.LinkTarget(entry)
		if dest := filepath.Clean(h.Linkname); filepath.IsAbs(dest) && !spec.Within(dest, t.Dir) {
			t.AddWarning("%s is a link to %s, and only the link is saved", name, dest)
		}
		return t.Add(h, nil)
	case unix.S_IFDIR:
		subdir, err := dir.OpenFolder(entry)
		if err != nil {
			return err
		}
		defer subdir.Close()
		return t.addFolder(subdir, name)
	case unix.S_IFREG:
		return t.addRegular(dir, entry, name, added)
	}
	return nil
}

func (t treeWriter) addRegular(dir *rights.Folder, entry, name string, added map[string]bool) error {
	file, err := dir.Open(entry)
	if err != nil {
		return err
	}
	defer file.Close()
	var st unix.Stat_t
	if err := unix.Fstat(int(file.Fd()), &st); err != nil {
		return err
	}
	switch h := t.newHeader(name, tar.TypeReg, st); {
	case !IsSQLite(file):
		return t.addFile(file, h)
	case dir.LinkTarget(entry) != "": // a symlink owned by the app's user, so the journals cannot be located
		t.AddMissing(fmt.Sprintf("a safe copy of %s, which is a link to a database; link its folder instead", name))
		return t.addFile(file, h)
	default:
		return t.addDatabase(dir, file, entry, h, added)
	}
}

// addFile writes exactly the file's initial size, padding with zeros if the app truncates it during the copy. A sink gets it again then.
func (t treeWriter) addFile(file *os.File, h *tar.Header) error {
	const attempts = 3
	for attempt := 1; ; attempt++ {
		before, err := file.Stat()
		if err != nil {
			return err
		}
		h.Size = before.Size()
		if err := t.Add(h, io.MultiReader(io.NewSectionReader(file, 0, h.Size), zeroReader{})); err != nil {
			return err
		}
		if !hasChanged(file, before) {
			return nil
		}
		if t.sink == nil || attempt == attempts {
			t.AddWarning("%s changed while it was saved, and its copy may be incomplete", h.Name)
			return nil
		}
	}
}

func hasChanged(file *os.File, before fs.FileInfo) bool {
	after, err := file.Stat()
	return err != nil || after.Size() != before.Size() || !after.ModTime().Equal(before.ModTime())
}

type zeroReader struct{}

func (zeroReader) Read(b []byte) (int, error) {
	clear(b)
	return len(b), nil
}
