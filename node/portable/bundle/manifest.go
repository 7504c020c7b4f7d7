//go:build linux && !client

package bundle

import (
	"encoding/binary"
	"strings"
)

// A manifest records each file that Unpack wrote to a folder. It is binary for speed, as a deploy reads three manifests. After the header
// line, each file has: path length (u32); inode, size, ctime and mtime (u64 each); content ID; and path.
const (
	manifestHeader = "ledger 1\n"
	entryFixedSize = 4 + 4*8 + len(Name{})
)

type manifestEntry struct {
	Contents Name      // content ID; equal for files that cover the same range of the same chunks
	Stamp    fileStamp // detects later changes to the file
	Time     int64     // mtime in Unix milliseconds
}

func appendManifestEntry(b []byte, path string, e manifestEntry) []byte {
	b = binary.BigEndian.AppendUint32(b, uint32(len(path)))
	for _, n := range []uint64{e.Stamp.Inode, uint64(e.Stamp.Size), uint64(e.Stamp.Changed), uint64(e.Time)} {
		b = binary.BigEndian.AppendUint64(b, n)
	}
	return append(append(b, e.Contents[:]...), path...)
}

// loadManifest maps each file's path to value(entry). It returns nil if the manifest is missing or has an unknown format.
func loadManifest[V any](path string, value func(manifestEntry) V) map[string]V {
	data := readChecksummed(path)
	text := string(data) // one allocation backs all paths
	if !strings.HasPrefix(text, manifestHeader) {
		return nil
	}
	files := make(map[string]V, len(data)/(2*entryFixedSize))
	for pos := len(manifestHeader); pos < len(data); {
		entry := data[pos:]
		if len(entry) < entryFixedSize || int64(binary.BigEndian.Uint32(entry)) > int64(len(entry)-entryFixedSize) {
			return nil
		}
		field := func(i int) int64 { return int64(binary.BigEndian.Uint64(entry[4+8*i:])) }
		end := pos + entryFixedSize + int(binary.BigEndian.Uint32(entry))
		files[text[pos+entryFixedSize:end]] = value(manifestEntry{Contents: Name(entry[entryFixedSize-len(Name{}):]),
			Stamp: fileStamp{Inode: uint64(field(0)), Size: field(1), Changed: field(2)}, Time: field(3)})
		pos = end
	}
	return files
}
