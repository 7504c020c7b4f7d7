package appfile

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"go.yaml.in/yaml/v4"
)

// The YAML parser reports which token it expected, often several lines below the mistake. The functions here name the mistake instead.

var errDash = errors.New("this line begins with a typographic dash or a bullet; replace it with a plain -")

// yamlMistake is a common mistake. repair fixes it in a line, and explain describes it to the user.
type yamlMistake struct {
	repair  func(line string) string
	explain func(line string) error
}

func yamlMistakes() []yamlMistake {
	replace := func(pattern, with string, err error) yamlMistake {
		re := regexp.MustCompile(pattern)
		return yamlMistake{func(line string) string { return re.ReplaceAllString(line, with) }, func(string) error { return err }}
	}
	return []yamlMistake{
		{removeInvisible, func(line string) error { return invisibleError(firstInvisible(line)) }},
		replace(`^( *)\t[ \t]*`, "$1  ", errors.New("this line is indented with a tab, which YAML does not allow; indent with spaces")),
		replace(`^( *-)\t[ \t]*`, "$1 ", errors.New("a tab follows the dash of this line; write a space there")),
		replace(`^(\s*)[–—−•] `, "$1- ", errDash),
		replace("["+smartQuotes+"]", `"`, errSmartQuotes),
		replace(`^(\s*(?:- )?[A-Za-z_]\w*):([^\s:])`, "$1: $2", errors.New("a space is missing after the colon; write key: value")),
		replace(`^(\s*)-([A-Za-z_]\w*:)`, "$1- $2", errors.New("a space is missing after the dash; write - key: value")),
	}
}

func firstInvisible(s string) rune {
	r, _ := utf8.DecodeRuneInString(s[max(strings.IndexFunc(s, isInvisible), 0):])
	return r
}

func removeInvisible(line string) string {
	return strings.Map(func(r rune) rune {
		switch {
		case !isInvisible(r):
			return r
		case unicode.Is(unicode.Zs, r):
			return ' '
		}
		return -1
	}, line)
}

// explainYAML turns an error of the parser into a line, a cause and a remedy.
func explainYAML(source string, err error) error {
	lines := strings.Split(source, "\n")
	var failure *yaml.LoadError
	if !errors.As(err, &failure) {
		failure = &yaml.LoadError{Message: err.Error()}
	}
	for _, m := range yamlMistakes() {
		if line := m.findLine(lines, failure); line > 0 {
			return &syntaxError{line, m.explain(lines[line-1])}
		}
	}
	line, cause := translateYAML(lines, failure)
	return &syntaxError{line, cause}
}

// findLine returns the first line whose repair gets the parser past its error, or 0. The same characters are harmless in a comment or a
// string, so their presence alone proves nothing. It bisects on the number of leading lines that are repaired.
func (m yamlMistake) findLine(lines []string, failure *yaml.LoadError) int {
	repaired := make([]string, len(lines))
	for i, line := range lines {
		repaired[i] = m.repair(line)
	}
	fixesError := func(count int) bool {
		var newErr *yaml.LoadError
		err := yaml.Load([]byte(strings.Join(slices.Concat(repaired[:count], lines[count:]), "\n")), new(yaml.Node))
		if !errors.As(err, &newErr) {
			return err == nil
		}
		return newErr.Mark.Line > failure.Mark.Line || (newErr.Mark.Line == failure.Mark.Line && newErr.Message != failure.Message)
	}
	if slices.Equal(repaired, lines) || !fixesError(len(lines)) {
		return 0
	}
	low, high := 0, len(lines)
	for high-low > 1 {
		if middle := (low + high) / 2; fixesError(middle) {
			high = middle
		} else {
			low = middle
		}
	}
	return high
}

