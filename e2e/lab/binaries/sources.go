package binaries

import (
	"io/fs"
	"path/filepath"
	"strings"
)

// dependOnSources makes Go's test cache notice a change to the product. The cache follows the files that a test process looks
// at, and the binary is built by another process.
func dependOnSources(root string) error {
	return filepath.WalkDir(root, func(path string, entry fs.DirEntry, err error) error {
		// Reading a folder records the size and the time of each file in it.
		if err == nil &&
			entry.IsDir() &&
			path != root &&
			!isSourceFolder(strings.TrimPrefix(path, root+"/")) {
			return fs.SkipDir
		}
		return err
	})
}

func isSourceFolder(path string) bool {
	top, _, _ := strings.Cut(path, "/")
	return top != ".git" &&
		top != "bin" &&
		top != "docs" &&
		filepath.Base(path) != "node_modules"
}
