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
	walkSources(dir, func(file string, entry fs.DirEntry) error {
		if !name.MatchString(entry.Name()) || !text.MatchString(readSource(dir, file, entry)) {
			return nil
		}
		found = file
		return fs.SkipAll
	})
	return found
}

// walkSources visits the project's own files and folders, up to a limit.
func walkSources(dir string, visit func(name string, entry fs.DirEntry) error) {
	entries := 0
	_ = fs.WalkDir(os.DirFS(dir), ".", func(name string, entry fs.DirEntry, err error) error {
		entries++
		switch {
		case entries > maxSourceEntries:
			return fs.SkipAll
		case err != nil:
			return fs.SkipDir
		case name == ".":
			return nil
		case entry.IsDir() && (entry.Name()[0] == '.' ||
			slices.Contains([]string{"node_modules", "public", "dist", "build"}, entry.Name())):
			return fs.SkipDir
		}
		return visit(name, entry)
	})
}

func skipFolder(entry fs.DirEntry) error {
	if entry.IsDir() {
		return fs.SkipDir
	}
	return nil
}

// readSource returns "" for a large file.
func readSource(dir, name string, entry fs.DirEntry) string {
	info, err := entry.Info()
	if err != nil || info.Size() > maxSourceBytes {
		return ""
	}
	return ReadText(dir, name)
}
