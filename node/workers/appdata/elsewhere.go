package appdata

import (
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"meshnode/node/host/rights"
)

// MaxSearchedEntries is far more than a usual server has. Searching 200,000 takes about a second.
const MaxSearchedEntries = 2_000_000

// Writer is a process whose writes are looked for.
type Writer struct {
	User   uint32
	Groups []uint32
	Since  time.Time
}

// FindWrite returns a file or folder that the writer may have changed, or "". It searches the roots in their order, each from the top down,
// and leaves out the skipped folders. A node's data folder is left out too, because the node may have the same user. Where the
// limit of entries ends the search, that folder counts as changed: a needless pin loses nothing.
func (w Writer) FindWrite(roots, skipped []string, limit int) string {
	left := limit
	for _, root := range roots {
		for queue := []string{root}; len(queue) > 0; queue = queue[1:] {
			entries := readEntries(queue[0], left)
			left -= len(entries)
			if left <= 0 {
				return queue[0]
			}
			if isDataFolder(entries) {
				continue
			}

			for _, entry := range entries {
				path := filepath.Join(queue[0], entry.Name())
				switch {
				case slices.Contains(skipped, path):
				case w.mayHaveChanged(entry):
					return path
				case entry.IsDir():
					queue = append(queue, path)
				}
			}
		}
	}
	return ""
}

// readEntries returns nothing for a folder that is gone or closed.
func readEntries(dir string, limit int) []fs.DirEntry {
	f, err := rights.OpenFile(dir, os.O_RDONLY|syscall.O_DIRECTORY, 0)
	if err != nil {
		return nil
	}
	defer f.Close()

	entries, _ := f.ReadDir(limit)
	return entries
}

func isDataFolder(entries []fs.DirEntry) bool {
	has := func(name string) bool {
		return slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return e.IsDir() && e.Name() == name })
	}
	return has("raft") && has("run")
}

// mayHaveChanged counts a folder only if it is the writer's own: many programs change /tmp.
func (w Writer) mayHaveChanged(entry fs.DirEntry) bool {
	if !entry.IsDir() && !entry.Type().IsRegular() {
		return false
	}
	info, err := entry.Info()
	if err != nil || !info.ModTime().After(w.Since) {
		return false
	}

	st := info.Sys().(*syscall.Stat_t)
	switch {
	case st.Uid == w.User, w.User == 0:
		return true
	case entry.IsDir():
		return false
	case slices.Contains(w.Groups, st.Gid):
		return st.Mode&syscall.S_IWGRP != 0
	}
	return st.Mode&syscall.S_IWOTH != 0
}
