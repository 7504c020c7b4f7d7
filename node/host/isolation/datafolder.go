package isolation

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/user"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"meshnode/node/host/rights"
)

// isPassage reports whether projects go through a folder of the data folder.
func isPassage(name string) bool {
	return slices.Contains([]string{"releases", "shared", "builds", "run", homesFolder, tempFolder}, name)
}

// isNodeEntry tells the node's files from those that apps have put into the data folder while it was their home.
func isNodeEntry(e fs.DirEntry) bool {
	if e.IsDir() || e.Type() == fs.ModeSymlink {
		return isPassage(e.Name()) ||
			slices.Contains([]string{"raft", "logs", "chunks", "ledgers", "usage", "left", "assets", "steps"}, e.Name())
	}
	return !strings.HasPrefix(e.Name(), ".")
}

// TakeDataFolder gives root what a node without privileges has left. The files of projects keep their owner until they are needed.
func TakeDataFolder(dir string) error {
	var top unix.Stat_t
	if err := unix.Stat(dir, &top); err != nil || top.Uid == 0 {
		return err
	}
	entries, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	paths := findPaths(dir, "releases/*", "builds/*", "run/*", "ledgers/*/*")
	for _, e := range entries {
		if isNodeEntry(e) {
			paths = append(paths, filepath.Join(dir, e.Name()))
		}
	}
	for _, path := range append(paths, dir) { // the folder last, so that a crash leads here again
		var st unix.Stat_t
		if unix.Stat(path, &st) != nil || st.Uid != top.Uid {
			continue
		}
		group := 0
		if st.Mode&unix.S_IFMT == unix.S_IFSOCK { // operators may reach it through its group
			group = -1
		}
		err := cmp.Or(os.Lchown(path, 0, group), os.Chown(path, 0, group)) // it may be a link to another disk
		if err != nil && path != filepath.Join(dir, "shared") {            // a network disk may refuse root
			return err
		}
	}
	return nil
}

// closeDataFolder takes all rights from other users, also on the files of projects that do not run here any more.
func closeDataFolder(dir string) error {
	var failures []error
	for _, path := range findPaths(dir, "*") {
		if isPassage(filepath.Base(path)) {
			if err := MakePassable(path); filepath.Base(path) != "shared" { // as below
				failures = append(failures, err)
			}
		} else if info, err := os.Lstat(path); err == nil && info.Mode().Type() != fs.ModeSymlink {
			failures = append(failures, CloseToOthers(path))
		}
	}
	for _, path := range findPaths(dir, "releases/*", "builds/*", "shared/*") {
		if err := CloseToOthers(path); !errors.Is(err, fs.ErrPermission) { // a network disk may refuse root
			failures = append(failures, err)
		}
	}
	// Isolation was on before, and apps have written as root since. With another owner, these folders are looked through again.
	for _, path := range findPaths(dir, "releases/*/*", "shared/*") {
		var st unix.Stat_t
		if unix.Stat(path, &st) == nil {
			if owner, err := user.LookupId(fmt.Sprint(st.Uid)); err == nil && IsManaged(owner.Username) {
				failures = append(failures, os.Chown(path, 0, -1))
			}
		}
	}
	return errors.Join(failures...)
}

func findPaths(dir string, patterns ...string) (paths []string) {
	for _, pattern := range patterns {
		names, _ := fs.Glob(os.DirFS(dir), pattern) // only a wrong pattern fails
		for _, name := range names {
			paths = append(paths, filepath.Join(dir, name))
		}
	}
	return paths
}

// The following functions take paths whose parent folders only the node can change.

// CloseToOthers leaves a path to its owner and its group, if it exists.
func CloseToOthers(path string) error {
	info, err := os.Stat(path)
	if err == nil && info.Mode()&0o007 != 0 {
		err = os.Chmod(path, info.Mode()&^0o007)
	}
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// MakePassable makes a folder that every user may go through, whatever the umask.
func MakePassable(dir string) error {
	if info, err := os.Stat(dir); err == nil && info.Mode()&0o001 != 0 {
		return nil
	}
	return cmp.Or(os.MkdirAll(dir, 0o711), os.Chmod(dir, 0o711))
}

// OpenToGroup makes a folder that only its owner and a group may enter.
func OpenToGroup(dir string, group int, mode fs.FileMode) error {
	var st unix.Stat_t
	if unix.Stat(dir, &st) == nil && int(st.Gid) == group && fs.FileMode(st.Mode).Perm() == mode {
		return nil
	}
	return cmp.Or(MakePassable(filepath.Dir(dir)), os.MkdirAll(dir, 0o700), os.Chown(dir, -1, group), os.Chmod(dir, mode))
}

// GiveFolder gives a user a folder, with all in it that belongs to the folder's owner or to root. One that the user has is done.
func GiveFolder(dir string, to User) error {
	folder, err := rights.OpenFolder(dir, 0)
	if err != nil {
		return err
	}
	defer folder.Close()
	st, err := folder.Stat(".")
	if err != nil || int(st.Uid) == to.UID {
		return err
	}
	return folder.ChangeOwner(".", rights.OwnerChange{From: []uint32{0, st.Uid}, UID: to.UID, GID: to.GID})
}
