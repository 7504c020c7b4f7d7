package web

import (
	"bytes"
	"cmp"
	"strings"
)

// pathPrefix is a path pattern: "/api" matches that path and all below it, "/api*" also matches "/apidocs", and "=/api" only "/api".
type pathPrefix struct {
	text string // without the * or =; for whole segments, also without a trailing slash
	kind byte   // '*', '=', or 0 for whole segments
}

func parsePathPrefix(pattern string) pathPrefix {
	switch {
	case strings.HasPrefix(pattern, "="):
		return pathPrefix{pattern[1:], '='}
	case strings.HasSuffix(pattern, "*") && pattern != "/*":
		return pathPrefix{pattern[:len(pattern)-1], '*'}
	}
	return pathPrefix{strings.TrimSuffix(strings.TrimSuffix(pattern, "*"), "/"), 0}
}

// matchesPath expects a normalized path.
func (p pathPrefix) matchesPath(path []byte) bool {
	n := len(p.text)
	if len(path) < n || string(path[:n]) != p.text {
		return false
	}
	return len(path) == n ||
		p.kind == '*' ||
		(p.kind == 0 && path[n] == '/')
}

// compare orders the more specific prefix first: longer text, then "=/api" before "/api" before "/api*".
func (p pathPrefix) compare(other pathPrefix) int {
	return cmp.Or(len(other.text)-len(p.text), strings.IndexByte("=\x00*", p.kind)-strings.IndexByte("=\x00*", other.kind))
}

// EnclosingPrefix returns the most specific candidate that matches every path that pattern matches, or "" if there is none.
func EnclosingPrefix(pattern string, candidates []string) (best string) {
	p := parsePathPrefix(pattern)
	for _, candidate := range candidates {
		if other := parsePathPrefix(candidate); other.coversPrefix(p) && (best == "" || other.compare(parsePathPrefix(best)) < 0) {
			best = candidate
		}
	}
	return best
}

// coversPrefix reports whether p matches every path that other matches.
func (p pathPrefix) coversPrefix(other pathPrefix) bool {
	rest, ok := strings.CutPrefix(other.text, p.text)
	return ok &&
		(p.kind == '*' ||
			p == other ||
			(p.kind == 0 &&
				((rest != "" && rest[0] == '/') ||
					(rest == "" && other.kind == '='))))
}

// globs match file and directory names at any depth, as in "*.php .git*". Only a leading or trailing star is a wildcard.
type globs []string

// parseGlobs splits a space-separated list. It returns nil if pattern is a path prefix.
func parseGlobs(pattern string) globs {
	if strings.Contains(pattern, "/") {
		return nil
	}
	return strings.Fields(strings.ToLower(pattern))
}

// matchesPath reports whether any segment of a normalized path matches, ignoring case. Patterns like ".*" do not match .well-known.
func (g globs) matchesPath(path []byte) bool {
	for segment := range bytes.SplitSeq(path, []byte{'/'}) {
		if len(segment) == 0 {
			continue
		}
		for _, pattern := range g {
			if matchGlob(pattern, segment) &&
				(pattern[0] != '.' || pattern == ".well-known" || string(segment) != ".well-known") {
				return true
			}
		}
	}
	return false
}

func matchGlob(lowerGlob string, name []byte) bool {
	leadingStar, trailingStar := strings.HasPrefix(lowerGlob, "*"), len(lowerGlob) > 1 && strings.HasSuffix(lowerGlob, "*")
	if leadingStar {
		lowerGlob = lowerGlob[1:]
	}
	if trailingStar {
		lowerGlob = lowerGlob[:len(lowerGlob)-1]
	}
	last := len(name) - len(lowerGlob)
	if last < 0 ||
		(!leadingStar && !trailingStar && last > 0) {
		return false
	}
	switch {
	case leadingStar && trailingStar:
		for i := 0; i <= last; i++ {
			if equalFold(lowerGlob, name[i:i+len(lowerGlob)]) {
				return true
			}
		}
		return false
	case leadingStar:
		return equalFold(lowerGlob, name[last:])
	}
	return equalFold(lowerGlob, name[:len(lowerGlob)])
}

func equalFold(lower string, b []byte) bool {
	for i := range len(lower) {
		c := b[i]
		if c >= 'A' && c <= 'Z' {
			c += 'a' - 'A'
		}
		if c != lower[i] {
			return false
		}
	}
	return true
}
