package importer

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

type caddyToken struct {
	text     string
	line     int
	endsLine bool
	quoted   bool
}

func (tok caddyToken) isBrace(c string) bool { return tok.text == c && !tok.quoted }

// tokenizeCaddyfile splits text at whitespace as Caddy does. Quotes, backquotes and # are special only at the start of a token.
func tokenizeCaddyfile(path, text string) ([]caddyToken, error) {
	var out []caddyToken
	line := 1
	for i := 0; i < len(text); {
		switch c := text[i]; {
		case c == '\n':
			if len(out) > 0 {
				out[len(out)-1].endsLine = true
			}
			line++
			i++
		case strings.HasPrefix(text[i:], "\\\n"): // line continuation
			line++
			i += 2
		case c == ' ' || c == '\t' || c == '\r':
			i++
		case c == '#':
			for i < len(text) && text[i] != '\n' {
				i++
			}
		case c == '"' || c == '`':
			end := i + 1
			for end < len(text) && text[end] != c {
				if text[end] == '\\' && c == '"' {
					end++
				}
				end++
			}
			if end >= len(text) {
				return nil, position{path, line}.errorf("the quote that begins here is never closed")
			}
			word := text[i+1 : end]
			out = append(out, caddyToken{text: strings.ReplaceAll(word, `\"`, `"`), line: line, quoted: true})
			line += strings.Count(word, "\n")
			i = end + 1
		default:
			end := i
			for end < len(text) && !strings.ContainsRune(" \t\r\n", rune(text[end])) {
				end++
			}
			out = append(out, caddyToken{text: text[i:end], line: line})
			i = end
		}
	}
	if len(out) > 0 {
		out[len(out)-1].endsLine = true
	}
	return out, nil
}

// caddyParser builds directives from tokens. A directive is one line, optionally followed by a block.
type caddyParser struct {
	path   string
	tokens []caddyToken
	depth  int
}

// parseBlock parses up to the brace that closes the block, or to the end of the file if opened is zero.
func (p *caddyParser) parseBlock(opened position) ([]directive, error) {
	if p.depth++; p.depth > maxDepth {
		return nil, opened.errorf("blocks are nested more than %d deep", maxDepth)
	}
	defer func() { p.depth-- }()
	var out []directive
	for len(p.tokens) > 0 {
		first := p.tokens[0]
		pos := position{p.path, first.line}
		if first.isBrace("}") {
			p.tokens = p.tokens[1:]
			if opened.line == 0 {
				return nil, pos.errorf("unmatched }; remove it, or check that there is a space before its {")
			}
			return out, nil
		}
		d, err := p.parseDirective(pos)
		if err != nil {
			return nil, err
		}
		out = append(out, d)
	}
	if opened.line > 0 {
		return nil, opened.errorf("the { of this line is never closed; add its }")
	}
	return out, nil
}

// parseDirective parses one line and its block. A trailing comma continues the line, as in a list of site addresses.
func (p *caddyParser) parseDirective(pos position) (directive, error) {
	d := directive{pos: pos}
	for i := 0; len(p.tokens) > 0; i++ {
		tok := p.tokens[0]
		p.tokens = p.tokens[1:]
		if tok.isBrace("{") && tok.endsLine {
			var err error
			d.block, err = p.parseBlock(position{p.path, tok.line})
			if d.block == nil {
				d.block = []directive{}
			}
			return d, err
		}
		if i == 0 {
			d.name = tok.text
		} else {
			d.args = append(d.args, tok.text)
		}
		if tok.endsLine && (tok.quoted || !strings.HasSuffix(tok.text, ",")) {
			break
		}
	}
	return d, nil
}

var caddyEnvVarRE = regexp.MustCompile(`\{\$([A-Za-z0-9_]+)(:[^}]*)?\}`)

type caddyReader struct {
	files    *fileReader
	environ  []string
	snippets map[string][]directive
}