func translateYAML(lines []string, e *yaml.LoadError) (line int, cause error) {
	mentions := func(words ...string) bool {
		return slices.ContainsFunc(words, func(w string) bool { return strings.Contains(e.Message, w) })
	}
	here, start := e.Mark, e.ContextMark
	if start.Line == 0 {
		start = here
	}
	switch first := runeAt(lines, start); {
	case mentions("single document", "<document start>", "document-end") && secondDocLine(lines) > 0:
		return secondDocLine(lines), errors.New("a second document begins here; remove this line, and list all apps under one key apps")
	case strings.ContainsRune("*&!@%`|>", first):
		return start.Line, needsQuotesError(first)
	case mentions("escape", "hexadecimal"):
		return here.Line, errors.New("a backslash between double quotes begins an escape; double it, or use single quotes")
	case first == '"' || first == '\'':
		if mentions("end of stream", "document indicator") {
			return start.Line, errors.New("the quote that begins here is never closed; add the closing quote")
		}
	}
	switch {
	case mentions("',' or ']'"):
		return start.Line, errors.New("the list that begins here lacks a comma or its closing ]; add it, or put the whole value in quotes")
	case mentions("',' or '}'"):
		return start.Line,
			errors.New("the object that begins here lacks a comma or its closing }; add it, or put the whole value in quotes")
	case mentions("expected ':'"):
		return start.Line, errors.New("this line is not a key with a value; write key: value, or begin a comment with #")
	case mentions("mapping values"):
		return here.Line, errors.New("unexpected colon; check the indentation and the line above, " +
			"or quote a value that contains a colon")
	case mentions("expected key", "'-' indicator", "sequence entries", "<document start>"):
		return here.Line, errors.New("this line does not fit the lines above it; check its indentation and its quotes")
	case mentions("node content"):
		return here.Line, errors.New("a value is missing here; check the commas and the brackets up to this line")
	case mentions("comment without"):
		return here.Line, errors.New("a space is missing before the #; add it")
	case mentions("max depth"):
		return here.Line, errDeep
	case mentions("max alias"):
		return here.Line, errMany
	}
	return here.Line, errors.New("this is not valid YAML; check the indentation, and put values with special characters in quotes")
}

func needsQuotesError(first rune) error {
	if first == '*' {
		return errors.New(`a value that begins with * needs quotes, unless it names an &anchor above; write it like "*.example.com"`)
	}
	return fmt.Errorf("a value that begins with %c needs quotes; put the whole value in quotes", first)
}

func runeAt(lines []string, at yaml.Mark) rune {
	if at.Line < 1 || at.Line > len(lines) {
		return 0
	}
	if line := []rune(lines[at.Line-1]); at.Column >= 1 && at.Column <= len(line) {
		return line[at.Column-1]
	}
	return 0
}

// secondDocLine returns the line of the first document marker that follows some content; 0 if there is none.
func secondDocLine(lines []string) int {
	first := slices.IndexFunc(lines, hasContent)
	for i := first + 1; first >= 0 && i < len(lines); i++ {
		if strings.HasPrefix(lines[i], "---") || strings.HasPrefix(lines[i], "...") {
			return i + 1
		}
	}
	return 0
}

func hasContent(line string) bool {
	line, _, _ = strings.Cut(line, "#")
	return !slices.Contains([]string{"", "---", "..."}, strings.TrimSpace(line))
}

// checkUnquoted finds mistakes that are valid YAML but would silently change a key or a value.
func checkUnquoted(n *yaml.Node, isKey bool) error {
	switch {
	case n.Style&yaml.TaggedStyle != 0 && !strings.HasPrefix(n.ShortTag(), "!!"):
		return needsQuotesError('!')
	case n.Kind != yaml.ScalarNode || n.Style != 0:
		return nil
	case n.Anchor != "" && n.Value == "":
		return needsQuotesError('&')
	}
	for i, r := range n.Value {
		before, after := n.Value[:i], n.Value[i+utf8.RuneLen(r):]
		atBoundary := before == "" ||
			before == "-" ||
			strings.HasSuffix(before, ":") ||
			after == "" ||
			after[0] == '#'
		if isInvisible(r) && (isKey || atBoundary) {
			return invisibleError(r)
		}
	}
	first, size := utf8.DecodeRuneInString(n.Value)
	last, _ := utf8.DecodeLastRuneInString(n.Value)
	quoted := strings.ContainsRune(smartQuotes, last) || !strings.ContainsAny(n.Value[size:], smartQuotes)
	switch {
	case isKey && strings.ContainsRune("–—−•", first):
		return errDash
	case strings.ContainsRune(smartQuotes, first) && quoted:
		return errSmartQuotes
	}
	return nil
}
