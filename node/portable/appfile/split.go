package appfile

import (
	"errors"
	"strings"
)

// split splits a line into words as a shell does: at spaces, save between quotes and behind a backslash. Nothing is expanded. A line
// without a word is an error.
func split(line string) ([]string, error) {
	var words []string
	var word strings.Builder
	begun, quote := false, rune(0)
	escaped := false
	for _, r := range line {
		switch {
		case escaped:
			if quote == '"' && r != '"' && r != '\\' && r != '$' && r != '`' {
				word.WriteByte('\\')
			}
			word.WriteRune(r)
			escaped = false
		case r == '\\' && quote != '\'':
			escaped, begun = true, true
		case quote != 0 && r == quote:
			quote = 0
		case quote != 0:
			word.WriteRune(r)
		case r == '"' || r == '\'':
			quote, begun = r, true
		case r == ' ' || r == '\t' || r == '\n' || r == '\r':
			if begun {
				words = append(words, word.String())
			}
			word.Reset()
			begun = false
		default:
			word.WriteRune(r)
			begun = true
		}
	}
	switch {
	case quote != 0:
		return nil, errors.New("a quote is not closed")
	case escaped:
		return nil, errors.New("it ends with an unescaped backslash")
	}
	if begun {
		words = append(words, word.String())
	}
	if len(words) == 0 {
		return nil, errors.New("it is empty")
	}
	return words, nil
}

// words splits a line as PM2 splits args: at spaces. What stands between quotes is one word without them, unless they follow a "=": then
// they stay, as in --title="a b". A backslash is a letter like any other, and so is a quote that has no partner.
func words(line string) []string {
	const blanks = " \t\r\n"
	var out []string
	for {
		if line = strings.TrimLeft(line, blanks); line == "" {
			return out
		}
		word, bare := nextWord(line, blanks)
		line = line[len(word):]
		if bare {
			word = word[1 : len(word)-1]
		}
		if strings.TrimSpace(word) != "" {
			out = append(out, word)
		}
	}
}

// nextWord returns the word that a line begins with. bare says that its quotes are not part of it.
func nextWord(line, blanks string) (word string, bare bool) {
	if end := closing(line); end > 0 {
		return line[:end], true
	}
	if name := strings.IndexAny(line, blanks+`"'=`); name > 0 && line[name] == '=' {
		if end := closing(line[name+1:]); end > 0 {
			return line[:name+1+end], false
		}
	}
	if end := strings.IndexAny(line, blanks); end > 0 {
		return line[:end], false
	}
	return line, false
}

// closing is where the quoted text ends that a line begins with; 0 for none.
func closing(line string) int {
	if line == "" || line[0] != '"' && line[0] != '\'' {
		return 0
	}
	if end := strings.IndexByte(line[1:], line[0]); end >= 0 {
		return end + 2
	}
	return 0
}
