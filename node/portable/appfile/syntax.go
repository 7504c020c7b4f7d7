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

// This file diagnoses mistakes common to all app file formats, mostly caused by pasting from a web page, a chat or a document.

const (
	emptyFileHint = "; write an app into it, or remove it and run: meshnode init -yaml"
	smartQuotes   = "“”„‘’‚«»"
)

var (
	errEmpty        = errors.New("the file is empty" + emptyFileHint)
	errOnlyComments = errors.New("the file has only comments" + emptyFileHint)
	errSmartQuotes  = errors.New(`this line has typographic quotes; replace them with straight ones (" or ')`)
)

// formatMistake matches a line that reveals content in the wrong format.
type formatMistake struct {
	pattern   *regexp.Regexp
	message   string
	inScripts bool // JavaScript files can have this mistake too
}

func formatMistakes() []formatMistake {
	return []formatMistake{
		{regexp.MustCompile("(?m)^(```|~~~)|\\A\\s*```"),
			"this line is a Markdown code fence; remove the fences and any text outside them", true},
		{regexp.MustCompile(`(?m)^<{7} `), "this line marks a merge conflict; resolve the conflict", true},
		{regexp.MustCompile(`(?i)\A\s*(<!doctype|<html|\{\\rtf)`),
			"this is a web page or formatted text; save the file as plain text", true},
		{regexp.MustCompile(`(?m)^(module\.exports\s*=|export default )`),
			"this is JavaScript; give the file a name that ends in .config.js", false},
	}
}

// explainFormatMistake replaces a parse error with a clearer one if source contains a known formatMistake.
func explainFormatMistake(source []byte, isScript bool, err error) error {
	for _, f := range formatMistakes() {
		if at := f.pattern.FindIndex(source); at != nil && (f.inScripts || !isScript) {
			return &syntaxError{lineAt(source, at[1]), errors.New(f.message)}
		}
	}
	return err
}

func lineAt(source []byte, offset int) int { return 1 + bytes.Count(source[:offset], []byte("\n")) }

func checkEncoding(source []byte) error {
	for i, line := range bytes.Split(source, []byte("\n")) {
		if !utf8.Valid(line) {
			return &syntaxError{i + 1, errors.New("this line is not UTF-8; save the file with the encoding UTF-8")}
		}
	}
	return nil
}

// isInvisible reports whether r is a space, format or control character other than ordinary ASCII whitespace.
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

// explainJSON replaces a JSON parse error with a clearer one if the parser stopped at a known mistake.
func explainJSON(p *jsonReader, err error) error {
	switch r, _ := utf8.DecodeRuneInString(p.rest); {
	case isInvisible(r):
		return invisibleError(r)
	case strings.ContainsRune(smartQuotes, r):
		return errSmartQuotes
	case r == '#':
		return errors.New("a comment in JSON begins with //; replace the #")
	case p.nodes == 1 &&
		(strings.HasPrefix(p.rest, "apps:") || strings.HasPrefix(p.rest, "- ") || strings.HasPrefix(p.rest, "---")):
		return errors.New("this looks like YAML; give the file a name that ends in .yaml")
	}
	return err
}
