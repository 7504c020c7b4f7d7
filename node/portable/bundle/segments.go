package bundle

import (
	"context"
	"crypto/sha256"
	"fmt"
	"hash/crc32"
	"slices"
	"time"
)

// A large folder is split into segments: runs of files that share no chunk with other files. The cache records each segment's chunks, so
// the next deploy reads only the segments in which a file has changed.

const (
	// Folders smaller than minSegmentedBytes are fast to read, so they are neither segmented nor cached.
	minSegmentedBytes  = 16 << 20
	avgFilesPerSegment = 128
	// A file is cached only once its ctime is this old: with one-second timestamps, a second write could leave the ctime unchanged.
	minAgeCoarse = 2 * time.Second
	// minAgeFine is the equivalent for sub-second timestamps. It is short because a build often ends just before its deploy.
	minAgeFine = 10 * clockTick
)

type segment struct {
	files []File
	bytes int64
	key   string      // cache key, changes whenever a file does; empty if not cacheable
	refs  []*ChunkRef // its chunks; nil until read or found in the cache
}

// splitSegments groups the files, whose listing began at listedAt. Boundaries depend on path hashes, so a new file changes only one
// segment. A file larger than maxPrefetchBytes gets its own segment.
func (f *fileList) splitSegments(listedAt time.Time) (out []*segment) {
	if f.bytes < minSegmentedBytes {
		return []*segment{{files: f.files}}
	}
	start := 0
	for i, file := range f.files {
		if i == len(f.files)-1 || max(file.Size, f.files[i+1].Size) > maxPrefetchBytes ||
			crc32.ChecksumIEEE([]byte(file.Path))%avgFilesPerSegment == 0 {
			out = append(out, newSegment(f.files[start:i+1], f.stamps[start:i+1], listedAt))
			start = i + 1
		}
	}
	return out
}

func newSegment(files []File, stamps []fileStamp, listedAt time.Time) *segment {
	s, sum := &segment{files: files}, sha256.New()
	for i, f := range files {
		if !f.Mode.IsRegular() {
			continue
		}
		if age := listedAt.Sub(time.Unix(0, stamps[i].Changed)); age < minAgeFine || (stamps[i].isCoarse() && age < minAgeCoarse) {
			return s
		}
		s.bytes += f.Size
		fmt.Fprintf(sum, "%s\x00%d %d %d %d\x00", f.Path, f.Time, f.Size, stamps[i].Inode, stamps[i].Changed)
	}
	s.key = string(sum.Sum(nil))
	return s
}

// loadCachedRefs fills in a segment's refs from the cache if the destination still has all of the segment's chunks.
func (s Source) loadCachedRefs(ctx context.Context, segments []*segment) error {
	cache := loadCache[[]*ChunkRef](s.Cache)
	var names []Name
	for _, seg := range segments {
		for _, ref := range cache[seg.key] {
			names = append(names, ref.Name)
		}
	}
	isMissing := make(map[Name]bool)
	for batch := range slices.Chunk(names, maxBatchChunks) {
		missing, err := s.Missing(ctx, batch)
		if err != nil {
			return err
		}
		for _, name := range missing {
			isMissing[name] = true
		}
	}
	for _, seg := range segments {
		if refs := cache[seg.key]; !slices.ContainsFunc(refs, func(ref *ChunkRef) bool { return isMissing[ref.Name] }) {
			seg.refs = refs
		}
	}
	return nil
}

func (s Source) storeContents(ctx context.Context, f *fileList, listedAt time.Time) (out []ChunkRef, err error) {
	segments, useCache := f.splitSegments(listedAt), s.Cache != "" && f.bytes >= minSegmentedBytes
	if useCache {
		if err := s.loadCachedRefs(ctx, segments); err != nil {
			return nil, err
		}
	}
	total := f.bytes
	for _, seg := range segments {
		if seg.refs != nil {
			total -= seg.bytes
		}
	}
	sp, ctx := newSplitter(ctx, s, total)
	for _, seg := range segments {
		if seg.refs == nil && err == nil {
			readCtx, cancel := context.WithCancel(ctx)
			r := newConcatReader(readCtx, f.dir, seg.files, f.edited)
			seg.refs, err = sp.splitStream(ctx, r)
			cancel()
			r.Close()
		}
	}
	if err := sp.flushAndWait(ctx, err); err != nil {
		return nil, err
	}
	cache := make(map[string][]*ChunkRef)
	for _, seg := range segments {
		for _, ref := range seg.refs {
			out = append(out, *ref)
		}
		if seg.key != "" {
			cache[seg.key] = seg.refs
		}
	}
	if useCache {
		_ = saveCache(s.Cache, cache) // on failure, the next deploy rereads all files
	}
	return out, nil
}
