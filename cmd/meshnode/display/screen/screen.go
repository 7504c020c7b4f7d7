package screen

import (
	"fmt"
	"regexp"
	"strings"
	"unicode"
	"unicode/utf16"
)

// sgrPattern matches only the escape sequences that set colours and text styles (ECMA-48 SGR).
var sgrPattern = regexp.MustCompile("\x1b\\[[0-9;:]*m")

// Line sanitizes a single line: it strips colours and replaces every other unprintable character with a question mark.
func Line(text string) string { return sanitize(text, "", false) }

// Text is like Line but keeps newlines and tabs.
func Text(text string) string { return sanitize(text, "\n\t", false) }

// ColouredLine is like Line but keeps colours and tabs.
func ColouredLine(line string) string { return sanitize(strings.TrimSuffix(line, "\r"), "\t", true) }

// ColouredText is like Text but keeps colours.
func ColouredText(text string) string { return sanitize(text, "\n\t", true) }

func sanitize(text, allowed string, keepColours bool) string {
	if !strings.ContainsFunc(text, func(r rune) bool { return !isPrintable(r) && !strings.ContainsRune(allowed, r) }) {
		return strings.ToValidUTF8(text, "\ufffd")
	}
	var b strings.Builder
	pos := 0
	for _, match := range sgrPattern.FindAllStringIndex(text, -1) {
		b.WriteString(replaceUnprintable(text[pos:match[0]], allowed))
		if keepColours {
			b.WriteString(text[match[0]:match[1]])
		}
		pos = match[1]
	}
	b.WriteString(replaceUnprintable(text[pos:], allowed))
	return b.String()
}

func replaceUnprintable(text, allowed string) string {
	return strings.Map(func(r rune) rune {
		if isPrintable(r) || strings.ContainsRune(allowed, r) {
			return r
		}
		return '?'
	}, text)
}

// isPrintable reports whether r is visible or a space. The zero-width joiners are allowed because some scripts need them.
func isPrintable(r rune) bool {
	const nonJoiner, joiner = '\u200c', '\u200d'
	return unicode.IsPrint(r) ||
		unicode.Is(unicode.Zs, r) ||
		r == joiner ||
		r == nonJoiner
}

// JSON replaces unprintable characters in encoded JSON with \u escapes. The decoded value is unchanged.
func JSON(encoded []byte) []byte {
	text := string(encoded)
	if !strings.ContainsFunc(text, needsJSONEscape) {
		return encoded
	}
	var b strings.Builder
	for _, r := range text {
		switch {
		case !needsJSONEscape(r):
			b.WriteRune(r)
		case r > 0xffff:
			high, low := utf16.EncodeRune(r)
			fmt.Fprintf(&b, "\\u%04x\\u%04x", high, low)
		default:
			fmt.Fprintf(&b, "\\u%04x", r)
		}
	}
	return []byte(b.String())
}

// needsJSONEscape ignores characters below the space: in encoded JSON they only occur as whitespace between values.
func needsJSONEscape(r rune) bool { return r > ' ' && !isPrintable(r) }
