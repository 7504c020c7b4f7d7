package http2

import (
	"bytes"
	"hash/maphash"
	"net/textproto"
	"strings"

	"golang.org/x/net/http2/hpack"
)

// fieldCache converts HTTP/1.1 header lines to HPACK fields. Most lines repeat across responses and then need no allocation. The cache is
// two-way set-associative, so two frequent lines with the same hash do not evict each other.
type fieldCache struct {
	seed maphash.Seed
	sets [128][2]cachedField // the newer line is first
}

type cachedField struct {
	line  string
	field hpack.HeaderField
}

// maxCachedLine limits each event loop's cache to about 512 KiB, but still fits a long Content-Security-Policy.
const maxCachedLine = 2 << 10

func (c *fieldCache) appendFields(fields []hpack.HeaderField, lines []byte) []hpack.HeaderField {
	if c.seed == (maphash.Seed{}) {
		c.seed = maphash.MakeSeed()
	}
	for line := range bytes.Lines(lines) {
		fields = append(fields, c.lookupOrParse(line))
	}
	return fields
}

func (c *fieldCache) lookupOrParse(line []byte) hpack.HeaderField {
	if len(line) > maxCachedLine {
		return parseField(string(line))
	}
	set := &c.sets[maphash.Bytes(c.seed, line)%uint64(len(c.sets))]
	switch string(line) {
	case set[0].line:
	case set[1].line:
		return set[1].field
	default:
		text := string(line)
		set[0], set[1] = cachedField{text, parseField(text)}, set[0]
	}
	return set[0].field
}

func parseField(line string) hpack.HeaderField {
	name, value, _ := strings.Cut(line, ":")
	name = strings.ToLower(name)
	return hpack.HeaderField{Name: name, Value: textproto.TrimString(value), Sensitive: isNeverIndexed(name)}
}
