package importer

import (
	"errors"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"

	"meshnode/node/host/stat"
)

// mark is what a word of an nginx.conf is beside text.
type mark byte

const (
	plain  mark = 0
	ends   mark = ';'
	opens  mark = '{'
	closes mark = '}'
	over   mark = '.' // the end of the file
)

// nginxWord is a word with its line.
type nginxWord struct {
	text  string
	mark  mark
	line  int
	first bool // it begins its line
}

// nginxText is an nginx.conf that is read word by word, as NGINX itself does it.
type nginxText struct {
	rest  string
	line  int
	fresh bool // nothing but blanks stands before rest on its line
}

// next is the next word. One that is cut off by the end of the file is over.
func (t *nginxText) next() nginxWord {
	t.skip()
	w := nginxWord{line: t.line, first: t.fresh}
	t.fresh = false
	if t.rest == "" {
		w.mark = over
		return w
	}
	switch c := t.rest[0]; c {
	case ';', '{', '}':
		w.mark, t.rest = mark(c), t.rest[1:]
		return w
	case '"', '\'':
		end := 1
		for end < len(t.rest) && t.rest[end] != c {
			if t.rest[end] == '\\' {
				end++
			}
			end++
		}
		if end >= len(t.rest) {
			w.mark = over
			return w
		}
		w.text = unescaped(t.rest[1:end])
		t.line += strings.Count(t.rest[:end], "\n")
		t.rest = t.rest[end+1:]
		return w
	}
	end := 0
	for end < len(t.rest) && !strings.ContainsRune(" \t\r\n;", rune(t.rest[end])) && (t.rest[end] != '{' || end > 0 && t.rest[end-1] == '$') {
		if t.rest[end] == '\\' && end+1 < len(t.rest) && t.rest[end+1] != '\n' {
			end++
		}
		end++
	}
	end = min(end, len(t.rest))
	w.text, t.rest = unescaped(t.rest[:end]), t.rest[end:]
	return w
}

// skip passes over blanks and comments.
func (t *nginxText) skip() {
	for t.rest != "" {
		switch t.rest[0] {
		case '\n':
			t.line, t.fresh = t.line+1, true
		case ' ', '\t', '\r':
		case '#':
			end := strings.IndexByte(t.rest, '\n')
			if end < 0 {
				end = len(t.rest)
			}
			t.rest = t.rest[end:]
			continue
		default:
			return
		}
		t.rest = t.rest[1:]
	}
}

// unescaped takes out the backslashes that NGINX takes out; those of regular expressions stay.
func unescaped(s string) string {
	return strings.NewReplacer(`\\`, `\`, `\"`, `"`, `\'`, `'`, `\t`, "\t", `\r`, "\r", `\n`, "\n").Replace(s)
}

// skipCode passes over the rest of a block in another language.
func (t *nginxText) skipCode() {
	for depth := 1; t.rest != "" && depth > 0; t.rest = t.rest[1:] {
		switch t.rest[0] {
		case '{':
			depth++
		case '}':
			depth--
		case '\n':
			t.line++
		}
	}
}

// nginxFile reads a file with all that it includes.
func (f *files) nginxFile(path string) ([]directive, error) {
	if err := f.enter(path); err != nil {
		return nil, err
	}
	defer f.leave()
	text, err := f.text(path)
	if err != nil {
		return nil, err
	}
	p := &nginxParser{files: f, path: path, text: nginxText{rest: text, line: 1, fresh: true}, known: nginxNames()}
	return p.block(place{})
}

type nginxParser struct {
	files *files
	path  string
	text  nginxText
	known []string // names of directives
	depth int
}

// block reads directives up to the brace that closes what was opened at a place; none for the end of the file.
func (p *nginxParser) block(opened place) ([]directive, error) {
	if p.depth++; p.depth > maxDepth {
		return nil, opened.errorf("more than %d blocks stand in each other", maxDepth)
	}
	defer func() { p.depth-- }()
	var out []directive
	for {
		w := p.text.next()
		at := place{p.path, w.line}
		switch {
		case w.mark == over && p.text.rest != "":
			return nil, at.errorf("the quote that begins here is never closed")
		case w.mark == over && opened.line > 0:
			return nil, opened.errorf("the { of this line is never closed; add its }")
		case w.mark == closes && opened.line == 0:
			return nil, at.errorf("this } closes nothing; take it out, or add the { before it")
		case w.mark == over || w.mark == closes:
			return out, nil
		case w.mark != plain:
			return nil, at.errorf("%q stands where a directive begins", string(rune(w.mark)))
		}
		if p.files.parts++; p.files.parts > maxParts {
			return nil, at.errorf("there are more than %d directives", int(maxParts))
		}
		d, err := p.directive(w)
		if err != nil {
			return nil, err
		}
		if d.name != "include" {
			out = append(out, d)
			continue
		}
		more, err := p.include(d)
		if err != nil {
			return nil, err
		}
		out = append(out, more...)
	}
}

// directive reads what follows its name.
func (p *nginxParser) directive(name nginxWord) (directive, error) {
	d := directive{name: name.text, at: place{p.path, name.line}}
	for {
		switch w := p.text.next(); {
		case w.mark == ends:
			return d, nil
		case w.mark == opens && strings.HasSuffix(d.name, "_by_lua_block"):
			p.text.skipCode()
			return d, nil
		case w.mark == opens:
			var err error
			d.block, err = p.block(d.at)
			return d, err
		case w.mark == over && p.text.rest != "":
			return d, place{p.path, w.line}.errorf("the quote that begins here is never closed")
		case w.mark != plain || w.first && slices.Contains(p.known, w.text) && !strings.HasSuffix(d.name, "types"):
			return d, d.at.errorf("%s has no ; at its end", shown(d.name))
		default:
			d.args = append(d.args, w.text)
		}
	}
}

// include reads the files that a directive names. Those that come with NGINX hold nothing that matters here, and may be missing: people copy their own
// files alone.
func (p *nginxParser) include(d directive) ([]directive, error) {
	paths, err := p.files.found(p.files.folder, d)
	if err != nil {
		return nil, d.at.locate(err)
	}
	var out []directive
	if folder := filepath.Dir(d.arg(0)); len(paths) == 0 && !strings.Contains(folder, "modules") {
		// An empty folder is usual. One that was not copied may have held access rules.
		there, _ := p.files.found(p.files.folder, directive{args: []string{folder}})
		if len(there) == 1 && !stat.Exists(there[0]) {
			out = append(out, d)
		}
	}
	for _, path := range paths {
		more, err := p.files.nginxFile(path)
		if errors.Is(err, fs.ErrNotExist) {
			if !slices.Contains(strings.Fields("mime.types proxy_params fastcgi_params fastcgi.conf uwsgi_params scgi_params options-ssl-nginx.conf"), filepath.Base(path)) {
				d.args = []string{path}
				out = append(out, d) // whoever walks over it says that it is missing
			}
			continue
		}
		if err != nil {
			return nil, d.at.locate(err)
		}
		out = append(out, more...)
	}
	return out, nil
}
