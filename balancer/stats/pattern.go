package stats

import (
	"net/url"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

// anyValue stands for a segment of a path that differs from request to request.
const anyValue = ":id"

// generalize returns the pattern for a segment that is a value or a file's name, and "" for a word. slugHyphens hyphens make a slug.
func generalize(segment []byte, slugHyphens int) string {
	const longestWord, longestNumbered = 48, 12
	var digits, capitals, hyphens, others, dot int
	for i, c := range segment {
		switch {
		case 'a' <= c && c <= 'z' || c == '_':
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
	isNumbered := digits > 1 || digits == 1 && dot == 0 && (capitals > 0 || len(segment) == 1 || len(segment) > longestNumbered)
	isRandom := capitals > 2 && 4*capitals > len(segment)
	if isNumbered || isRandom || others > 0 || hyphens >= slugHyphens || len(segment) > longestWord {
		return anyValue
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

// isNamespace reports whether the segments below this one are usually words, however many there are.
func isNamespace(segment string) bool {
	return slices.Contains([]string{"api", "admin", "auth", "rest", "rpc", "trpc"}, segment) || strings.HasSuffix(segment, "Service") ||
		len(segment) == 2 && segment[0] == 'v'
}

// isMalformed reports whether a path is a scanner's probe. Many frameworks respond to those with 500.
func isMalformed(path []byte) bool {
	plain, err := url.PathUnescape(string(path))
	return err != nil || !utf8.ValidString(plain) || strings.Contains(plain, "..") || strings.ContainsAny(plain, "<>\"'`\\{};") ||
		strings.ContainsFunc(plain, unicode.IsControl)
}
