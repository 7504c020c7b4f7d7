package importer

import (
	"errors"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"

	"meshnode/node/host/stat"
)

type tokenKind byte

const (
	tokenWord      tokenKind = 0
	tokenSemicolon tokenKind = ';'
	tokenOpen      tokenKind = '{'
	tokenClose     tokenKind = '}'
	tokenEOF       tokenKind = '.'
)

type nginxToken struct {
	text       string
	kind       tokenKind
	line       int
	startsLine bool
}

// nginxLexer splits a configuration into tokens by the same rules as NGINX.
type nginxLexer struct {
	rest        string
	line        int
	atLineStart bool // only whitespace precedes rest on its line
}

// nextToken consumes one token. At an unterminated quote it returns tokenEOF and leaves l.rest non-empty.
func (l *nginxLexer) nextToken() nginxToken {
	l.skipSpaceAndComments()
	tok := nginxToken{line: l.line, startsLine: l.atLineStart}
	l.atLineStart = false
	if l.rest == "" {
		tok.kind = tokenEOF
		return tok
	}
	switch c := l.rest[0]; c {
	case ';', '{', '}':
		tok.kind, l.rest = tokenKind(c), l.rest[1:]
		return tok
	case '"', '\'':
		end := 1
		for end < len(l.rest) && l.rest[end] != c {
			if l.rest[end] == '\\' {
				end++
			}
			end++
		}
		if end >= len(l.rest) {
			tok.kind = tokenEOF
			return tok
		}
		tok.text = unescapeNginx(l.rest[1:end])
		l.line += strings.Count(l.rest[:end], "\n")
		l.rest = l.rest[end+1:]
		return tok
	}
	end := 0
	for end < len(l.rest) && !strings.ContainsRune(" \t\r\n;", rune(l.rest[end])) &&
		(l.rest[end] != '{' || (end > 0 && l.rest[end-1] == '$')) {
		if l.rest[end] == '\\' && end+1 < len(l.rest) && l.rest[end+1] != '\n' {
			end++
		}
		end++
	}
	end = min(end, len(l.rest))
	tok.text, l.rest = unescapeNginx(l.rest[:end]), l.rest[end:]
	return tok
}

func (l *nginxLexer) skipSpaceAndComments() {
	for l.rest != "" {
		switch l.rest[0] {
		case '\n':
			l.line, l.atLineStart = l.line+1, true
		case ' ', '\t', '\r':
		case '#':
			end := strings.IndexByte(l.rest, '\n')
			if end < 0 {
				end = len(l.rest)
			}
			l.rest = l.rest[end:]
			continue
		default:
			return
		}
		l.rest = l.rest[1:]
	}
}

