package http1

// Plain returns a path in the one form that decides whose it is: bytes that were written as %XX stand for themselves, there are no empty segments, and none of "." and ".." (RFC 3986, 6.2.2).
// It is the path itself where that has this form already, else it is appended to b. A %2F separates segments as well, for many programs take it so.
func Plain(path, b []byte) []byte {
	if isPlain(path) {
		return path
	}
	start := len(b)
	b = append(b, '/')
	for i := 0; i < len(path); i++ {
		c := path[i]
		if c == '%' && i+2 < len(path) && hex(path[i+1]) && hex(path[i+2]) {
			c = digit(path[i+1])<<4 | digit(path[i+2])
			i += 2
		}
		if c == '/' {
			b = endSegment(b, start)
			continue
		}
		b = append(b, c)
	}
	last := len(b)
	if b = endSegment(b, start); len(b) == last+1 { // the last segment had no slash behind it
		b = b[:last]
	}
	return b[start:]
}

// isPlain reports whether a path has nothing that Plain changes.
func isPlain(path []byte) bool {
	for i, c := range path {
		if c == '%' || i > 0 && path[i-1] == '/' && (c == '/' || c == '.') {
			return false
		}
	}
	return len(path) > 0 && path[0] == '/'
}

// endSegment takes a slash behind the path that begins at start.
func endSegment(b []byte, start int) []byte {
	at := len(b) - 1
	for b[at] != '/' {
		at--
	}
	switch string(b[at+1:]) {
	case "", ".":
		return b[:at+1]
	case "..":
		if at == start {
			return b[:at+1]
		}
		for at--; b[at] != '/'; at-- {
		}
		return b[:at+1]
	}
	return append(b, '/')
}

// Unescape appends a path with each %XX decoded that decodes accepts; nil accepts all. b may be the beginning of path.
func Unescape(b, path []byte, decodes func(byte) bool) []byte {
	for i := 0; i < len(path); i++ {
		c := path[i]
		if c == '%' && i+2 < len(path) && hex(path[i+1]) && hex(path[i+2]) {
			if d := digit(path[i+1])<<4 | digit(path[i+2]); decodes == nil || decodes(d) {
				c, i = d, i+2
			}
		}
		b = append(b, c)
	}
	return b
}
