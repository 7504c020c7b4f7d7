package http2

import (
	"bytes"

	"golang.org/x/net/http2/hpack"
)

// encoder compresses one connection's headers. Most repeat in every response, so caching their indexes saves two HPACK table lookups.
type encoder struct {
	inner *hpack.Encoder
	block *bytes.Buffer
	cache []indexedField // valid until the dynamic table changes
}

type indexedField struct {
	name, value string
	code        byte // the field's one-byte HPACK encoding
}

const maxCachedIndexes = 16

// lengthPrefix starts a never-indexed Content-Length (static table entry 28; RFC 7541, 6.2.3), which nearly every response has. Bypassing
// hpack is safe, because any table size update was written with the preceding pseudo-header.
const lengthPrefix = "\x1f\x0d"

func newEncoder(block *bytes.Buffer) encoder {
	return encoder{inner: hpack.NewEncoder(block), block: block}
}

func (e *encoder) writeField(f hpack.HeaderField) {
	if f.Name == "content-length" && len(f.Value) < 0x7f {
		e.block.Write(append(append(e.block.AvailableBuffer(), lengthPrefix[0], lengthPrefix[1], byte(len(f.Value))), f.Value...))
		return
	}
	for i := range e.cache {
		if k := &e.cache[i]; k.value == f.Value && k.name == f.Name {
			e.block.WriteByte(k.code)
			return
		}
	}
	start := e.block.Len()
	_ = e.inner.WriteField(f) // writing to memory cannot fail
	switch code := e.block.Bytes()[start:]; {
	case code[0]&0x80 != 0: // an index (RFC 7541, 6.1)
		if len(code) == 1 && len(e.cache) < maxCachedIndexes {
			e.cache = append(e.cache, indexedField{f.Name, f.Value, code[0]})
		}
	case code[0]&0x60 != 0: // a new entry or a new size, which moves or evicts the other entries (6.2.1, 6.3)
		e.clearCache()
	}
}

// isNeverIndexed reports whether a header stays out of the dynamic table, because it is secret or differs in each response.
func isNeverIndexed(name string) bool {
	switch name {
	case "set-cookie", "etag", "content-length", "content-range", "last-modified", "location":
		return true
	}
	return false
}

func (e *encoder) limitTable(size uint32) {
	e.inner.SetMaxDynamicTableSizeLimit(size)
	e.clearCache()
}

func (e *encoder) clearCache() {
	clear(e.cache)
	e.cache = e.cache[:0]
}
