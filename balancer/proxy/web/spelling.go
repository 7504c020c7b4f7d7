package web

import (
	"bytes"
	"slices"
	"unicode"
	"unicode/utf8"

	"meshnode/balancer/proxy/web/http1"
)

// spelling holds the readings of a path. The worker gets the path as it came, and frameworks read it differently: Express
// ignores case and leaves ".." alone, URL parsers take "\" for "/", and servlet containers drop ";x". Every such reading lies
// between literal and loose.
type spelling struct {
	literal []byte // as it came, except for bytes that a client has to encode
	decoded []byte // decoded twice, as by a framework and then by its app
	loose   []byte // the bare segments in lower case, each behind one slash
	skips   bool   // some reading leaves out segments of loose
	climbs  bool   // some reading has the segment ".."
	// pages are the files that a site may serve for the path: /a.html and /a/index.html for /a. They are empty for other paths.
	pages [2][]byte
}

// read fills the spelling, and reuses its memory.
func (p *spelling) read(path []byte, servesFiles bool) {
	p.literal = http1.Unescape(p.literal[:0], path, func(c byte) bool { return c == ' ' || c >= 0x80 })
	p.decoded = http1.Unescape(p.decoded[:0], path, nil)
	p.decoded = http1.Unescape(p.decoded[:0], p.decoded, nil)
	p.readSegments()
	if p.pages[0], p.pages[1] = p.pages[0][:0], p.pages[1][:0]; servesFiles {
		p.readPages(http1.Plain(path, nil))
	}
}

// readPages follows our file server, which reads the plain form of a path.
func (p *spelling) readPages(plain []byte) {
	base, isFolder := bytes.CutSuffix(plain, []byte{'/'})
	hasEnding := bytes.IndexByte(base[bytes.LastIndexByte(base, '/')+1:], '.') >= 0
	if len(base) > 0 && !hasEnding {
		p.pages[0] = append(append(p.pages[0], base...), ".html"...)
	}
	if isFolder || !hasEnding { // else a folder answers with a redirect
		p.pages[1] = append(append(p.pages[1], base...), "/index.html"...)
	}
}

func isSeparator(c byte) bool { return c == '/' || c == '\\' }

func (p *spelling) readSegments() {
	rest := p.decoded
	p.loose, p.climbs = p.loose[:0], false
	p.skips = len(rest) > 1 && isSeparator(rest[1]) // a URL parser takes the first segment for a host
	for len(rest) > 0 {
		end := slices.IndexFunc(rest, isSeparator)
		if end < 0 {
			end = len(rest)
		}
		segment := rest[:end]
		rest = rest[min(end+1, len(rest)):]
		if cut := slices.IndexFunc(segment, endsName); cut >= 0 {
			segment, p.skips = segment[:cut], p.skips || len(rest) > 0
		}
		start := len(p.loose)
		p.loose = appendFolded(append(p.loose, '/'), segment)
		segment, p.loose = trimSpace(p.loose[start+1:]), p.loose[:start]
		switch string(segment) {
		case "", ".":
		case "..":
			p.skips, p.climbs = true, true
		default:
			p.loose = append(append(p.loose, '/'), segment...)
		}
	}
}

// endsName reports whether some programs ignore what follows c in a segment.
func endsName(c byte) bool { return c == ';' || c == 0 || c == '?' || c == '#' }

// trimSpace removes what Python, Java and JavaScript strip from a path, in Latin-1 and in UTF-8.
func trimSpace(b []byte) []byte {
	for len(b) > 0 && b[0] <= ' ' {
		b = b[1:]
	}
	for n := len(b) - 1; n >= 0 && (b[n] <= ' ' || b[n] == 0x85 || b[n] == 0xa0 || b[n] == 0xc2); n-- {
		b = b[:n]
	}
	return b
}

// appendFolded appends a text in lower case. The way over upper case also turns the Kelvin sign into k, as JavaScript does.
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

// loosen returns the prefix in the form of spelling.loose.
func (b pathPrefix) loosen() pathPrefix {
	var p spelling
	p.read([]byte(b.text), false)
	return pathPrefix{string(p.loose), b.mark}
}

// mayMatch reports whether some reading of the path lies in a location.
func (p *spelling) mayMatch(location prefixRoute) bool {
	return location.loose.holds(p.loose) || p.skips && location.loose.occursIn(p.loose) ||
		location.holds(p.pages[0]) || location.holds(p.pages[1])
}

// occursIn reports whether a path has the segments of the prefix in their order, with or without others between them.
func (b pathPrefix) occursIn(path []byte) bool {
	wanted := b.text
	for segment := range bytes.SplitSeq(path, []byte{'/'}) {
		if wanted == "" {
			break
		}
		switch n := 1 + len(segment); {
		case len(wanted) >= n && wanted[1:n] == string(segment) && (len(wanted) == n || wanted[n] == '/'):
			wanted = wanted[n:]
		case b.mark == '*' && len(wanted) < n && wanted[1:] == string(segment[:len(wanted)-1]):
			wanted = ""
		}
	}
	return wanted == ""
}

// mustMatch reports whether every reading of the path has a prefix.
func (p *spelling) mustMatch(prefix pathPrefix) bool {
	return prefix == pathPrefix{} || !p.climbs && prefix.holds(p.literal)
}

// mayName reports whether some reading of the path has one of the names.
func (p *spelling) mayName(g globs) bool {
	return g.hold(p.loose) || g.hold(p.decoded) || g.hold(p.literal)
}

// mustName reports whether every reading of the path has one of the names.
func (p *spelling) mustName(g globs) bool {
	return !p.skips && g.hold(p.loose) && g.hold(p.decoded) && g.hold(p.literal)
}

// namesPage reports whether a page that the path stands for has one of the names.
func (p *spelling) namesPage(g globs) bool { return g.hold(p.pages[0]) || g.hold(p.pages[1]) }