// unescapeNginx resolves the escapes that NGINX knows. Other backslashes, as in regular expressions, are kept.
func unescapeNginx(s string) string {
	return strings.NewReplacer(`\\`, `\`, `\"`, `"`, `\'`, `'`, `\t`, "\t", `\r`, "\r", `\n`, "\n").Replace(s)
}

func (l *nginxLexer) skipLuaBlock() {
	for depth := 1; l.rest != "" && depth > 0; l.rest = l.rest[1:] {
		switch l.rest[0] {
		case '{':
			depth++
		case '}':
			depth--
		case '\n':
			l.line++
		}
	}
}

func (f *fileReader) parseNginxFile(path string) ([]directive, error) {
	if err := f.pushFile(path); err != nil {
		return nil, err
	}
	defer f.popFile()
	text, err := f.readText(path)
	if err != nil {
		return nil, err
	}
	p := &nginxParser{files: f, path: path, lexer: nginxLexer{rest: text, line: 1, atLineStart: true}, known: nginxDirectives()}
	return p.parseBlock(position{})
}

type nginxParser struct {
	files *fileReader
	path  string
	lexer nginxLexer
	known []string // directive names, for detecting a missing semicolon
	depth int
}

// parseBlock parses up to the brace that closes the block, or to the end of the file if opened is zero.
func (p *nginxParser) parseBlock(opened position) ([]directive, error) {
	if p.depth++; p.depth > maxDepth {
		return nil, opened.errorf("blocks are nested more than %d deep", maxDepth)
	}
	defer func() { p.depth-- }()
	var out []directive
	for {
		tok := p.lexer.nextToken()
		pos := position{p.path, tok.line}
		switch {
		case tok.kind == tokenEOF && p.lexer.rest != "":
			return nil, pos.errorf("the quote that begins here is never closed")
		case tok.kind == tokenEOF && opened.line > 0:
			return nil, opened.errorf("the { of this line is never closed; add its }")
		case tok.kind == tokenClose && opened.line == 0:
			return nil, pos.errorf("unmatched }; remove it, or add the missing {")
		case tok.kind == tokenEOF || tok.kind == tokenClose:
			return out, nil
		case tok.kind != tokenWord:
			return nil, pos.errorf("expected a directive, found %q", string(rune(tok.kind)))
		}
		if p.files.numDirectives++; p.files.numDirectives > maxDirectives {
			return nil, pos.errorf("there are more than %d directives", int(maxDirectives))
		}
		d, err := p.parseDirective(tok)
		if err != nil {
			return nil, err
		}
		if d.name != "include" {
			out = append(out, d)
			continue
		}
		included, err := p.expandInclude(d)
		if err != nil {
			return nil, err
		}
		out = append(out, included...)
	}
}

func (p *nginxParser) parseDirective(name nginxToken) (directive, error) {
	d := directive{name: name.text, pos: position{p.path, name.line}}
	for {
		switch tok := p.lexer.nextToken(); {
		case tok.kind == tokenSemicolon:
			return d, nil
		case tok.kind == tokenOpen && strings.HasSuffix(d.name, "_by_lua_block"):
			p.lexer.skipLuaBlock()
			return d, nil
		case tok.kind == tokenOpen:
			var err error
			d.block, err = p.parseBlock(d.pos)
			return d, err
		case tok.kind == tokenEOF && p.lexer.rest != "":
			return d, position{p.path, tok.line}.errorf("the quote that begins here is never closed")
		case tok.kind != tokenWord ||
			(tok.startsLine && slices.Contains(p.known, tok.text) && !strings.HasSuffix(d.name, "types")):
			return d, d.pos.errorf("%s has no ; at its end", excerptOf(d.name))
		default:
			d.args = append(d.args, tok.text)
		}
	}
}

// expandInclude tolerates missing stock NGINX files: they do not affect the import, and users often copy only their own files.
func (p *nginxParser) expandInclude(d directive) ([]directive, error) {
	paths, err := p.files.resolveInclude(p.files.baseDir, d)
	if err != nil {
		return nil, d.pos.wrapError(err)
	}
	var out []directive
	if dir := filepath.Dir(d.arg(0)); len(paths) == 0 && !strings.Contains(dir, "modules") {
		// An empty directory is normal, but a missing one may have contained access rules.
		matches, _ := p.files.resolveInclude(p.files.baseDir, directive{args: []string{dir}})
		if len(matches) == 1 && !stat.Exists(matches[0]) {
			out = append(out, d)
		}
	}
	for _, path := range paths {
		included, err := p.files.parseNginxFile(path)
		if errors.Is(err, fs.ErrNotExist) {
			if !slices.Contains(strings.Fields("mime.types proxy_params fastcgi_params fastcgi.conf uwsgi_params scgi_params "+
				"options-ssl-nginx.conf"), filepath.Base(path)) {
				d.args = []string{path}
				out = append(out, d) // keep the include, to be reported as missing later
			}
			continue
		}
		if err != nil {
			return nil, d.pos.wrapError(err)
		}
		out = append(out, included...)
	}
	return out, nil
}
