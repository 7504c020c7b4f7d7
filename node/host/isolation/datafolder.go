package isolation

import (
	"cmp"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"meshnode/node/host/rights"
)

// holdsProjectFiles reports whether project users must be able to traverse this subfolder of the data folder.
func holdsProjectFiles(name string) bool {
	return slices.Contains([]string{"releases", "shared", "builds", "run", homesFolder, tempFolder}, name)
}

// isNodeEntry tells the node's own files and subfolders (listed by name) from files of apps that had the data folder as their home.
func isNodeEntry(e fs.DirEntry) bool {
	if e.IsDir() || e.Type() == fs.ModeSymlink {
		return holdsProjectFiles(e.Name()) ||
			slices.Contains([]string{"raft", "logs", "chunks", "ledgers", "usage", "starts", "left", "assets", "steps"}, e.Name())
	}
	return !strings.HasPrefix(e.Name(), ".")
}

// ChownDataFolder makes root the owner of the files left by an unprivileged node. Project files keep their owner until they are needed.
func ChownDataFolder(dir string) error {
	var dirStat unix.Stat_t
	if err := unix.Stat(dir, &dirStat); err != nil || dirStat.Uid == 0 {
		return err
	}
	entries, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	paths := globPaths(dir, "releases/*", "builds/*", "run/*", "ledgers/*/*")
	for _, e := range entries {
		if isNodeEntry(e) {
			paths = append(paths, filepath.Join(dir, e.Name()))
		}
	}
	for _, path := range append(paths, dir) { // dir comes last, so that the work is repeated after a crash
		var st unix.Stat_t
		if unix.Stat(path, &st) != nil || st.Uid != dirStat.Uid {
			continue
		}
		group := 0
		if st.Mode&unix.S_IFMT == unix.S_IFSOCK { // operators may have access through the socket's group
			group = -1
		}
		err := cmp.Or(os.Lchown(path, 0, group), os.Chown(path, 0, group)) // path may be a symlink to another disk
		if err != nil && path != filepath.Join(dir, "shared") {            // app data may be on a network disk that refuses root
			return err
		}
	}
	return nil
}

// restrictNodeFiles lets other users reach only the folders of projects.
func restrictNodeFiles(dir string) error {
	var errs []error
	for _, path := range globPaths(dir, "*") {
		if holdsProjectFiles(filepath.Base(path)) {
			if err := MakeTraversable(path); filepath.Base(path) != "shared" { // a network disk may refuse root
				errs = append(errs, err)
			}
		} else if info, err := os.Lstat(path); err == nil && info.Mode().Type() != fs.ModeSymlink {
			errs = append(errs, DenyOthers(path))
		}
	}
	return errors.Join(errs...)
}

// restrictDataFolder removes the permissions of other users, including on the files of projects that no longer run here.
func restrictDataFolder(dir string) error {
	errs := []error{restrictNodeFiles(dir)}
	for _, path := range globPaths(dir, "releases/*", "builds/*", "shared/*") {
		if err := DenyOthers(path); !errors.Is(err, fs.ErrPermission) { // a network disk may refuse root
			errs = append(errs, err)
		}
	}
	// If isolation was on earlier, apps may have written files as root since. Resetting the owner forces a new recursive chown.
	for _, path := range globPaths(dir, "releases/*/*", "shared/*") {
		errs = append(errs, ResetOwner(path))
	}
	return errors.Join(errs...)
}

func globPaths(dir string, patterns ...string) (paths []string) {
	for _, pattern := range patterns {
		names, _ := fs.Glob(os.DirFS(dir), pattern) // fails only for a malformed pattern
		for _, name := range names {
			paths = append(paths, filepath.Join(dir, name))
		}
	}
	return paths
}

// The following functions take paths whose parent folders only the node can change.

// DenyOthers removes all permissions for other users (chmod o-rwx). A missing path is not an error.
func DenyOthers(path string) error {
	info, err := os.Stat(path)
	if err == nil && info.Mode()&0o007 != 0 {
		err = os.Chmod(path, info.Mode()&^0o007)
	}
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// MakeTraversable ensures that dir exists and that every user can traverse it, regardless of the umask.
func MakeTraversable(dir string) error {
	if info, err := os.Stat(dir); err == nil && info.Mode()&0o001 != 0 {
		return nil
	}
	return cmp.Or(os.MkdirAll(dir, 0o711), os.Chmod(dir, 0o711))
}

// MakeGroupFolder ensures that dir exists with the given group and mode.
func MakeGroupFolder(dir string, group int, mode fs.FileMode) error {
	var st unix.Stat_t
	if unix.Stat(dir, &st) == nil && int(st.Gid) == group && fs.FileMode(st.Mode).Perm() == mode {
		return nil
	}
	return cmp.Or(MakeTraversable(filepath.Dir(dir)), os.MkdirAll(dir, 0o700), os.Chown(dir, -1, group), os.Chmod(dir, mode))
}

// ChownFolder recursively gives owner the files in dir that belong to root or to dir's owner. It does nothing if owner already owns dir.
func ChownFolder(dir string, owner User) error {
	folder, err := rights.OpenFolder(dir, 0)
	if err != nil {
		return err
	}
	defer folder.Close()
	st, err := folder.Stat(".")
	if err != nil || int(st.Uid) == owner.UID {
		return err
	}
	return folder.ChangeOwner(".", rights.OwnerChange{From: []uint32{0, st.Uid}, UID: owner.UID, GID: owner.GID})
}
