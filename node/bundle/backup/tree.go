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

// treeWriter adds a folder that an app may change meanwhile.
type treeWriter struct {
	*Writer
	Tree
	top           string // the name of the folder in the snapshot
	scratch       string // a folder for copies of databases
	users, groups map[uint32]string
}

// Tree is a project's shared folder.
type Tree struct {
	Dir string
	// Paths are its shared paths. A link there, or on the way there, stands for what it leads to.
	Paths []string
	// IsSeeded leaves out the shared paths that hold only files of a release. It may be nil.
	IsSeeded SeedTest
}

// AddTree adds a folder under a name, unless it does not exist. Sockets, pipes and devices hold no data, and are left out.
func (w *Writer) AddTree(tree Tree, name string) error {
	in, err := rights.OpenFolder(tree.Dir, 0)
	if _, absent := rights.Lstat(tree.Dir); errors.Is(absent, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		w.AddMissing(fmt.Sprintf("%s: %v", name, err))
		return nil
	}
	defer in.Close()
	t := treeWriter{Writer: w, Tree: tree, top: name, scratch: filepath.Dir(tree.Dir), users: make(map[uint32]string),
		groups: make(map[uint32]string)}
	return t.addFolder(in, name)
}

func (t treeWriter) header(name string, kind byte, st unix.Stat_t) *tar.Header {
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
	return &tar.Header{Typeflag: kind, Name: name, Mode: int64(st.Mode & 0o777), ModTime: time.Unix(st.Mtim.Unix()),
		Uid: int(st.Uid), Gid: int(st.Gid), Uname: t.users[st.Uid], Gname: t.groups[st.Gid]}
}

func (t treeWriter) addFolder(in *rights.Folder, name string) error {
	st, err := in.Stat(".")
	if err == nil {
		err = t.Add(t.header(name+"/", tar.TypeDir, st), nil)
	}
	if err != nil {
		return err
	}
	names, err := in.Names()
	slices.Sort(names) // a database comes before its journals
	added := make(map[string]bool)
	for _, entry := range names {
		rel := strings.TrimPrefix(name+"/"+entry, t.top+"/")
		isSeed := t.IsSeeded != nil && slices.Contains(t.Paths, rel) && !HasData(t.Dir, rel, t.IsSeeded)
		if added[entry] || isForeign(entry) || isSeed {
			continue
		}
		var failed error
		if in.Leads(entry) != "" && slices.ContainsFunc(t.Paths, func(path string) bool { return spec.Within(path, rel) }) {
			failed = t.addLinked(in, entry, name+"/"+entry)
		} else if failed = t.addEntry(in, entry, name+"/"+entry, added); errors.Is(failed, fs.ErrNotExist) {
			failed = nil // the app has removed it
		}
		if t.err != nil {
			return t.err
		} else if failed != nil {
			t.AddMissing(fmt.Sprintf("%s/%s: %v", name, entry, failed))
		}
	}
	return err
}

// addLinked adds what a link leads to. It fails if that is missing, as on a disk that is not mounted.
func (t treeWriter) addLinked(in *rights.Folder, entry, name string) error {
	if below, err := in.Below(entry); err == nil {
		defer below.Close()
		return t.addFolder(below, name)
	}
	at, base, err := in.Resolve(entry)
	if err != nil {
		return err
	}
	defer at.Close()
	return t.addRegular(at, base, name, make(map[string]bool))
}

func (t treeWriter) addEntry(in *rights.Folder, entry, name string, added map[string]bool) error {
	st, err := in.Stat(entry)
	if err != nil {
		return err
	}
	switch st.Mode & unix.S_IFMT {
	case unix.S_IFLNK:
		h := t.header(name, tar.TypeSymlink, st)
		h.Linkname = in.Leads(entry)
		if to := filepath.Clean(h.Linkname); filepath.IsAbs(to) && !spec.Within(to, t.Dir) {
			t.Note("%s is a link to %s, and only the link is saved", name, to)
		}
		return t.Add(h, nil)
	case unix.S_IFDIR:
		below, err := in.Below(entry)
		if err != nil {
			return err
		}
		defer below.Close()
		return t.addFolder(below, name)
	case unix.S_IFREG:
		return t.addRegular(in, entry, name, added)
	}
	return nil
}

func (t treeWriter) addRegular(in *rights.Folder, entry, name string, added map[string]bool) error {
	file, err := in.Open(entry)
	if err != nil {
		return err
	}
	defer file.Close()
	var st unix.Stat_t
	if err := unix.Fstat(int(file.Fd()), &st); err != nil {
		return err
	}
	switch h := t.header(name, tar.TypeReg, st); {
	case !IsSQLite(file):
		return t.addFile(file, h)
	case in.Leads(entry) != "": // a link of the app's user, so its journals cannot be found
		t.AddMissing(fmt.Sprintf("a safe copy of %s, which is a link to a database; link its folder instead", name))
		return t.addFile(file, h)
	default:
		return t.addDatabase(in, file, entry, h, added)
	}
}

// addFile writes as many bytes as the file has at the beginning, whatever the app does meanwhile.
func (t treeWriter) addFile(file *os.File, h *tar.Header) error {
	before, err := file.Stat()
	if err != nil {
		return err
	}
	h.Size = before.Size()
	if err := t.Add(h, io.MultiReader(io.NewSectionReader(file, 0, h.Size), zeros{})); err != nil {
		return err
	}
	if hasChanged(file, before) {
		t.Note("%s changed while it was saved, and its copy may be incomplete", h.Name)
	}
	return nil
}

func hasChanged(file *os.File, before fs.FileInfo) bool {
	after, err := file.Stat()
	return err != nil || after.Size() != before.Size() || !after.ModTime().Equal(before.ModTime())
}

type zeros struct{}

func (zeros) Read(b []byte) (int, error) {
	clear(b)
	return len(b), nil
}
