package bundle

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"time"

	"meshnode/node/host/rights"
)

const (
	// readAhead is the number of files opened in advance. Reading one file at a time would leave the disk mostly idle.
	readAhead        = 32
	maxPrefetchBytes = 1 << 20
)

type concatReader struct {
	ctx       context.Context // stored because Read takes no context
	queue     chan chan prefetchedFile
	current   prefetchedFile
	remaining int64 // unread bytes of current
	files     []File
}

type prefetchedFile struct {
	index int // into concatReader.files
	data  []byte
	file  *os.File // set instead of data for a large file
	err   error
}

// newConcatReader reads files as one stream. Bytes appended since the listing are ignored; if a file shrank, its Size is updated.
func newConcatReader(ctx context.Context, dir string, files []File, edited map[string][]byte) *concatReader {
	c := &concatReader{ctx: ctx, queue: make(chan chan prefetchedFile, readAhead), files: files}
	go func() {
		defer close(c.queue)
		for i, f := range files {
			if !f.Mode.IsRegular() || f.Size == 0 {
				continue
			}
			result := make(chan prefetchedFile, 1)
			select {
			case c.queue <- result:
			case <-ctx.Done():
				return
			}
			if data, isEdited := edited[f.Path]; isEdited {
				result <- prefetchedFile{index: i, data: data}
				continue
			}
			go func() { result <- prefetchFile(filepath.Join(dir, filepath.FromSlash(f.Path)), i, f.Size) }()
		}
	}()
	return c
}

// editFiles keeps the edited contents in memory. Those files count as just changed, so that no cache stands in for them.
func (f *fileList) editFiles(isEdited func(string) bool, edit func(string, []byte) []byte, listedAt time.Time) error {
	f.edited = make(map[string][]byte)
	for i, file := range f.files {
		if !file.Mode.IsRegular() || file.Size > maxPrefetchBytes || !isEdited(file.Path) {
			continue
		}
		read := prefetchFile(filepath.Join(f.dir, filepath.FromSlash(file.Path)), i, file.Size)
		if read.err != nil {
			return read.err
		}
		content := edit(file.Path, read.data)
		f.edited[file.Path] = content
		f.bytes += int64(len(content)) - file.Size
		f.files[i].Size, f.stamps[i].Changed = int64(len(content)), listedAt.UnixNano()
	}
	return nil
}

func prefetchFile(name string, index int, size int64) prefetchedFile {
	f, err := rights.Open(name) // another user may have swapped in a symlink or FIFO since the listing
	if err != nil || size > maxPrefetchBytes {
		return prefetchedFile{index: index, file: f, err: err}
	}
	defer f.Close()
	data := make([]byte, size)
	n, err := io.ReadFull(f, data)
	if errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, io.EOF) {
		err = nil
	}
	return prefetchedFile{index: index, data: data[:n], err: err}
}

func (c *concatReader) Read(b []byte) (int, error) {
	for {
		switch {
		case len(c.current.data) > 0:
			n := copy(b, c.current.data)
			c.current.data = c.current.data[n:]
			return n, nil
		case c.current.file != nil:
			n, err := c.current.file.Read(b[:min(int64(len(b)), c.remaining)])
			if c.remaining -= int64(n); c.remaining == 0 || errors.Is(err, io.EOF) {
				c.files[c.current.index].Size -= c.remaining
				c.current.file.Close()
				c.current, err = prefetchedFile{}, nil
			}
			if n > 0 || err != nil {
				return n, err
			}
		default:
			if err := c.nextFile(); err != nil {
				return 0, err
			}
		}
	}
}

func (c *concatReader) nextFile() error {
	select {
	case result, ok := <-c.queue:
		if !ok && c.ctx.Err() != nil {
			return c.ctx.Err()
		}
		if !ok {
			return io.EOF
		}
		c.current = <-result
	case <-c.ctx.Done():
		return c.ctx.Err()
	}
	if c.current.err != nil {
		return c.current.err
	}
	f := &c.files[c.current.index]
	if c.current.file == nil {
		f.Size = int64(len(c.current.data))
	}
	c.remaining = f.Size
	return nil
}

// Close waits for pending prefetches and closes all files. Call it only after the context is done or all data has been read.
func (c *concatReader) Close() {
	if c.current.file != nil {
		c.current.file.Close()
	}
	for result := range c.queue {
		if pending := <-result; pending.file != nil {
			pending.file.Close()
		}
	}
}
