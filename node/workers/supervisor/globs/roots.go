package globs

import (
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/bmatcuk/doublestar/v4"
)

// Root is one entry of an app's watch list: a file, a folder tree, or the paths below a folder that match a pattern.
type Root struct {
	Path    string // Path is the file or folder.
	pattern string // empty matches everything
}

// ParseRoots parses a watch list. A path that exists is taken literally, even if it contains glob characters.
func ParseRoots(watched []string) []Root {
	out := make([]Root, len(watched))
	for i, path := range watched {
		out[i].Path = path
		if _, err := os.Lstat(path); err == nil || !strings.ContainsAny(path, "*?[{") {
			continue
		}
		if !doublestar.ValidatePattern(path) {
			continue // an unclosed bracket is part of a file name
		}
		out[i].pattern = spellOut(path)
		for strings.ContainsAny(out[i].Path, "*?[{") {
			out[i].Path = filepath.Dir(out[i].Path)
		}
	}
	return out
}

// Contains reports whether path is r.Path or lies below it.
func (r Root) Contains(path string) bool { return path == r.Path || below(r.Path, path) != "" }

// Matches reports whether path is within the root and matches its pattern.
func (r Root) Matches(path string) bool {
	return r.Contains(path) && (r.pattern == "" || doublestar.MatchUnvalidated(r.pattern, path))
}

// UniquePaths returns the paths of roots without duplicates.
func UniquePaths(roots []Root) (out []string) {
	for _, r := range roots {
		if !slices.Contains(out, r.Path) {
			out = append(out, r.Path)
		}
	}
	return out
}
