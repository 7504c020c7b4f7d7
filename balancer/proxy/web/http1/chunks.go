package http1

import "bytes"

// Bounds of what stands between the chunks of a body (bytes).
const (
	maxChunkLine = 4 << 10
	maxTrailers  = 16 << 10
)

// Chunks reads a body that comes in chunks (RFC 9112, 7.1). The zero value is the beginning of one.
type Chunks struct {
	// Internal raises the limit on trailers to MaxInternal: they come from a worker or a peer.
	Internal bool

	left  int64 // of the present chunk
	state chunkState
	line  int    // bytes of the present line
	size  int    // digits of its size
	rest  []byte // fields behind the last chunk
	from  int    // where the last line of rest began that was looked at
}

type chunkState uint8

const (
	inSize   chunkState = iota
	inBlanks            // between the size and an extension
	inExtension
	inLineEnd // behind the CR of the line with the size
	inData
	inDataEnd // behind the data, before CR
	inDataLF
	inRest
	chunksOver
)

// Read appends the data of b to dst, which may be an earlier part of the same memory, and returns what follows the body. over means that the body has ended.
func (c *Chunks) Read(dst, b []byte) (data, after []byte, over bool, why *Refusal) {
	for len(b) > 0 && c.state != chunksOver {
		if c.state == inData {
			n := int(min(c.left, int64(len(b))))
			dst = append(dst, b[:n]...)
			b = b[n:]
			if c.left -= int64(n); c.left == 0 {
				c.state = inDataEnd
			}
			continue
		}
		if c.state == inRest {
			if b, why = c.trailers(b); why != nil {
				return dst, b, false, why
			}
			continue
		}
		if !c.step(b[0]) {
			return dst, b, false, bad("a chunk that is none")
		}
		b = b[1:]
	}
	return dst, b, c.state == chunksOver, nil
}

// step takes one character between the data of two chunks; false means that it does not belong there.
func (c *Chunks) step(x byte) bool {
	c.line++
	switch c.state {
	case inSize:
		switch {
		case hex(x) && c.size < 15:
			c.size++
			c.left = c.left<<4 | int64(digit(x))
		case c.size == 0:
			return false
		case x == ';':
			c.state = inExtension
		case x == '\r':
			c.state = inLineEnd
		case x == ' ' || x == '\t':
			c.state = inBlanks
		default:
			return false
		}
	case inBlanks:
		if x == ';' {
			c.state = inExtension
		}
		return (x == ';' || x == ' ' || x == '\t') && c.line <= maxChunkLine
	case inExtension:
		switch {
		case x == '\r':
			c.state = inLineEnd
		case x < ' ' && x != '\t' || x == 0x7f || c.line > maxChunkLine:
			return false
		}
	case inLineEnd:
		if x != '\n' {
			return false
		}
		c.line, c.size = 0, 0
		if c.state = inData; c.left == 0 {
			c.state = inRest
		}
	case inDataEnd:
		c.state = inDataLF
		return x == '\r'
	case inDataLF:
		c.state, c.line = inSize, 0
		return x == '\n'
	}
	return true
}

// trailers takes the fields behind the last chunk, up to the empty line.
func (c *Chunks) trailers(b []byte) ([]byte, *Refusal) {
	for {
		i := bytes.IndexByte(b, '\n')
		if i < 0 {
			i = len(b) - 1
		}
		c.rest = append(c.rest, b[:i+1]...)
		b = b[i+1:]
		switch n := len(c.rest); {
		case n > maxTrailers && !c.Internal, n > MaxInternal:
			return b, bad("too much behind the last chunk")
		case n == 0 || c.rest[n-1] != '\n':
			return b, nil
		case n-c.from < 2 || c.rest[n-2] != '\r':
			return b, bad("a line does not end with CR LF")
		case n-c.from == 2:
			c.state = chunksOver
			_, why := c.fields()
			return b, why
		default:
			c.from = n
		}
		if len(b) == 0 {
			return b, nil
		}
	}
}

func (c *Chunks) fields() ([]Field, *Refusal) {
	if c.Internal {
		return fields(c.rest, nil, MaxInternal, true)
	}
	return fields(c.rest, nil, MaxFields, false)
}

// Trailers are the fields behind the last chunk, as lines, once the body is over. Those that would frame or route a message are left out (RFC 9110, 6.5.1),
// and those that skip names; skip may be nil.
func (c *Chunks) Trailers(skip func(name []byte) bool) (out []byte) {
	all, _ := c.fields()
	for _, f := range all {
		if (&Head{}).own(f.Name) || Is(f.Name, "host") || Is(f.Name, "trailer") || skip != nil && skip(f.Name) {
			continue
		}
		out = appendField(out, f)
	}
	return out
}

func digit(x byte) byte {
	switch {
	case x <= '9':
		return x - '0'
	case x >= 'a':
		return x - 'a' + 10
	}
	return x - 'A' + 10
}

// Room is what AppendChunk needs before the data, and behind it (bytes).
const (
	RoomBefore = 10
	RoomAfter  = 2
)

// Chunk makes a chunk of the data in b[RoomBefore:], in place; b has room for RoomAfter more. The part of b that is the chunk is returned.
func Chunk(b []byte) []byte {
	n, at := len(b)-RoomBefore, RoomBefore
	b = append(b, '\r', '\n')
	b[at-1], b[at-2] = '\n', '\r'
	at -= 2
	for {
		at--
		b[at] = "0123456789abcdef"[n&15]
		if n >>= 4; n == 0 {
			return b[at:]
		}
	}
}

// LastChunk ends a body in chunks; fields may stand between its two parts.
const (
	LastChunk = "0\r\n"
	LastLine  = "\r\n"
)
