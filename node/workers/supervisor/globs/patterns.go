package globs

import (
	"path/filepath"
	"slices"
	"strings"

	"github.com/bmatcuk/doublestar/v4"
)

// Patterns say which paths are of no interest, in the form of ignore lists as people write them: a name ("node_modules"), a name with stars
// ("*.log"), a path below the app's folder or what is watched ("./tmp", "logs/*.txt", "src/**/*.tmp"), or an absolute path.
type Patterns struct {
	dir    string   // the app's folder
	roots  []string // what is watched
	names  []string
	paths  []string
	hidden bool // also names that begin with a dot: the app says nothing of its own
}

// alwaysIgnored are full of files that change for other reasons.
func alwaysIgnored() []string { return []string{"node_modules", ".git"} }

// New reads an ignore list for an app in dir that has roots watched.
func New(dir string, roots, list []string) *Patterns {
	p := &Patterns{dir: dir, roots: roots, hidden: len(list) == 0}
	for _, text := range slices.Concat(alwaysIgnored(), list) {
		text = strings.TrimPrefix(strings.TrimSuffix(text, "/**"), "**/")
		if text = filepath.Clean(text); text == "." || text == "/" {
			continue // all: that would be no watch
		}
		switch {
		case !doublestar.ValidatePattern(text): // a class that is not closed fits nothing
		case strings.Contains(text, "/"):
			p.paths = append(p.paths, spellOut(text))
		default:
			p.names = append(p.names, text)
		}
	}
	return p
}

// spellOut turns "src/**.js" into "src/**/*.js". The library takes two stars for one, unless they are a whole name.
func spellOut(pattern string) string {
	names := strings.Split(pattern, "/")
	for i, name := range names {
		if rest, ok := strings.CutPrefix(name, "**"); ok && rest != "" {
			names[i] = "**/*" + rest
		}
	}
	return strings.Join(names, "/")
}

// Fit reports whether a path, or a folder that it is in, fits a pattern.
func (p *Patterns) Fit(path string) bool {
	candidates := []string{path}
	if rel := below(p.dir, path); rel != "" {
		candidates = append(candidates, rel)
	}
	for _, root := range p.roots {
		rel := below(root, path)
		if rel == "" {
			continue
		}
		candidates = append(candidates, rel)
		for name := range strings.SplitSeq(rel, "/") {
			if p.hidden && strings.HasPrefix(name, ".") || fits(p.names, name) {
				return true
			}
		}
	}
	for _, c := range candidates {
		for ; c != "." && c != "/"; c = filepath.Dir(c) {
			if fits(p.paths, c) {
				return true
			}
		}
	}
	return false
}

// below is a path relative to a folder that it is below, else empty.
func below(folder, path string) string {
	rel, err := filepath.Rel(folder, path)
	if err != nil || rel == "." || rel == ".." || strings.HasPrefix(rel, "../") {
		return ""
	}
	return rel
}

// fits also takes a pattern literally, as frameworks name folders like "[id]".
func fits(list []string, text string) bool {
	if slices.Contains(list, text) {
		return true
	}
	return slices.ContainsFunc(list, func(pattern string) bool { return doublestar.MatchUnvalidated(pattern, text) })
}
