package http2

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"golang.org/x/net/http2/hpack"
)

// Remembered indexes must follow every insertion, eviction and size change of the dynamic table.
func TestEncoderWritesWhatTheLibraryWrites(t *testing.T) {
	var got, want bytes.Buffer
	e, library := newEncoder(&got), hpack.NewEncoder(&want)
	random := rand.New(rand.NewPCG(1, 2))
	names := []string{":status", "server", "x-a", "x-b", "etag", "set-cookie"}
	remembered, size := 0, uint32(hpackTableSize)
	for i := range 50000 {
		if i%5000 == 4999 {
			size /= 2
			e.limitTable(size)
			library.SetMaxDynamicTableSizeLimit(size)
		}
		name, value := names[random.IntN(len(names))], strconv.Itoa(200+random.IntN(3))
		if random.IntN(30) == 0 {
			value += strings.Repeat("x", random.IntN(1500))
		}
		f := hpack.HeaderField{Name: name, Value: value, Sensitive: isNeverIndexed(name)}
		if slices.ContainsFunc(e.cache, func(k indexedField) bool { return k.name == name && k.value == value }) {
			remembered++
		}
		e.writeField(f)
		if err := library.WriteField(f); err != nil {
			t.Fatal(err)
		}
		if !bytes.Equal(got.Bytes(), want.Bytes()) {
			t.Fatalf("field %d, %.40v: got %x, want %x", i, f, got.Bytes(), want.Bytes())
		}
		got.Reset()
		want.Reset()
	}
	if remembered < 1000 {
		t.Errorf("only %d fields came from memory", remembered)
	}
}

func TestEncoderWritesContentLength(t *testing.T) {
	for _, value := range []string{"0", "1048576", strings.Repeat("0", 126), strings.Repeat("0", 127)} {
		var block bytes.Buffer
		e, want := newEncoder(&block), hpack.HeaderField{Name: "content-length", Value: value, Sensitive: true}
		e.writeField(want)
		if got, err := hpack.NewDecoder(hpackTableSize, nil).DecodeFull(block.Bytes()); err != nil || len(got) != 1 || got[0] != want {
			t.Errorf("%s: %v, %v", value, got, err)
		}
	}
}
