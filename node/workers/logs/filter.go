package logs

import (
	"bytes"
	"regexp"
	"regexp/syntax"
	"slices"
	"time"
	"unicode"
	"unicode/utf8"
)

// filter finds the stored lines that match a pattern. A regular expression scans about 10 MB/s and a substring search is a hundred times
// faster, so the text is first checked for literal words that the pattern requires.
type filter struct {
	pattern  *regexp.Regexp // nil = every line matches
	words    [][]byte       // every match contains at least one; nil = none known
	foldCase bool           // words and text are compared in lower case
	lowerBuf []byte
	plainBuf []byte // output of stripColours
}

// maxWords bounds the words of a filter: each costs one pass over the text.
const maxWords = 16

func newFilter(pattern *regexp.Regexp) *filter {
	f := &filter{pattern: pattern}
	if pattern == nil {
		return f
	}
	if tree, err := syntax.Parse(pattern.String(), syntax.Perl); err == nil {
		f.words = f.findRequiredWords(tree.Simplify())
	}
	if f.foldCase {
		for i, word := range f.words {
			f.words[i] = appendLower(nil, word)
		}
	}
	return f
}

// findRequiredWords returns words such that every match of e contains at least one, or nil if no such words are known.
func (f *filter) findRequiredWords(e *syntax.Regexp) (words [][]byte) {
	switch e.Op {
	case syntax.OpLiteral:
		foldCase := e.Flags&syntax.FoldCase != 0
		f.foldCase = f.foldCase || foldCase
		for _, word := range bytes.FieldsFunc([]byte(string(e.Rune)), func(r rune) bool { return !isByteComparable(r, foldCase) }) {
			words = pickMoreSelective(words, [][]byte{word})
		}
	case syntax.OpCapture, syntax.OpPlus:
		return f.findRequiredWords(e.Sub[0])
	case syntax.OpConcat:
		for _, part := range e.Sub {
			words = pickMoreSelective(words, f.findRequiredWords(part))
		}
	case syntax.OpAlternate:
		for _, choice := range e.Sub {
			more := f.findRequiredWords(choice)
			if words = append(words, more...); more == nil || len(words) > maxWords {
				return nil
			}
		}
	}
	return words
}

// isByteComparable reports whether a byte comparison finds everything that r matches. The replacement character also matches invalid UTF-8,
// and with case folding k and s also match non-ASCII letters.
func isByteComparable(r rune, foldCase bool) bool {
	if foldCase {
		return r < utf8.RuneSelf && unicode.ToLower(r) != 'k' && unicode.ToLower(r) != 's'
	}
	return r != utf8.RuneError
}

func pickMoreSelective(a, b [][]byte) [][]byte {
	byLength := func(x, y []byte) int { return len(x) - len(y) }
	if a == nil || (b != nil && len(slices.MinFunc(b, byLength)) > len(slices.MinFunc(a, byLength))) {
		return b
	}
	return a
}

func appendLower(dst, text []byte) []byte {
	start := len(dst)
	dst = append(dst, text...)
	for i, c := range text {
		if c-'A' <= 'Z'-'A' {
			dst[start+i] = c + 'a' - 'A'
		}
	}
	return dst
}

func (f *filter) mayMatch(text []byte) bool {
	if f.words == nil {
		return true
	}
	return f.hasWord(text) || (f.stripColours(text) && f.hasWord(f.plainBuf))
}

// stripColours copies text to f.plainBuf without its colour codes. If there are none, it does nothing and returns false.
func (f *filter) stripColours(text []byte) bool {
	if !bytes.Contains(text, []byte(colourStart)) {
		return false
	}
	f.plainBuf = appendUncoloured(f.plainBuf[:0], text)
	return true
}

// colourStart begins a terminal colour sequence (ECMA-48 SGR). Numbers and the letter m follow.
const colourStart = "\x1b["

// appendUncoloured appends text without its colour codes. A pattern may match either this form or the raw text.
func appendUncoloured(dst, text []byte) []byte {
	for {
		before, after, found := bytes.Cut(text, []byte(colourStart))
		if dst = append(dst, before...); !found {
			return dst
		}
		end := 0
		for end < len(after) && '0' <= after[end] && after[end] <= ';' { // digits, colon and semicolon
			end++
		}
		if end < len(after) && after[end] == 'm' {
			text = after[end+1:]
		} else {
			dst, text = append(dst, colourStart...), after
		}
	}
}

func (f *filter) hasWord(text []byte) bool {
	if f.foldCase {
		f.lowerBuf = appendLower(f.lowerBuf[:0], text)
		text = f.lowerBuf
	}
	return slices.ContainsFunc(f.words, func(word []byte) bool { return bytes.Contains(text, word) })
}

func (f *filter) appendMatches(dst, block []byte) []byte {
	if f.pattern == nil {
		return append(dst, block...)
	}
	if !f.mayMatch(block) {
		return dst
	}
	for line := range bytes.Lines(block) {
		if !f.mayMatch(line) {
			continue
		}
		_, text := cutTime(bytes.TrimSuffix(line, []byte("\n")))
		if f.pattern.Match(text) || (f.stripColours(text) && f.pattern.Match(f.plainBuf)) {
			dst = append(dst, line...)
		}
	}
	return dst
}

func cutTime(line []byte) (at time.Time, text []byte) {
	if n := len(timeFormat); len(line) > n && at.UnmarshalText(line[:n]) == nil {
		return at, line[n+1:]
	}
	return time.Time{}, line
}
