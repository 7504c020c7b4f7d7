package bundle

import (
	"errors"
	"fmt"
	"io/fs"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/git-pkgs/gitignore"
)

// IgnoreFile lists paths to exclude from a bundle, in .gitignore syntax. Its "!" lines name what is sent although git ignores it.
const IgnoreFile = ".meshnodeignore"

const defaultIgnoreRules = ".git\n.hg\n.svn\n.DS_Store\n**/node_modules/.cache\n**/.next/cache\n" + IgnoreFile + "\n"

// Naming says how the "!" lines name a path.
type Naming int

// Namings, from the weakest.
const (
	Unnamed Naming = iota
	NamedWithFolder
	NamedItself
)

// Entry is a file or folder that no ignore file excludes.
type Entry struct {
	Path   string
	IsDir  bool
	Naming Naming
	// MayHaveNamed is true if a "!" line may name something below it.
	MayHaveNamed bool
}

// Walk visits the entries of a folder, as filepath.WalkDir does. It leaves to Pack the report of what cannot be read.
func Walk(dir string, visit func(Entry) error) error {
	dir, err := filepath.EvalSymlinks(dir)
	if err != nil {
		return err
	}

	r := newIgnoreRules(dir)
	return r.walk(nil, func(rel string, entry fs.DirEntry, err error) error {
		visitErr := visit(Entry{Path: rel, IsDir: entry.IsDir(), Naming: r.findNaming(rel, entry.IsDir()), MayHaveNamed: r.names != nil})
		if visitErr == nil && err != nil {
			return skipEntry(entry)
		}
		return visitErr
	})
}

// ignoreRules are those of the ignore files that a walk has met.
type ignoreRules struct {
	dir      string
	excluded *gitignore.Matcher
	// named has all "!" lines, and namedFiles those that do not end in a wildcard for a whole folder.
	named, namedFiles *gitignore.Matcher
	names             []string // those lines, as paths from dir
}

func newIgnoreRules(dir string) *ignoreRules {
	r := &ignoreRules{dir: dir, excluded: gitignore.New(""), named: gitignore.New(""), namedFiles: gitignore.New("")}
	r.excluded.AddPatterns([]byte(defaultIgnoreRules), "")
	return r
}

// walk visits what the ignore files and the extra rules leave. visit gets the error of a folder that cannot be read.
func (r *ignoreRules) walk(extra []string, visit fs.WalkDirFunc) error {
	err := r.load("", extra)
	if err != nil {
		return err
	}

	return filepath.WalkDir(r.dir, func(name string, entry fs.DirEntry, err error) error {
		if name == r.dir {
			return err
		}
		rel := filepath.ToSlash(strings.TrimPrefix(name, r.dir+string(filepath.Separator)))
		if r.excluded.MatchPath(rel, entry.IsDir()) {
			return skipEntry(entry)
		}
		if err == nil && entry.IsDir() && !strings.Contains("/"+rel+"/", "/node_modules/") {
			err = r.load(rel, nil)
		}
		return visit(rel, entry, err)
	})
}

func skipEntry(entry fs.DirEntry) error {
	if entry.IsDir() {
		return fs.SkipDir
	}
	return nil
}

// load adds the rules of the ignore file in the folder rel. As in git, they apply only below that folder.
func (r *ignoreRules) load(rel string, extra []string) error {
	name := filepath.Join(r.dir, rel, IgnoreFile)
	data, err := readSmall(name)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}

	lines := strings.Split(strings.ReplaceAll(string(data), "\r", ""), "\n")
	r.excluded.AddPatterns([]byte(strings.Join(slices.Concat(lines, extra), "\n")), rel)
	for _, ruleErr := range r.excluded.Errors() {
		return fmt.Errorf("%s: %w", name, ruleErr)
	}

	for _, line := range lines {
		pattern, isName := strings.CutPrefix(strings.TrimSpace(line), "!")
		if !isName {
			continue
		}
		r.names = append(r.names, path.Join(rel, strings.TrimPrefix(pattern, "/")))
		r.named.AddPatterns([]byte(pattern), rel)
		if strings.Trim(path.Base(pattern), "*") != "" {
			r.namedFiles.AddPatterns([]byte(pattern), rel)
		}
	}
	return nil
}

func (r *ignoreRules) findNaming(rel string, isDir bool) Naming {
	parent := path.Dir(rel)
	switch {
	case r.names == nil || !r.named.MatchPath(rel, isDir):
		return Unnamed
	case isDir || !r.namedFiles.MatchPath(rel, false):
		return NamedWithFolder
	case parent != "." && r.namedFiles.MatchPath(parent, true):
		return NamedWithFolder
	}
	return NamedItself
}

// isSpelledOut reports whether a "!" line has exactly this path.
func (r *ignoreRules) isSpelledOut(rel string) bool { return slices.Contains(r.names, rel) }