// parseFile expands environment variables first, as Caddy does. Unset variables stay in the text to be reported later.
func (r *caddyReader) parseFile(path string) ([]directive, error) {
	if err := r.files.pushFile(path); err != nil {
		return nil, err
	}
	defer r.files.popFile()
	text, err := r.files.readText(path)
	if err != nil {
		return nil, err
	}
	text = caddyEnvVarRE.ReplaceAllStringFunc(text, func(found string) string {
		m := caddyEnvVarRE.FindStringSubmatch(found)
		for _, v := range r.environ {
			if value, ok := strings.CutPrefix(v, m[1]+"="); ok && value != "" {
				return value
			}
		}
		if m[2] != "" {
			return m[2][1:]
		}
		return found
	})
	tokens, err := tokenizeCaddyfile(path, text)
	if err != nil {
		return nil, err
	}
	block, err := (&caddyParser{path: path, tokens: tokens}).parseBlock(position{})
	if err != nil {
		return nil, err
	}
	return r.expandImports(filepath.Dir(path), block)
}

// expandImports records snippet definitions and replaces each import or invoke with the snippet or files that it names.
func (r *caddyReader) expandImports(dir string, block []directive) ([]directive, error) {
	var out []directive
	for _, d := range block {
		if r.files.numDirectives++; r.files.numDirectives > maxDirectives {
			return nil, d.pos.errorf("there are more than %d directives", int(maxDirectives))
		}
		if name, ok := strings.CutPrefix(strings.TrimPrefix(d.name, "&"), "("); ok && d.block != nil {
			r.snippets[strings.TrimSuffix(name, ")")] = d.block
			continue
		}
		var err error
		if d.name != "import" && d.name != "invoke" {
			if d.block != nil {
				if d.block, err = r.expandImports(dir, d.block); d.block == nil {
					d.block = []directive{}
				}
			}
			out = append(out, d)
		} else {
			var imported []directive
			imported, err = r.expandImport(dir, d)
			out = append(out, imported...)
		}
		if err != nil {
			return nil, d.pos.wrapError(err)
		}
	}
	return out, nil
}

func (r *caddyReader) expandImport(dir string, d directive) ([]directive, error) {
	if slices.ContainsFunc(d.args, func(a string) bool { return len(a) > maxWordLen }) {
		return nil, fmt.Errorf("an argument is longer than %d bytes", maxWordLen)
	}
	if snippet, ok := r.snippets[d.arg(0)]; ok {
		name := "(" + d.arg(0) + ")"
		if err := r.files.pushFile(name); err != nil {
			return nil, err
		}
		defer r.files.popFile()
		return r.expandImports(dir, substituteArgs(snippet, d.restArgs()))
	}
	paths, err := r.files.resolveInclude(dir, d)
	if err != nil {
		return nil, err
	}
	var out []directive
	for _, path := range paths {
		imported, err := r.parseFile(path)
		if errors.Is(err, fs.ErrNotExist) {
			out = append(out, d) // keep the import, to be reported as missing later
			continue
		}
		if err != nil {
			return nil, err
		}
		out = append(out, substituteArgs(imported, d.restArgs())...)
	}
	return out, nil
}

var variadicArgsRE = regexp.MustCompile(`^\{args\[(\d{0,3}):\]\}$`)

// substituteArgs returns a copy of block with the {args...} placeholders replaced by the arguments of an import.
func substituteArgs(block []directive, args []string) []directive {
	var pairs []string
	for i, a := range args {
		n := strconv.Itoa(i)
		pairs = append(pairs, "{args["+n+"]}", a, "{args."+n+"}", a)
	}
	replacer := strings.NewReplacer(pairs...)
	out := make([]directive, len(block))
	for i, d := range block {
		out[i] = directive{name: replacer.Replace(d.name), pos: d.pos}
		for _, a := range d.args {
			if m := variadicArgsRE.FindStringSubmatch(a); m != nil {
				from, _ := strconv.Atoi(m[1]) // an omitted index is 0
				out[i].args = append(out[i].args, args[min(from, len(args)):]...)
				continue
			}
			out[i].args = append(out[i].args, replacer.Replace(a))
		}
		if d.block != nil {
			out[i].block = substituteArgs(d.block, args)
		}
	}
	return out
}

func unsetVariableNote(word string) string {
	if m := caddyEnvVarRE.FindStringSubmatch(word); m != nil {
		return fmt.Sprintf("%s is not set here; set it for this command: %s=... meshnode import", m[1], m[1])
	}
	return ""
}
