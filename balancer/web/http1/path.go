package http1

// NormalizePath returns the form of path used for routing: %XX is decoded, and empty, "." and ".." segments are resolved (RFC 3986, 6.2.2).
// %2F also separates segments, as it does in many programs. The result is path itself, or else is appended to b.
func NormalizePath(path, b []byte) []byte {
	if isNormalized(path) {
		return path
	}
	start := len(b)
	b = append(b, '/')
	for i := 0; i < len(path); i++ {
		c := path[i]
		if c == '%' &&
			i+2 < len(path) &&
			isHex(path[i+1]) &&
			isHex(path[i+2]) {
			c = hexValue(path[i+1])<<4 | hexValue(path[i+2])
			i += 2
		}
		if c == '/' {
			b = endSegment(b, start)
			continue
		}
		b = append(b, c)
	}
	last := len(b)
	if b = endSegment(b, start); len(b) == last+1 { // the path had no trailing slash
		b = b[:last]
	}
	return b[start:]
}

func isNormalized(path []byte) bool {
	for i, c := range path {
		if c == '%' ||
			(i > 0 &&
				path[i-1] == '/' &&
				(c == '/' || c == '.')) {
			return false
		}
	}
	return len(path) > 0 && path[0] == '/'
}

// endSegment ends the last segment of the path in b[start:] with a slash, or resolves it if it is empty, "." or "..".
func endSegment(b []byte, start int) []byte {
	slash := len(b) - 1
	for b[slash] != '/' {
		slash--
	}
	switch string(b[slash+1:]) {
	case "", ".":
		return b[:slash+1]
	case "..":
		if slash == start {
			return b[:slash+1]
		}
		for slash--; b[slash] != '/'; slash-- {
		}
		return b[:slash+1]
	}
	return append(b, '/')
}

// Unescape appends path to b, decoding each %XX whose byte shouldDecode accepts; nil accepts all. b may be path[:0].
func Unescape(b, path []byte, shouldDecode func(byte) bool) []byte {
	for i := 0; i < len(path); i++ {
		c := path[i]
		if c == '%' &&
			i+2 < len(path) &&
			isHex(path[i+1]) &&
			isHex(path[i+2]) {
			if d := hexValue(path[i+1])<<4 | hexValue(path[i+2]); shouldDecode == nil || shouldDecode(d) {
				c, i = d, i+2
			}
		}
		b = append(b, c)
	}
	return b
}
