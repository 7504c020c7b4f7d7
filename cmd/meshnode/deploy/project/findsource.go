package project

import (
	"io/fs"
	"os"
	"regexp"
	"slices"
)

const (
	maxSourceEntries = 5000
	maxSourceBytes   = 128 << 10
)

// SourceNameRE matches the names of JavaScript and TypeScript files.
var SourceNameRE = regexp.MustCompile(`\.[cm]?[jt]sx?$`)

// FindSource returns the first of the project's own files with such a name and text, or "".
func FindSource(dir string, name, text *regexp.Regexp) (found string) {
	entries := 0
	_ = fs.WalkDir(os.DirFS(dir), ".", func(file string, entry fs.DirEntry, err error) error {
		entries++
		switch {
		case found != "" || entries > maxSourceEntries:
			return fs.SkipAll
		case err != nil:
			return fs.SkipDir
		case entry.IsDir() && file != "." &&
			(entry.Name()[0] == '.' || slices.Contains([]string{"node_modules", "public", "dist", "build"}, entry.Name())):
			return fs.SkipDir
		case name.MatchString(entry.Name()):
			info, err := entry.Info()
			if err == nil && info.Size() <= maxSourceBytes && text.MatchString(ReadText(dir, file)) {
				found = file
			}
		}
		return nil
	})
	return found
}
