package stats

import (
	"bytes"
	"net/url"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

// idPattern replaces a path segment that varies between requests.
const idPattern = ":id"

// segmentPattern returns the pattern for a path segment that looks like an ID or a file name, or "" for a literal word. A segment with at
// least slugHyphens hyphens counts as an ID.
func segmentPattern(segment []byte, slugHyphens int) string {
	const maxWordLen, maxNumberedLen = 48, 12
	var digits, capitals, hyphens, others, dot int
	for i, c := range segment {
		switch {
		case ('a' <= c && c <= 'z') || c == '_':
		case '0' <= c && c <= '9':
			digits++
		case 'A' <= c && c <= 'Z':
			capitals++
		case c == '-':
			hyphens++
		case c == '.':
			dot = i + 1
		default:
			others++
		}
	}
	if dot > 0 {
		if pattern := findFilePattern(segment[dot:]); pattern != "" {
			return pattern
		}
	}
	// One digit is allowed in words such as v2, oauth2 and shop.v1.Orders.
	isNumbered := digits > 1 ||
		(digits == 1 &&
			dot == 0 &&
			(capitals > 0 || len(segment) == 1 || len(segment) > maxNumberedLen))
	isRandom := (capitals > 2 && 4*capitals > len(segment)) || isLowerCaseToken(segment)
	if isNumbered ||
		isRandom ||
		others > 0 ||
		hyphens >= slugHyphens ||
		len(segment) > maxWordLen {
		return idPattern
	}
	return ""
}

func findFilePattern(extension []byte) string {
	for _, pattern := range [...]string{"*.js", "*.css", "*.png", "*.jpg", "*.svg", "*.webp", "*.woff2", "*.ico", "*.mjs", "*.map",
		"*.jpeg", "*.gif", "*.avif", "*.woff", "*.ttf", "*.mp4", "*.pdf", "*.zip"} {
		if pattern[2:] == string(extension) {
			return pattern
		}
	}
	return ""
}

// isNamespace reports whether a segment's children are usually literal words, however many there are.
func isNamespace(segment string) bool {
	return slices.Contains([]string{"api", "admin", "auth", "rest", "rpc", "trpc"}, segment) || strings.HasSuffix(segment, "Service") ||
		(len(segment) == 2 && segment[0] == 'v')
}

// isMalformed reports whether a path looks like a scanner's probe, to which many frameworks respond with 500.
func isMalformed(path []byte) bool {
	decoded, err := url.PathUnescape(string(path))
	return err != nil ||
		!utf8.ValidString(decoded) ||
		strings.Contains(decoded, "..") ||
		strings.ContainsAny(decoded, "<>\"'`\\{};") ||
		strings.ContainsFunc(decoded, unicode.IsControl)
}

// AppendPattern appends a path's pattern to b, such as /users/:id/posts. Unlike a RouteTable it learns nothing, so all servers agree.
// The result's first section bytes end with the folder that holds similar routes: /users/ there, and /api/ for /api/login.
func AppendPattern(b, path []byte) (out []byte, section int) {
	b = append(b, '/')
	section, depth, inNamespace := len(b), 0, true
	var previous []byte
	for len(path) > 0 && depth < maxDepth {
		if path[0] == '/' {
			path = path[1:]
			continue
		}
		var word []byte
		word, path, _ = bytes.Cut(path, []byte{'/'})
		if depth > 0 {
			b = append(b, '/')
		}
		if depth > 0 && inNamespace {
			section, inNamespace = len(b), isNamespace(string(previous))
		}
		slugHyphens := 2
		if inNamespace {
			slugHyphens = 4
		}
		pattern := segmentPattern(word, slugHyphens)
		if pattern == "" {
			b = append(b, word...)
		}
		b, previous, depth = append(b, pattern...), word, depth+1
	}
	return b, section
}
