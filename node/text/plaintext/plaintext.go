package plaintext

import (
	"bytes"
	"encoding/binary"
	"unicode/utf16"
)

// Of returns a text in UTF-8, without a byte order mark.
func Of(text []byte) []byte {
	if bare, marked := bytes.CutPrefix(text, []byte("\xef\xbb\xbf")); marked {
		return bare
	}
	var order binary.ByteOrder
	switch {
	case len(text) < 2 || len(text)%2 != 0:
		return text
	case text[0] == 0xff && text[1] == 0xfe, text[0] != 0 && text[1] == 0: // the second without a mark: no text has a zero byte
		order = binary.LittleEndian
	case text[0] == 0xfe && text[1] == 0xff, text[0] == 0 && text[1] != 0:
		order = binary.BigEndian
	default:
		return text
	}
	units := make([]uint16, len(text)/2)
	for i := range units {
		units[i] = order.Uint16(text[2*i:])
	}
	return bytes.TrimPrefix([]byte(string(utf16.Decode(units))), []byte("\ufeff"))
}
