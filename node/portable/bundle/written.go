package bundle

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"meshnode/node/host/stat"
)

// FindEntryFile returns the file that stands for an entry point: a script itself, or the front page of a folder.
func FindEntryFile(entry string) string {
	if stat.IsRegular(entry) {
		return entry
	}
	return filepath.Join(entry, "index.html")
}

// CheckWritten fails if a build in dir has left an entry point as it was, and has written a file of its name elsewhere: the output has
// moved. An untouched entry point alone proves nothing, because an incremental build skips what is current.
func CheckWritten(dir string, entries []string, begun time.Time) error {
	isOld := func(name string) bool {
		info, err := os.Lstat(name)
		return err == nil && info.ModTime().Before(begun.Add(-clockTick))
	}
	for _, entry := range entries {
		file := FindEntryFile(filepath.Join(dir, entry))
		if !isOld(file) {
			continue
		}
		moved := ""
		_ = filepath.WalkDir(dir, func(name string, e fs.DirEntry, _ error) error {
			switch {
			case e == nil: // dir itself cannot be read
			case e.IsDir() &&
				name != dir &&
				(e.Name() == "node_modules" || e.Name()[0] == '.'):
				return fs.SkipDir
			case e.Name() == filepath.Base(file) && !isOld(name):
				moved = name
				return fs.SkipAll
			}
			return nil
		})
		if moved != "" {
			return fmt.Errorf("it has written %s, while %s is from an earlier build; name the script to run, or a static site's folder "+
				"with -root; if the build is incremental, remove its output and cache", moved[len(dir)+1:], file[len(dir)+1:])
		}
	}
	return nil
}
