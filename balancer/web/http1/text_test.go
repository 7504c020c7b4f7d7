package http1

import (
	"bytes"
	"strings"
	"testing"
)

// The check reads eight bytes at a time, so each byte is tried at each position, and beside bytes that could carry into it.
func TestTextFindsEachControlCharacter(t *testing.T) {
	for _, filler := range []byte{'a', ' ', '\t', 0x7e, 0x80, 0xff} {
		for c := range 256 {
			for at := range 19 {
				b := bytes.Repeat([]byte{filler}, 19)
				b[at] = byte(c)
				if want := c == '\t' || (c >= ' ' && c != 0x7f); hasNoControlChars(b) != want {
					t.Fatalf("text(%q) is %v", b, !want)
				}
			}
		}
	}
}

func TestTokenCharacters(t *testing.T) {
	const all = "!#$%&'*+-.^_`|~0123456789abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ" // RFC 9110, 5.6.2
	for c := range 256 {
		if want := strings.IndexByte(all, byte(c)) >= 0; isTokenChar(byte(c)) != want {
			t.Errorf("isToken(%#x) is %v", c, !want)
		}
	}
}
