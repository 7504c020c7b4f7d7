package secretfile

import (
	"strings"

	"meshnode/node/portable/appfile"
)

type tokenKind uint8

const (
	endToken     tokenKind = iota
	nameToken              // a variable, a key or a keyword
	literalToken           // a string without its quotes, or a number
	symbolToken
)

type token struct {
	kind tokenKind
	text string
}

// tokenizer splits JavaScript into tokens and drops comments. It accepts any input.
type tokenizer struct {
	rest   string
	tokens []token
	depth  int // nesting of template strings
}

func tokenize(source string) []token {
	t := tokenizer{rest: source}
	t.readCode(false)
	return t.tokens
}

func isWordByte(c byte) bool {
	return (c|0x20 >= 'a' && c|0x20 <= 'z') ||
		(c >= '0' && c <= '9') ||
		c == '_' ||
		c == '$' ||
		c >= 0x80
}

func (t *tokenizer) addToken(kind tokenKind, text string) {
	t.tokens = append(t.tokens, token{kind, text})
}

// readCode reads to the end of the text, or of a substitution in a template string.
func (t *tokenizer) readCode(inTemplate bool) {
	for braces := 0; t.rest != ""; {
		switch c := t.rest[0]; {
		case c <= ' ':
			t.rest = t.rest[1:]
		case strings.HasPrefix(t.rest, "//"), strings.HasPrefix(t.rest, "#!"):
			_, t.rest, _ = strings.Cut(t.rest, "\n")
		case strings.HasPrefix(t.rest, "/*"):
			_, t.rest, _ = strings.Cut(t.rest[2:], "*/")
		case c == '"', c == '\'':
			t.addToken(literalToken, unescapeString(t.readQuoted(c)))
		case c == '`' && t.depth < maxDepth:
			t.readTemplate()
		case c == '/' && t.expectsValue():
			t.readQuoted(c)
			t.addToken(nameToken, "undefined") // a regular expression
		case isWordByte(c):
			t.readWord()
		case c == '}' && braces == 0 && inTemplate:
			t.rest = t.rest[1:]
			return
		default:
			braces += strings.Count(t.rest[:1], "{") - strings.Count(t.rest[:1], "}")
			t.readSymbol()
		}
	}
}

// expectsValue reports whether a value comes next, in which case a slash starts a regular expression rather than a division.
func (t *tokenizer) expectsValue() bool {
	if len(t.tokens) == 0 {
		return true
	}
	last := t.tokens[len(t.tokens)-1]
	return (last.kind == symbolToken && !strings.Contains(")]}", last.text)) || last == token{nameToken, "return"}
}

// readQuoted returns the text between two quotes or slashes. An unterminated literal ends with its line.
func (t *tokenizer) readQuoted(quote byte) string {
	end, inClass := 1, false
	for ; end < len(t.rest) &&
		t.rest[end] != '\n' &&
		(t.rest[end] != quote || inClass); end++ {
		switch c := t.rest[end]; {
		case c == '\\':
			end++
		case quote == '/' && (c == '[' || c == ']'):
			inClass = c == '['
		}
	}
	text := t.rest[1:min(end, len(t.rest))]
	t.rest = t.rest[min(end+1, len(t.rest)):]
	return text
}

func unescapeString(text string) string {
	if !strings.Contains(text, `\`) {
		return text
	}
	for _, quote := range []string{`"`, `'`} {
		if value, err := appfile.DecodeJSON([]byte(quote + text + quote)); err == nil {
			text, _ = value.(string)
			break
		}
	}
	return text
}

// readTemplate turns `a${b}c` into the tokens of ('a' + (b) + 'c').
func (t *tokenizer) readTemplate() {
	t.depth++
	t.addToken(symbolToken, "(")
	t.rest = t.rest[1:]
	for {
		end := 0
		for ; end < len(t.rest) && t.rest[end] != '`' && !strings.HasPrefix(t.rest[end:], "${"); end++ {
			if t.rest[end] == '\\' {
				end++
			}
		}
		end = min(end, len(t.rest))
		t.addToken(literalToken, unescapeString(t.rest[:end]))
		rest, substitutes := strings.CutPrefix(t.rest[end:], "${")
		if t.rest = rest; !substitutes {
			break
		}
		t.tokens = append(t.tokens, token{symbolToken, "+"}, token{symbolToken, "("})
		t.readCode(true)
		t.tokens = append(t.tokens, token{symbolToken, ")"}, token{symbolToken, "+"})
	}
	t.rest = strings.TrimPrefix(t.rest, "`")
	t.addToken(symbolToken, ")")
	t.depth--
}

func (t *tokenizer) readWord() {
	end := 1
	for end < len(t.rest) && isWordByte(t.rest[end]) {
		end++
	}
	kind := nameToken
	if t.rest[0] >= '0' && t.rest[0] <= '9' {
		kind = literalToken
	}
	t.addToken(kind, t.rest[:end])
	t.rest = t.rest[end:]
}

func (t *tokenizer) readSymbol() {
	symbol := t.rest[:1]
	for _, long := range []string{"===", "!==", "...", "==", "!=", "<=", ">=", "=>", "&&", "||", "??", "?."} {
		if strings.HasPrefix(t.rest, long) {
			symbol = long
			break
		}
	}
	t.addToken(symbolToken, symbol)
	t.rest = t.rest[len(symbol):]
}
