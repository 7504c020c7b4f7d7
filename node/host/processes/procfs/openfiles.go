package procfs

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
)

// OpenFile is a file that a process holds open for writing.
type OpenFile struct {
	Path        string
	IsLocked    bool
	IsExclusive bool // its lock excludes readers too
}

// ListWritableFiles returns nothing for a process that has exited. It never touches the files themselves.
func ListWritableFiles(pid int) (files []OpenFile) {
	dir := fmt.Sprintf("/proc/%d", pid)
	descriptors, _ := os.ReadDir(dir + "/fd")
	for _, fd := range descriptors {
		path := Link(dir + "/fd/" + fd.Name())
		link, err := fd.Info() // the link's mode is the descriptor's
		if err == nil && filepath.IsAbs(path) && link.Mode()&0o200 != 0 {
			info, _ := os.ReadFile(dir + "/fdinfo/" + fd.Name())
			files = append(files, OpenFile{Path: path, IsLocked: bytes.Contains(info, []byte("\nlock:")),
				IsExclusive: bytes.Contains(info, []byte(" WRITE "))})
		}
	}
	return files
}

// ListOpenPaths returns the files that processes hold open in any mode.
func ListOpenPaths(pids []int) (paths []string) {
	for _, pid := range pids {
		links, _ := filepath.Glob(fmt.Sprintf("/proc/%d/fd/*", pid)) // the pattern is valid
		for _, link := range links {
			if path := Link(link); filepath.IsAbs(path) {
				paths = append(paths, path)
			}
		}
	}
	return paths
}
