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

// SeedTest reports whether a file of a project's shared folder is still the one that came with a release.
type SeedTest func(rel string, modified time.Time) bool

// stagingPrefix begins the folders in which a restore collects files before they move in.
const stagingPrefix = ".meshnode-restoring"

// isForeign reports whether a name in a shared folder is not the app's. ext4 makes lost+found at the top of each disk.
func isForeign(name string) bool {
	return name == "lost+found" || strings.HasPrefix(name, stagingPrefix)
}

// isPlaceholder reports whether a file only keeps its folder in a repository.
func isPlaceholder(name string, st unix.Stat_t) bool {
	return st.Size == 0 && slices.Contains([]string{".gitkeep", ".keep", ".gitignore", ".empty"}, name)
}

// HasData reports whether a shared path holds a file that no release has brought. The path may be a link. What cannot be read counts as
// data, because its disk may only be away.
func HasData(dir, name string, isSeeded SeedTest) bool {
	in, err := rights.OpenFolder(filepath.Dir(filepath.Join(dir, name)), 0)
	if err != nil {
		return !errors.Is(err, fs.ErrNotExist)
	}
	defer in.Close()
	base := path.Base(name)
	if in.Leads(base) != "" {
		if below, err := in.Below(base); err == nil {
			defer below.Close()
			return folderHasData(below, name, isSeeded)
		}
		return true
	}
	return slices.ContainsFunc([]string{"", "-wal"}, func(end string) bool { return entryHasData(in, base+end, name+end, isSeeded) })
}

func folderHasData(in *rights.Folder, rel string, isSeeded SeedTest) bool {
	names, err := in.Names()
	return err != nil || slices.ContainsFunc(names, func(name string) bool {
		return !isForeign(name) && entryHasData(in, name, path.Join(rel, name), isSeeded)
	})
}

func entryHasData(in *rights.Folder, name, rel string, isSeeded SeedTest) bool {
	st, err := in.Stat(name)
	switch kind := st.Mode & unix.S_IFMT; {
	case err != nil:
		return !errors.Is(err, fs.ErrNotExist)
	case kind == unix.S_IFREG:
		return !isPlaceholder(name, st) && !isSeeded(rel, time.Unix(st.Mtim.Unix()))
	case kind == unix.S_IFDIR:
		below, err := in.Below(name)
		if err != nil {
			return true
		}
		defer below.Close()
		return folderHasData(below, rel, isSeeded)
	default:
		return kind == unix.S_IFLNK
	}
}
