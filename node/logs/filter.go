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

// filter finds the stored lines that match a pattern. A regular expression reads some ten megabytes a second, a search
// for plain words a hundred times as much, so the words come first.
type filter struct {
	pattern *regexp.Regexp // nil = every line matches
	words   [][]byte       // each match holds one of them; nil = no such words are known
	folds   bool           // the words are in lower case, and so is the text in which they are looked for
	lowered []byte
	plain   []byte // a text without its colours
}

// maxWords bounds the words of a filter: each costs one pass over the text.
const maxWords = 16

func newFilter(pattern *regexp.Regexp) *filter {
	f := &filter{pattern: pattern}
	if pattern == nil {
		return f
	}
	if tree, err := syntax.Parse(pattern.String(), syntax.Perl); err == nil {
		f.words = f.required(tree.Simplify())
	}
	if f.folds {
		for i, word := range f.words {
			f.words[i] = appendLower(nil, word)
		}
	}
	return f
}

// required returns words of which each match of an expression holds at least one.
func (f *filter) required(e *syntax.Regexp) (words [][]byte) {
	switch e.Op {
	case syntax.OpLiteral:
		folds := e.Flags&syntax.FoldCase != 0
		f.folds = f.folds || folds
		for _, word := range bytes.FieldsFunc([]byte(string(e.Rune)), func(r rune) bool { return !isPlain(r, folds) }) {
			words = rarer(words, [][]byte{word})
		}
	case syntax.OpCapture, syntax.OpPlus:
		return f.required(e.Sub[0])
	case syntax.OpConcat:
		for _, part := range e.Sub {
			words = rarer(words, f.required(part))
		}
	case syntax.OpAlternate:
		for _, choice := range e.Sub {
			more := f.required(choice)
			if words = append(words, more...); more == nil || len(words) > maxWords {
				return nil
			}
		}
	}
	return words
}

// isPlain reports whether a comparison of bytes finds all that a letter matches. The replacement character matches
// invalid UTF-8, and without regard to case k and s match letters beyond ASCII.
func isPlain(r rune, folds bool) bool {
	if folds {
		return r < utf8.RuneSelf && unicode.ToLower(r) != 'k' && unicode.ToLower(r) != 's'
	}
	return r != utf8.RuneError
}

// rarer returns the list whose shortest word is longer.
func rarer(a, b [][]byte) [][]byte {
	byLength := func(x, y []byte) int { return len(x) - len(y) }
	if a == nil || b != nil && len(slices.MinFunc(b, byLength)) > len(slices.MinFunc(a, byLength)) {
		return b
	}
	return a
}

func appendLower(to, text []byte) []byte {
	from := len(to)
	to = append(to, text...)
	for i, c := range text {
		if c-'A' <= 'Z'-'A' {
			to[from+i] = c + 'a' - 'A'
		}
	}
	return to
}

// mayMatch reports false if no line of the text matches.
func (f *filter) mayMatch(text []byte) bool {
	if f.words == nil {
		return true
	}
	return f.hasWord(text) || f.uncolour(text) && f.hasWord(f.plain)
}

// uncolour puts a text without its colours into plain. It reports false, and does nothing, if the text has none.
func (f *filter) uncolour(text []byte) bool {
	if !bytes.Contains(text, []byte(colourStart)) {
		return false
	}
	f.plain = appendUncoloured(f.plain[:0], text)
	return true
}

// colourStart begins the sequence that sets a colour of a terminal. Numbers and the letter m follow (ECMA-48, SGR).
const colourStart = "\x1b["

// appendUncoloured appends a text as a terminal shows it. A pattern may match that, or the text as it was printed.
func appendUncoloured(to, text []byte) []byte {
	for {
		before, after, found := bytes.Cut(text, []byte(colourStart))
		if to = append(to, before...); !found {
			return to
		}
		end := 0
		for end < len(after) && '0' <= after[end] && after[end] <= ';' { // digits, colon and semicolon
			end++
		}
		if end < len(after) && after[end] == 'm' {
			text = after[end+1:]
		} else {
			to, text = append(to, colourStart...), after
		}
	}
}

func (f *filter) hasWord(text []byte) bool {
	if f.folds {
		f.lowered = appendLower(f.lowered[:0], text)
		text = f.lowered
	}
	return slices.ContainsFunc(f.words, func(word []byte) bool { return bytes.Contains(text, word) })
}

// appendMatches appends the matching lines of a block, as they are stored.
func (f *filter) appendMatches(to, block []byte) []byte {
	if f.pattern == nil {
		return append(to, block...)
	}
	if !f.mayMatch(block) {
		return to
	}
	for line := range bytes.Lines(block) {
		if !f.mayMatch(line) {
			continue
		}
		_, text := cutTime(bytes.TrimSuffix(line, []byte("\n")))
		if f.pattern.Match(text) || f.uncolour(text) && f.pattern.Match(f.plain) {
			to = append(to, line...)
		}
	}
	return to
}

// cutTime splits a stored line into its time and its text. The time is zero where the line has none.
func cutTime(line []byte) (at time.Time, text []byte) {
	if n := len(timeFormat); len(line) > n && at.UnmarshalText(line[:n]) == nil {
		return at, line[n+1:]
	}
	return time.Time{}, line
}
