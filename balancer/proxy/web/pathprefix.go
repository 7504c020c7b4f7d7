package web

import (
	"bytes"
	"cmp"
	"strings"
)

// pathPrefix is how paths begin that something is for: "/api" stands for that path and all below it, "/api*" for all paths that begin with these letters, and "=/api" for that path alone.
type pathPrefix struct {
	text string // without its mark and a last slash
	mark byte   // '*', '=', or 0 for whole segments
}

func parsePathPrefix(word string) pathPrefix {
	switch {
	case strings.HasPrefix(word, "="):
		return pathPrefix{word[1:], '='}
	case strings.HasSuffix(word, "*") && word != "/*":
		return pathPrefix{word[:len(word)-1], '*'}
	}
	return pathPrefix{strings.TrimSuffix(strings.TrimSuffix(word, "*"), "/"), 0}
}

// holds reports whether a path, in its plain form, begins so.
func (b pathPrefix) holds(path []byte) bool {
	n := len(b.text)
	if len(path) < n || string(path[:n]) != b.text {
		return false
	}
	return len(path) == n || b.mark == '*' || b.mark == 0 && path[n] == '/'
}

// compare puts the more exact one first: the longer, and of two with the same letters the path alone before all below it, and that before all others.
func (b pathPrefix) compare(o pathPrefix) int {
	return cmp.Or(len(o.text)-len(b.text), strings.IndexByte("=\x00*", b.mark)-strings.IndexByte("=\x00*", o.mark))
}

// Around is the most exact of some beginnings that has all paths of another one; empty = there is none.
func Around(word string, all []string) (best string) {
	b := parsePathPrefix(word)
	for _, one := range all {
		if o := parsePathPrefix(one); o.has(b) && (best == "" || o.compare(parsePathPrefix(best)) < 0) {
			best = one
		}
	}
	return best
}

// has reports whether all paths that begin as o says begin as b says too.
func (b pathPrefix) has(o pathPrefix) bool {
	rest, ok := strings.CutPrefix(o.text, b.text)
	return ok && (b.mark == '*' || b == o || b.mark == 0 && (rest != "" && rest[0] == '/' || rest == "" && o.mark == '='))
}

// globs are names of files and folders, at any depth: "*.php .git*". A star at the beginning or the end stands for any letters.
type globs []string

// readGlobs reads them; none where a word is the beginning of a path.
func readGlobs(word string) globs {
	if strings.Contains(word, "/") {
		return nil
	}
	return strings.Fields(strings.ToLower(word))
}

// hold reports whether a part of a path, in its plain form, has one of the names. It ignores case. .well-known matches only its full name.
func (g globs) hold(path []byte) bool {
	for part := range bytes.SplitSeq(path, []byte{'/'}) {
		if len(part) == 0 {
			continue
		}
		for _, name := range g {
			if fits(name, part) && (name[0] != '.' || name == ".well-known" || string(part) != ".well-known") {
				return true
			}
		}
	}
	return false
}

// fits reports whether a name is the one that a pattern in small letters stands for.
func fits(pattern string, name []byte) bool {
	begin, end := strings.HasPrefix(pattern, "*"), len(pattern) > 1 && strings.HasSuffix(pattern, "*")
	if begin {
		pattern = pattern[1:]
	}
	if end {
		pattern = pattern[:len(pattern)-1]
	}
	last := len(name) - len(pattern)
	if last < 0 || !begin && !end && last > 0 {
		return false
	}
	switch {
	case begin && end:
		for i := 0; i <= last; i++ {
			if equalFold(pattern, name[i:i+len(pattern)]) {
				return true
			}
		}
		return false
	case begin:
		return equalFold(pattern, name[last:])
	}
	return equalFold(pattern, name[:len(pattern)])
}

func equalFold(small string, b []byte) bool {
	for i := range len(small) {
		c := b[i]
		if c >= 'A' && c <= 'Z' {
			c += 'a' - 'A'
		}
		if c != small[i] {
			return false
		}
	}
	return true
}
