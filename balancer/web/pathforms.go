package web

import (
	"bytes"
	"slices"
	"unicode"
	"unicode/utf8"

	"meshnode/balancer/web/http1"
)

// pathForms bounds the ways in which a worker might interpret a path, so that access rules cannot be bypassed. Workers get the raw path,
// and frameworks differ: Express ignores case and keeps "..", URL parsers treat "\" as "/", and servlet containers drop ";x". Every such
// interpretation lies between literal and loose.
type pathForms struct {
	literal   []byte // as received, with only spaces and non-ASCII bytes decoded
	decoded   []byte // decoded twice, as by a framework and then by its app
	loose     []byte // lower-case segments without parameters, each preceded by one slash
	maySkip   bool   // some interpretation omits segments of loose
	hasDotDot bool   // some interpretation contains a ".." segment
	// pages are the HTML files that the path may resolve to: /a.html and /a/index.html for /a. Unused entries are empty.
	pages [2][]byte
}

func (p *pathForms) parsePath(path []byte, servesFiles bool) {
	p.literal = http1.Unescape(p.literal[:0], path, func(c byte) bool { return c == ' ' || c >= 0x80 })
	p.decoded = http1.Unescape(p.decoded[:0], path, nil)
	p.decoded = http1.Unescape(p.decoded[:0], p.decoded, nil)
	p.parseSegments()
	if p.pages[0], p.pages[1] = p.pages[0][:0], p.pages[1][:0]; servesFiles {
		p.resolvePages(http1.NormalizePath(path, nil))
	}
}

// resolvePages mirrors how meshnode's file server maps a normalized path to HTML files.
func (p *pathForms) resolvePages(normalized []byte) {
	base, isDir := bytes.CutSuffix(normalized, []byte{'/'})
	hasExt := bytes.IndexByte(base[bytes.LastIndexByte(base, '/')+1:], '.') >= 0
	if len(base) > 0 && !hasExt {
		p.pages[0] = append(append(p.pages[0], base...), ".html"...)
	}
	if isDir || !hasExt { // otherwise a directory would cause a redirect
		p.pages[1] = append(append(p.pages[1], base...), "/index.html"...)
	}
}

func isSeparator(c byte) bool { return c == '/' || c == '\\' }

func (p *pathForms) parseSegments() {
	rest := p.decoded
	p.loose, p.hasDotDot = p.loose[:0], false
	p.maySkip = len(rest) > 1 && isSeparator(rest[1]) // URL parsers read //x as a host
	for len(rest) > 0 {
		end := slices.IndexFunc(rest, isSeparator)
		if end < 0 {
			end = len(rest)
		}
		segment := rest[:end]
		rest = rest[min(end+1, len(rest)):]
		if cut := slices.IndexFunc(segment, isNameTerminator); cut >= 0 {
			segment, p.maySkip = segment[:cut], p.maySkip || len(rest) > 0
		}
		start := len(p.loose)
		p.loose = appendFolded(append(p.loose, '/'), segment)
		segment, p.loose = trimSpace(p.loose[start+1:]), p.loose[:start]
		switch string(segment) {
		case "", ".":
		case "..":
			p.maySkip, p.hasDotDot = true, true
		default:
			p.loose = append(append(p.loose, '/'), segment...)
		}
	}
}

// isNameTerminator reports whether some programs ignore what follows c in a segment.
func isNameTerminator(c byte) bool {
	return c == ';' ||
		c == 0 ||
		c == '?' ||
		c == '#'
}

// trimSpace removes the whitespace that Python, Java and JavaScript strip from a path, in Latin-1 and in UTF-8.
func trimSpace(b []byte) []byte {
	for len(b) > 0 && b[0] <= ' ' {
		b = b[1:]
	}
	// 0x85 and 0xa0 are NEL and no-break space; 0xc2 is their UTF-8 lead byte.
	for n := len(b) - 1; n >= 0 &&
		(b[n] <= ' ' ||
			b[n] == 0x85 ||
			b[n] == 0xa0 ||
			b[n] == 0xc2); n-- {
		b = b[:n]
	}
	return b
}

// appendFolded appends text in lower case. Unicode variants such as the Kelvin sign also fold to ASCII, as in JavaScript.
func appendFolded(b, text []byte) []byte {
	for len(text) > 0 {
		r, n := utf8.DecodeRune(text)
		switch {
		case r >= 'A' && r <= 'Z':
			b = append(b, byte(r)+'a'-'A')
		case n == 1:
			b = append(b, text[0])
		default:
			b = utf8.AppendRune(b, unicode.ToLower(unicode.ToUpper(r)))
		}
		text = text[n:]
	}
	return b
}

func (prefix pathPrefix) toLoose() pathPrefix {
	var p pathForms
	p.parsePath([]byte(prefix.text), false)
	return pathPrefix{string(p.loose), prefix.kind}
}

// mayMatch reports whether some interpretation of the path matches location.
func (p *pathForms) mayMatch(location prefixRoute) bool {
	return location.loose.matchesPath(p.loose) || (p.maySkip && location.loose.occursIn(p.loose)) ||
		location.matchesPath(p.pages[0]) || location.matchesPath(p.pages[1])
}

// occursIn reports whether path contains the prefix's segments in order, possibly with gaps. With '*', the last may match partially.
func (p pathPrefix) occursIn(path []byte) bool {
	wanted := p.text
	for segment := range bytes.SplitSeq(path, []byte{'/'}) {
		if wanted == "" {
			break
		}
		switch n := 1 + len(segment); {
		case len(wanted) >= n &&
			wanted[1:n] == string(segment) &&
			(len(wanted) == n || wanted[n] == '/'):
			wanted = wanted[n:]
		case p.kind == '*' && len(wanted) < n && wanted[1:] == string(segment[:len(wanted)-1]):
			wanted = ""
		}
	}
	return wanted == ""
}

// alwaysMatches reports whether every interpretation of the path matches prefix.
func (p *pathForms) alwaysMatches(prefix pathPrefix) bool {
	return prefix == pathPrefix{} || (!p.hasDotDot && prefix.matchesPath(p.literal))
}

func (p *pathForms) mayMatchGlobs(g globs) bool {
	return g.matchesPath(p.loose) || g.matchesPath(p.decoded) || g.matchesPath(p.literal)
}

func (p *pathForms) alwaysMatchesGlobs(g globs) bool {
	return !p.maySkip &&
		g.matchesPath(p.loose) &&
		g.matchesPath(p.decoded) &&
		g.matchesPath(p.literal)
}

func (p *pathForms) pageMatchesGlobs(g globs) bool {
	return g.matchesPath(p.pages[0]) || g.matchesPath(p.pages[1])
}
