//go:build linux && !client

package backup

import (
	"errors"
	"io/fs"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"meshnode/node/host/rights"
)

// SeededFunc reports whether a file in a project's shared folder was seeded (copied from a release) and is unchanged since.
type SeededFunc func(rel string, modified time.Time) bool

// stagingPrefix is the name prefix of the folders in which a restore collects files before moving them into place.
const stagingPrefix = ".meshnode-restoring"

// isSystemEntry reports whether name belongs to meshnode or the file system, not the app. ext4 creates lost+found on each volume.
func isSystemEntry(name string) bool {
	return name == "lost+found" || strings.HasPrefix(name, stagingPrefix)
}

func isVCSPlaceholder(name string, st unix.Stat_t) bool {
	return st.Size == 0 && slices.Contains([]string{".gitkeep", ".keep", ".gitignore", ".empty"}, name)
}

// HasData reports whether a shared path (one that outlasts releases) holds a file that did not come from a release. The path may be a
// symlink. Unreadable paths count as data, because their disk may be only temporarily unavailable.
func HasData(dir, name string, isSeeded SeededFunc) bool {
	parent, err := rights.OpenFolder(filepath.Dir(filepath.Join(dir, name)), 0)
	if err != nil {
		return !errors.Is(err, fs.ErrNotExist)
	}
	defer parent.Close()
	base := path.Base(name)
	if parent.LinkTarget(base) != "" {
		if subdir, err := parent.OpenFolder(base); err == nil {
			defer subdir.Close()
			return folderHasData(subdir, name, isSeeded)
		}
		return true
	}
	// A SQLite database may have all its new data in the -wal file.
	return slices.ContainsFunc([]string{"", "-wal"}, func(ext string) bool { return entryHasData(parent, base+ext, name+ext, isSeeded) })
}

func folderHasData(dir *rights.Folder, rel string, isSeeded SeededFunc) bool {
	for name, err := range dir.Entries() {
		if err != nil {
			return true // what cannot be read may be data
		}
		if !isSystemEntry(name) && entryHasData(dir, name, path.Join(rel, name), isSeeded) {
			return true
		}
	}
	return false
}

func entryHasData(parent *rights.Folder, name, rel string, isSeeded SeededFunc) bool {
	st, err := parent.Stat(name)
	switch kind := st.Mode & unix.S_IFMT; {
	case err != nil:
		return !errors.Is(err, fs.ErrNotExist)
	case kind == unix.S_IFREG:
		return !isVCSPlaceholder(name, st) && !isSeeded(rel, time.Unix(st.Mtim.Unix()))
	case kind == unix.S_IFDIR:
		subdir, err := parent.OpenFolder(name)
		if err != nil {
			return true
		}
		defer subdir.Close()
		return folderHasData(subdir, rel, isSeeded)
	default:
		return kind == unix.S_IFLNK
	}
}
