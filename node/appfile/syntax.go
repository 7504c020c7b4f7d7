package appfile

import (
	"bytes"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Mistakes that files of every format have, mostly from being copied out of a web page, a chat or a word processor.

const (
	fillIn         = "; write an app into it, or remove it and run: meshnode init"
	typographicAll = "“”„‘’‚«»"
)

var (
	errEmpty        = errors.New("the file is empty" + fillIn)
	errOnlyComments = errors.New("the file has only comments" + fillIn)
	errTypographic  = errors.New(`this line has typographic quotes; replace them with straight ones (" or ')`)
)

// foreignLine is a line that shows that a file holds something other than its format.
type foreignLine struct {
	pattern *regexp.Regexp
	message string
	script  bool // JavaScript files can have this mistake too
}

func foreignLines() []foreignLine {
	return []foreignLine{
		{regexp.MustCompile("(?m)^(```|~~~)|\\A\\s*```"),
			"this line is a Markdown code fence; remove the fences and any text outside them", true},
		{regexp.MustCompile(`(?m)^<{7} `), "this line marks a merge conflict; resolve the conflict", true},
		{regexp.MustCompile(`(?i)\A\s*(<!doctype|<html|\{\\rtf)`),
			"this is a web page or formatted text; save the file as plain text", true},
		{regexp.MustCompile(`(?m)^(module\.exports\s*=|export default )`),
			"this is JavaScript; give the file a name that ends in .config.js", false},
	}
}

// explainForeign replaces the error of a file that cannot be read, if a line of it shows a plainer cause.
func explainForeign(source []byte, script bool, err error) error {
	for _, f := range foreignLines() {
		if at := f.pattern.FindIndex(source); at != nil && (f.script || !script) {
			return &syntaxError{lineAt(source, at[1]), errors.New(f.message)}
		}
	}
	return err
}

// lineAt returns the number of the line that has the byte at offset.
func lineAt(source []byte, offset int) int { return 1 + bytes.Count(source[:offset], []byte("\n")) }

// checkEncoding names the first line that is not UTF-8.
func checkEncoding(source []byte) error {
	for i, line := range bytes.Split(source, []byte("\n")) {
		if !utf8.Valid(line) {
			return &syntaxError{i + 1, errors.New("this line is not UTF-8; save the file with the encoding UTF-8")}
		}
	}
	return nil
}

// isInvisible reports whether a character looks like a plain space, or like nothing, and is neither.
func isInvisible(r rune) bool {
	return !strings.ContainsRune(" \t\r\n", r) && unicode.In(r, unicode.Z, unicode.Cf, unicode.Cc)
}

func invisibleError(r rune) error {
	switch {
	case r == '\u00a0' || r == '\u202f' || r == '\u2007':
		return fmt.Errorf("this line has a no-break space (%U), as text from a web page often does; replace each with a plain space", r)
	case unicode.Is(unicode.Zs, r):
		return fmt.Errorf("this line has an unusual space (%U); replace each with a plain space", r)
	}
	return fmt.Errorf("this line has an invisible character (%U); remove it, or type the line again", r)
}

// explainJSON replaces the error of the JSON reader, if the text at which it stopped shows a plainer cause.
func explainJSON(p *jsonReader, err error) error {
	switch r, _ := utf8.DecodeRuneInString(p.rest); {
	case isInvisible(r):
		return invisibleError(r)
	case strings.ContainsRune(typographicAll, r):
		return errTypographic
	case r == '#':
		return errors.New("a comment in JSON begins with //; replace the #")
	case p.nodes == 1 && (strings.HasPrefix(p.rest, "apps:") || strings.HasPrefix(p.rest, "- ") || strings.HasPrefix(p.rest, "---")):
		return errors.New("this looks like YAML; give the file a name that ends in .yaml")
	}
	return err
}
