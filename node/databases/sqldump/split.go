package sqldump

import (
	"bufio"
	"bytes"
	"errors"
	"io"
	"regexp"
)

// maxStatement does not apply to the rows of COPY, which are streamed.
const maxStatement = 32 << 20

// ErrTruncated means that the dump ends too early.
var ErrTruncated = errors.New("the dump is cut off, or the file is no dump")

var (
	errTooLong  = errors.New("a statement is longer than 32 MiB; make the dump without --inserts")
	dollarQuote = regexp.MustCompile(`^\$([\pL_][\pL\d_]*)?\$`)
)

// splitter finds the end of a statement, as psql does. Several on one line count as one, which PostgreSQL accepts.
type splitter struct {
	quote      []byte // what ends the open string, name or comment
	hasEscapes bool
	depth      int  // of parentheses
	isInBody   bool // of BEGIN ATOMIC, whose statements are not quoted
	last       byte // outside of quotes, comments and blanks
}

func isWordByte(b byte) bool {
	isDigit := b >= '0' && b <= '9'
	isLetter := b >= 0x80 || (b|0x20 >= 'a' && b|0x20 <= 'z')
	isSymbol := b == '_' || b == '$'
	return isLetter || isDigit || isSymbol
}

// hasEscapePrefix reports whether the quote at i follows a lone E, as in E'\n'.
func hasEscapePrefix(line []byte, i int) bool {
	if i == 0 || line[i-1]|0x20 != 'e' {
		return false
	}
	return i == 1 || !isWordByte(line[i-2])
}

// addLine reports whether the statement ends with this line.
func (s *splitter) addLine(line []byte) bool {
	if s.quote == nil {
		text := string(bytes.TrimRight(line, "\r\n"))
		s.isInBody = (s.isInBody || string(bytes.TrimSpace(line)) == "BEGIN ATOMIC") && text != "END;"
	}
	for i := 0; i < len(line); {
		if s.quote == nil {
			i += s.readCode(line, i)
		} else {
			i += s.readQuoted(line[i:])
		}
	}
	isAtTopLevel := s.quote == nil && s.depth <= 0 && !s.isInBody
	return isAtTopLevel && (s.last == ';' || s.last == 0)
}

func (s *splitter) readQuoted(rest []byte) (used int) {
	switch {
	case s.hasEscapes && (rest[0] == '\\' || bytes.HasPrefix(rest, []byte("''"))):
		return 2
	case bytes.HasPrefix(rest, s.quote):
		used = len(s.quote)
		s.quote, s.hasEscapes = nil, false
		return used
	}
	return 1
}

func (s *splitter) readCode(line []byte, i int) (used int) {
	rest, b := line[i:], line[i]
	switch {
	case b <= ' ':
		return 1
	case bytes.HasPrefix(rest, []byte("--")):
		return len(rest)
	case bytes.HasPrefix(rest, []byte("/*")):
		s.quote = []byte("*/")
		return 2
	case b == '\'' || b == '"':
		s.quote = []byte{b}
		s.hasEscapes = b == '\'' && hasEscapePrefix(line, i)
	case b == '$' && (i == 0 || !isWordByte(line[i-1])):
		s.quote = bytes.Clone(dollarQuote.Find(rest))
	case b == '(':
		s.depth++
	case b == ')':
		s.depth--
	}
	s.last = b
	return max(len(s.quote), 1)
}

// appendLine returns io.EOF only if there was nothing left to read.
func appendLine(text []byte, in *bufio.Reader) ([]byte, error) {
	for start := len(text); len(text) <= maxStatement; {
		part, err := in.ReadSlice('\n')
		text = append(text, part...)
		if errors.Is(err, io.EOF) && len(text) > start {
			return text, nil
		}
		if !errors.Is(err, bufio.ErrBufferFull) {
			return text, err
		}
	}
	return nil, errTooLong
}

// readStatement returns a statement, a comment or a command of psql.
func readStatement(in *bufio.Reader) (text []byte, err error) {
	for s := (splitter{}); ; {
		start := len(text)
		text, err = appendLine(text, in)
		switch {
		case errors.Is(err, io.EOF) && start > 0:
			return nil, ErrTruncated
		case err != nil || text[0] == '\\' || s.addLine(text[start:]):
			return bytes.TrimSpace(text), err
		}
	}
}

// rowReader reads the data of a COPY, up to its last line.
type rowReader struct {
	in        *bufio.Reader
	rest      []byte
	isMidLine bool
	err       error
}

func (r *rowReader) Read(to []byte) (n int, _ error) {
	for n < len(to) && r.err == nil {
		if len(r.rest) == 0 {
			r.rest, r.err = r.readPart()
		}
		copied := copy(to[n:], r.rest)
		r.rest, n = r.rest[copied:], n+copied
	}
	return n, r.err
}

func (r *rowReader) readPart() ([]byte, error) {
	part, err := r.in.ReadSlice('\n')
	isEnd := !r.isMidLine && string(bytes.TrimRight(part, "\r\n")) == `\.`
	r.isMidLine = errors.Is(err, bufio.ErrBufferFull)
	switch {
	case isEnd:
		return nil, io.EOF
	case errors.Is(err, io.EOF):
		return nil, ErrTruncated
	case r.isMidLine:
		return part, nil
	}
	return part, err
}
