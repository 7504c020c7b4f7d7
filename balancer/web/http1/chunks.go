package http1

import "bytes"

const (
	maxChunkLineBytes = 4 << 10
	maxTrailerBytes   = 16 << 10
)

// ChunkDecoder decodes a chunked body (RFC 9112, 7.1). The zero value is ready to use.
type ChunkDecoder struct {
	// LargeTrailers raises the trailer limit to MaxInternal, for bodies from a worker or a peer.
	LargeTrailers bool

	remaining  int64 // bytes left in the current chunk
	state      chunkState
	lineLen    int
	sizeDigits int
	trailers   []byte
	lineStart  int // offset of the current line in trailers
}

type chunkState uint8

const (
	inSize   chunkState = iota
	inBlanks            // between the size and an extension
	inExtension
	inLineEnd // after the CR of the size line
	inData
	inDataEnd // after the data, before CR
	inDataLF
	inTrailers
	chunksDone
)

// Decode appends the chunk data in b to dst, which may be an earlier part of the same buffer. Once done, rest follows the body.
func (d *ChunkDecoder) Decode(dst, b []byte) (data, rest []byte, done bool, err *StatusError) {
	for len(b) > 0 && d.state != chunksDone {
		if d.state == inData {
			n := int(min(d.remaining, int64(len(b))))
			dst = append(dst, b[:n]...)
			b = b[n:]
			if d.remaining -= int64(n); d.remaining == 0 {
				d.state = inDataEnd
			}
			continue
		}
		if d.state == inTrailers {
			if b, err = d.readTrailers(b); err != nil {
				return dst, b, false, err
			}
			continue
		}
		if !d.parseFramingByte(b[0]) {
			return dst, b, false, badRequest("invalid chunked encoding")
		}
		b = b[1:]
	}
	return dst, b, d.state == chunksDone, nil
}

// parseFramingByte consumes one byte between two chunks and reports whether it is valid. Sizes have at most 15 digits, to fit an int64.
func (d *ChunkDecoder) parseFramingByte(c byte) bool {
	d.lineLen++
	switch d.state {
	case inSize:
		switch {
		case isHex(c) && d.sizeDigits < 15:
			d.sizeDigits++
			d.remaining = d.remaining<<4 | int64(hexValue(c))
		case d.sizeDigits == 0:
			return false
		case c == ';':
			d.state = inExtension
		case c == '\r':
			d.state = inLineEnd
		case c == ' ' || c == '\t':
			d.state = inBlanks
		default:
			return false
		}
	case inBlanks:
		if c == ';' {
			d.state = inExtension
		}
		return (c == ';' || c == ' ' || c == '\t') &&
			d.lineLen <= maxChunkLineBytes
	case inExtension:
		switch {
		case c == '\r':
			d.state = inLineEnd
		case (c < ' ' && c != '\t') ||
			c == 0x7f ||
			d.lineLen > maxChunkLineBytes:
			return false
		}
	case inLineEnd:
		if c != '\n' {
			return false
		}
		d.lineLen, d.sizeDigits = 0, 0
		if d.state = inData; d.remaining == 0 {
			d.state = inTrailers
		}
	case inDataEnd:
		d.state = inDataLF
		return c == '\r'
	case inDataLF:
		d.state, d.lineLen = inSize, 0
		return c == '\n'
	}
	return true
}

func (d *ChunkDecoder) readTrailers(b []byte) ([]byte, *StatusError) {
	for {
		i := bytes.IndexByte(b, '\n')
		if i < 0 {
			i = len(b) - 1
		}
		d.trailers = append(d.trailers, b[:i+1]...)
		b = b[i+1:]
		switch n := len(d.trailers); {
		case n > maxTrailerBytes && !d.LargeTrailers, n > MaxInternal:
			return b, badRequest("the trailers are too long")
		case n == 0 || d.trailers[n-1] != '\n':
			return b, nil
		case n-d.lineStart < 2 || d.trailers[n-2] != '\r':
			return b, badRequest("a line does not end with CR LF")
		case n-d.lineStart == 2:
			d.state = chunksDone
			_, err := d.parseTrailers()
			return b, err
		default:
			d.lineStart = n
		}
		if len(b) == 0 {
			return b, nil
		}
	}
}

func (d *ChunkDecoder) parseTrailers() ([]Header, *StatusError) {
	if d.LargeTrailers {
		return parseHeaders(d.trailers, nil, MaxInternal, true)
	}
	return parseHeaders(d.trailers, nil, MaxHeaders, false)
}

// Trailers returns a completed body's trailer lines, without framing and routing headers (RFC 9110, 6.5.1) or matches of a non-nil skip.
func (d *ChunkDecoder) Trailers(skip func(name []byte) bool) (out []byte) {
	all, _ := d.parseTrailers()
	for _, f := range all {
		if (&Message{}).isHopByHop(f.Name) ||
			Is(f.Name, "host") ||
			Is(f.Name, "trailer") ||
			(skip != nil && skip(f.Name)) {
			continue
		}
		out = appendHeader(out, f)
	}
	return out
}

func hexValue(c byte) byte {
	switch {
	case c <= '9':
		return c - '0'
	case c >= 'a':
		return c - 'a' + 10
	}
	return c - 'A' + 10
}

// The space, in bytes, that EncodeChunk needs before and after the data.
const (
	ChunkHeadroom = 10
	ChunkTailroom = 2
)

// EncodeChunk frames the data in b[ChunkHeadroom:] in place and returns the chunk. b needs ChunkTailroom bytes of spare capacity.
func EncodeChunk(b []byte) []byte {
	n, pos := len(b)-ChunkHeadroom, ChunkHeadroom
	b = append(b, '\r', '\n')
	b[pos-1], b[pos-2] = '\n', '\r'
	pos -= 2
	for {
		pos--
		b[pos] = "0123456789abcdef"[n&15]
		if n >>= 4; n == 0 {
			return b[pos:]
		}
	}
}

// LastChunk and LastLine end a chunked body. Trailers go between them.
const (
	LastChunk = "0\r\n"
	LastLine  = "\r\n"
)
