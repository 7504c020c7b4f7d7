package bundle

import (
	"context"
	"crypto/sha256"
	"fmt"
	"hash/crc32"
	"slices"
	"time"
)

// A large folder is cut in segments: runs of files that share no chunk with other files. The cache has the chunks of
// each segment, so the next deploy reads only the segments in which a file has changed.

const (
	// segmentsFrom is the size from which a folder has segments and a cache (bytes). Smaller ones are read in no time.
	segmentsFrom = 16 << 20
	// segmentFiles is the mean number of files in a segment. A file above wholeFile is a segment of its own.
	segmentFiles = 128
	// settled is how old a change must be before it is cached. A file system with coarse times may give the next change
	// of a younger file the same time.
	settled = 2 * time.Second
	// settledFine is the same where times have fractions of a second. A build often ends just before its deploy.
	settledFine = 10 * clockTick
)

type segment struct {
	files  []File
	bytes  int64
	key    string // key changes with any of the files; empty = the segment is not cached.
	pieces []*Piece
}

// segments divides the files, which were listed from the given time on. Names decide where a segment ends, so a new
// file changes one segment alone.
func (f *folder) segments(listed time.Time) (out []*segment) {
	if f.bytes < segmentsFrom {
		return []*segment{{files: f.files}}
	}
	start := 0
	for i, file := range f.files {
		if i == len(f.files)-1 || max(file.Size, f.files[i+1].Size) > wholeFile ||
			crc32.ChecksumIEEE([]byte(file.Path))%segmentFiles == 0 {
			out = append(out, newSegment(f.files[start:i+1], f.stamps[start:i+1], listed))
			start = i + 1
		}
	}
	return out
}

func newSegment(files []File, stamps []stamp, listed time.Time) *segment {
	s, sum := &segment{files: files}, sha256.New()
	for i, f := range files {
		if !f.Mode.IsRegular() {
			continue
		}
		if age := listed.Sub(time.Unix(0, stamps[i].Changed)); age < settledFine || stamps[i].coarse() && age < settled {
			return s
		}
		s.bytes += f.Size
		fmt.Fprintf(sum, "%s\x00%d %d %d %d\x00", f.Path, f.Time, f.Size, stamps[i].Inode, stamps[i].Changed)
	}
	s.key = string(sum.Sum(nil))
	return s
}

// recall gives the segments their cached chunks, where the receiver still has all of them.
func (s Source) recall(ctx context.Context, segments []*segment) error {
	cache := loadTable[[]*Piece](s.Cache)
	var names []Name
	for _, seg := range segments {
		for _, p := range cache[seg.key] {
			names = append(names, p.Name)
		}
	}
	lacked := make(map[Name]bool)
	for some := range slices.Chunk(names, batchChunks) {
		missing, err := s.Missing(ctx, some)
		if err != nil {
			return err
		}
		for _, name := range missing {
			lacked[name] = true
		}
	}
	for _, seg := range segments {
		if pieces := cache[seg.key]; !slices.ContainsFunc(pieces, func(p *Piece) bool { return lacked[p.Name] }) {
			seg.pieces = pieces
		}
	}
	return nil
}

// contents hands on the chunks of all files, and returns them in their order.
func (s Source) contents(ctx context.Context, f *folder, listed time.Time) (out []Piece, err error) {
	segments, cached := f.segments(listed), s.Cache != "" && f.bytes >= segmentsFrom
	if cached {
		if err := s.recall(ctx, segments); err != nil {
			return nil, err
		}
	}
	total := f.bytes
	for _, seg := range segments {
		if seg.pieces != nil {
			total -= seg.bytes
		}
	}
	c, ctx := newCutter(ctx, s, total)
	for _, seg := range segments {
		if seg.pieces == nil && err == nil {
			reading, cancel := context.WithCancel(ctx)
			from := contentsOf(reading, f.dir, seg.files)
			seg.pieces, err = c.cut(ctx, from)
			cancel()
			from.Close()
		}
	}
	if err := c.finish(ctx, err); err != nil {
		return nil, err
	}
	cache := make(map[string][]*Piece)
	for _, seg := range segments {
		for _, p := range seg.pieces {
			out = append(out, *p)
		}
		if seg.key != "" {
			cache[seg.key] = seg.pieces
		}
	}
	if cached {
		_ = saveTable(s.Cache, cache) // without it the next deploy reads all files
	}
	return out, nil
}
