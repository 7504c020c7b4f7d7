package backup

import (
	"archive/tar"
	"bufio"
	"fmt"
	"io"
	"path"

	"meshnode/store/spec"
)

// dumpPieceBytes is the size of the entries into which a dump is cut: tar needs each size first, and no plain dump shall touch a disk.
const dumpPieceBytes = 1 << 20

// Dump is a database whose whole dump is in a snapshot.
type Dump struct {
	spec.DatabaseID
	App   string `json:"app"`   // the database's service
	Bytes int64  `json:"bytes"` // size of the dump
}

func (d Dump) folder() string { return "databases/" + d.App }

type dumpWriter struct {
	archive *Writer
	dump    Dump
	pieces  int
}

func (w *dumpWriter) Write(b []byte) (int, error) {
	w.pieces++
	err := w.archive.AddBytes(fmt.Sprintf("%s/%08d", w.dump.folder(), w.pieces), b)
	if err != nil {
		return 0, err
	}
	w.dump.Bytes += int64(len(b))
	return len(b), nil
}

// AddDump stores what write writes. The summary lists the dump only if write succeeds.
func (w *Writer) AddDump(dump Dump, write func(io.Writer) error) error {
	pieces := &dumpWriter{archive: w, dump: dump}
	buffer := bufio.NewWriterSize(pieces, dumpPieceBytes)
	err := write(buffer)
	if err != nil {
		return err
	}
	err = buffer.Flush()
	if err != nil {
		return err
	}
	w.Summary.Dumps = append(w.Summary.Dumps, pieces.dump)
	return nil
}

// NewDumpReader reads one dump of a snapshot that Read has verified.
func NewDumpReader(snapshot io.Reader, dump Dump) io.Reader {
	return io.LimitReader(&dumpReader{archive: tar.NewReader(snapshot), folder: dump.folder()}, dump.Bytes)
}

type dumpReader struct {
	archive *tar.Reader
	folder  string
	left    int64 // of the current piece
}

func (r *dumpReader) Read(b []byte) (int, error) {
	for r.left == 0 {
		h, err := r.archive.Next()
		if err != nil {
			return 0, mapFormatError(err)
		}
		if path.Dir(h.Name) == r.folder {
			r.left = h.Size
		}
	}
	n, err := io.ReadFull(r.archive, b[:min(int64(len(b)), r.left)])
	r.left -= int64(n)
	return n, mapFormatError(err)
}
