package plaintext

import (
	"bytes"
	"encoding/binary"
	"unicode/utf16"
)

// ToUTF8 decodes text if it is UTF-16, and strips any byte order mark (BOM).
func ToUTF8(text []byte) []byte {
	if rest, hasBOM := bytes.CutPrefix(text, []byte("\xef\xbb\xbf")); hasBOM {
		return rest
	}
	var order binary.ByteOrder
	switch {
	case len(text) < 2 || len(text)%2 != 0:
		return text
	case text[0] == 0xff && text[1] == 0xfe, text[0] != 0 && text[1] == 0: // without a BOM, a zero byte reveals UTF-16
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
