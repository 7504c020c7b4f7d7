package http2

import (
	"bytes"

	"golang.org/x/net/http2/hpack"
)

// encoder compresses the header fields of one connection. Most fields repeat in every answer. The encoder remembers their
// index, which saves the library's searches in two tables.
type encoder struct {
	library *hpack.Encoder
	block   *bytes.Buffer
	known   []knownField // valid until the dynamic table changes
}

type knownField struct {
	name, value string
	code        byte
}

// maxKnown limits the fields that a connection remembers. The library finds the others.
const maxKnown = 16

// lengthName begins a Content-Length that is never indexed: entry 28 of the static table (RFC 7541, 6.2.3). Nearly every
// answer has one. A pseudo-field precedes it, so the library has already written any change of the table's size.
const lengthName = "\x1f\x0d"

func newEncoder(block *bytes.Buffer) encoder {
	return encoder{library: hpack.NewEncoder(block), block: block}
}

func (e *encoder) write(f hpack.HeaderField) {
	if f.Name == "content-length" && len(f.Value) < 0x7f {
		e.block.Write(append(append(e.block.AvailableBuffer(), lengthName[0], lengthName[1], byte(len(f.Value))), f.Value...))
		return
	}
	for i := range e.known {
		if k := &e.known[i]; k.value == f.Value && k.name == f.Name {
			e.block.WriteByte(k.code)
			return
		}
	}
	start := e.block.Len()
	_ = e.library.WriteField(f) // it writes to memory
	switch code := e.block.Bytes()[start:]; {
	case code[0]&0x80 != 0: // an index (RFC 7541, 6.1)
		if len(code) == 1 && len(e.known) < maxKnown {
			e.known = append(e.known, knownField{f.Name, f.Value, code[0]})
		}
	case code[0]&0x60 != 0: // a new entry or a new size, which moves or evicts the other entries (6.2.1, 6.3)
		e.forget()
	}
}

// neverIndexed reports the fields that stay out of the dynamic table: secrets, and values that differ in each answer.
func neverIndexed(name string) bool {
	switch name {
	case "set-cookie", "etag", "content-length", "content-range", "last-modified", "location":
		return true
	}
	return false
}

func (e *encoder) limitTable(size uint32) {
	e.library.SetMaxDynamicTableSizeLimit(size)
	e.forget()
}

func (e *encoder) forget() {
	clear(e.known)
	e.known = e.known[:0]
}
