package logs

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"slices"
	"time"

	"github.com/klauspost/compress/gzip"

	"meshnode/node/host/rights"
)

// Bounds of reading back (bytes).
const (
	plainStep = 64 << 10 // read at once
	gzipKept  = 4 << 20  // matches that one pass over a compressed file keeps; older ones need another pass
	maxStored = 1 << 20  // a line in a file that others write may be of any length; it is cut here
)

// back reads the matching lines of one file from the last to the first. It also returns the first line of each part
// that it reads, whether that matches or not: its time tells the caller how far back the search is.
type back struct {
	f     *os.File
	gz    bool
	size  int64  // on the disk
	off   int64  // the text before it has not been searched
	lines []byte // found and not returned yet

	hasBegun bool
}

func openBack(path string, gz bool) (*back, error) {
	f, err := rights.Open(path)
	if err != nil {
		return nil, err
	}
	size, err := f.Seek(0, io.SeekEnd)
	if err != nil {
		f.Close()
		return nil, err
	}
	b := &back{f: f, gz: gz, size: size, off: size}
	if gz {
		b.off = math.MaxInt64
	}
	return b, nil
}

func (b *back) close() { b.f.Close() }

// skipIfAfter passes over a file that has not been read yet, if its first line is later than until. Otherwise each part of a long period
// would read all the later ones again.
func (b *back) skipIfAfter(until time.Time) (isSkipped bool) {
	if b.hasBegun || until.IsZero() {
		return false
	}
	b.hasBegun = true
	var text io.Reader = io.NewSectionReader(b.f, 0, b.size)
	if b.gz {
		unpacked, err := gzip.NewReader(text)
		if err != nil {
			return false // the search reports it
		}
		text = unpacked
	}
	start := make([]byte, len(timeFormat)+1)
	n, _ := io.ReadFull(text, start) // without a time, the file is searched
	first, _ := cutTime(start[:n])
	if !first.After(until) {
		return false
	}
	b.off = 0
	return true
}

// prev returns the line before the one returned last. It is valid until the next call.
func (b *back) prev(s *search) (line []byte, ok bool, err error) {
	for len(b.lines) == 0 {
		switch {
		case b.off == 0:
			return nil, false, nil
		case b.gz:
			err = b.unpack(s)
		default:
			err = b.step(s)
		}
		if err != nil {
			return nil, false, fmt.Errorf("read %s: %w", b.f.Name(), err)
		}
	}
	body := bytes.TrimSuffix(b.lines, []byte("\n"))
	start := bytes.LastIndexByte(body, '\n') + 1
	b.lines = b.lines[:start]
	return body[start:], true, nil
}

// firstLine returns the length of a block's first line, with its end.
func firstLine(block []byte) int {
	if i := bytes.IndexByte(block, '\n'); i >= 0 {
		return i + 1
	}
	return len(block)
}

// step searches the whole lines of the block before off.
func (b *back) step(s *search) error {
	var block []byte
	for _, size := range []int64{plainStep, maxStored} {
		block = s.buffer[:min(size, b.off)]
		if _, err := b.f.ReadAt(block, b.off-int64(len(block))); errors.Is(err, io.EOF) { // emptied meanwhile
			b.off = 0
			return nil
		} else if err != nil {
			return err
		}
		if int64(len(block)) == b.off {
			break
		}
		if partial := firstLine(block); partial < len(block) {
			block = block[partial:]
			break
		}
	}
	b.off -= int64(len(block))
	first := firstLine(block)
	b.lines = s.filter.appendMatches(append(b.lines, block[:first]...), block[first:])
	return s.addProgress(int64(len(block)))
}

// unpack searches a compressed file from its beginning up to off, and keeps the last matches.
func (b *back) unpack(s *search) error {
	packed := io.NewSectionReader(b.f, 0, b.size)
	text, err := gzip.NewReader(packed)
	if err != nil {
		return err
	}
	var kept [][]byte  // the matches of each block that has some
	var starts []int64 // where these blocks begin
	var at, counted int64
	size := 0
	err = eachBlock(io.LimitReader(text, b.off), s.buffer, func(block []byte) error {
		first := 0
		if at == 0 {
			first = firstLine(block)
		}
		if lines := s.filter.appendMatches(slices.Clone(block[:first]), block[first:]); len(lines) > 0 {
			if lines[len(lines)-1] != '\n' { // a part of a long line must not run into the next match
				lines = append(lines, '\n')
			}
			kept, starts, size = append(kept, lines), append(starts, at), size+len(lines)
		}
		for size > gzipKept {
			size -= len(kept[0])
			kept, starts = slices.Delete(kept, 0, 1), starts[1:]
		}
		at += int64(len(block))
		before := counted
		if b.off == math.MaxInt64 { // only the first pass counts
			counted, _ = packed.Seek(0, io.SeekCurrent)
		}
		return s.addProgress(counted - before)
	})
	if b.lines, b.off = slices.Concat(kept...), 0; len(starts) > 0 {
		b.off = starts[0]
	}
	return err
}

// eachBlock passes a text on in blocks of whole lines. A line that is longer than the buffer comes in parts.
func eachBlock(r io.Reader, buffer []byte, take func(block []byte) error) error {
	for held := 0; ; {
		n, err := r.Read(buffer[held:])
		if err != nil && !errors.Is(err, io.EOF) {
			return err
		}
		held += n
		end := bytes.LastIndexByte(buffer[:held], '\n') + 1
		if err != nil || end == 0 && held == len(buffer) {
			end = held
		}
		if failed := take(buffer[:end]); failed != nil || err != nil {
			return failed
		}
		held = copy(buffer, buffer[end:held])
	}
}
