package backup

import (
	"archive/tar"
	"bufio"
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"hash"
	"io"
	"path/filepath"
	"strings"
	"time"

	"meshnode/store/spec"
)

// Entry names in a snapshot, which is a tar archive.
const (
	// Magic is the name of the first entry, and so the first bytes of the file.
	Magic = "meshnode-snapshot"
	// Configuration is the entry that holds the state of the cluster store.
	Configuration = "configuration"
	// ChunksPrefix is the name prefix of entries that hold release chunks.
	ChunksPrefix = "chunks/"

	sharedPrefix  = "shared/"
	summaryName   = "summary.json"
	checksumName  = "checksum"
	formatVersion = "1\n"
)

const maxSummaryItems = 100

// ErrDamaged reports a truncated or corrupt snapshot.
var ErrDamaged = errors.New("it is damaged or cut short")

// Summary is a snapshot's metadata.
type Summary struct {
	Node    string   `json:"node"`
	Current bool     `json:"current"`           // a majority agreed on the configuration
	Notes   []string `json:"notes,omitempty"`   // warnings
	Missing []string `json:"missing,omitempty"` // requested items that could not be saved
	// Sources are the folders that projects were deployed from.
	Sources map[string]spec.Source `json:"sources,omitempty"`
	// Data records which servers held app-written files, whether or not the snapshot includes the files.
	Data spec.DataMap `json:"data,omitempty"`
	// Dumps lists the databases in a file. A bucket has them beside the snapshot.
	Dumps []Dump `json:"dumps,omitempty"`
	// Paths lists the shared paths (app data that outlasts releases) in a stream sent to a server during a restore.
	Paths []Path `json:"paths,omitzero"`
}

// Writer writes a snapshot. After an error it writes nothing more, and Close returns that error.
type Writer struct {
	Summary Summary

	sink    Sink // takes the entries in place of the fields below
	buffer  *bufio.Writer
	tar     *tar.Writer
	sum     hash.Hash
	copyBuf []byte
	err     error
}

// NewWriter returns a Writer that writes a snapshot to dst.
func NewWriter(dst io.Writer) *Writer {
	w := &Writer{buffer: bufio.NewWriterSize(dst, 64<<10), sum: sha256.New(), copyBuf: make([]byte, 64<<10)}
	w.tar = tar.NewWriter(w.buffer)
	_ = w.AddBytes(Magic, []byte(formatVersion)) // the next call returns the error
	return w
}

// Sink takes the files of a Writer one by one, and knows those of an earlier run.
type Sink interface {
	// Keep takes a regular file without its content, if that is as it was. The header has the time of the last change.
	Keep(h *tar.Header) (isKept bool)
	// KeepFormer takes a file as it was, if the sink has it.
	KeepFormer(name string)
	// Add takes an entry. It replaces the one before it, if that has the same name.
	Add(h *tar.Header, body io.Reader) error
}

// NewSinkWriter returns a Writer that makes no archive, and needs no Close.
func NewSinkWriter(sink Sink) *Writer { return &Writer{sink: sink} }

// AddWarning adds a warning to the summary.
func (w *Writer) AddWarning(format string, args ...any) {
	if len(w.Summary.Notes) < maxSummaryItems {
		w.Summary.Notes = append(w.Summary.Notes, fmt.Sprintf(format, args...))
	}
}

// AddMissing records a requested item that could not be saved.
func (w *Writer) AddMissing(item string) {
	if len(w.Summary.Missing) < maxSummaryItems {
		w.Summary.Missing = append(w.Summary.Missing, item)
	}
}

// Add writes one entry. body must provide h.Size bytes.
func (w *Writer) Add(h *tar.Header, body io.Reader) error {
	if w.err != nil {
		return w.err
	}
	if w.sink != nil {
		w.err = w.sink.Add(h, io.LimitReader(body, h.Size))
		return w.err
	}
	h.ModTime, h.Format = h.ModTime.Truncate(time.Second), tar.FormatUnknown
	hashHeader(w.sum, h)
	if w.err = w.tar.WriteHeader(h); w.err == nil && h.Size > 0 {
		_, w.err = io.CopyBuffer(io.MultiWriter(w.tar, w.sum), io.LimitReader(body, h.Size), w.copyBuf)
	}
	return w.err
}

// AddBytes writes a small entry.
func (w *Writer) AddBytes(name string, body []byte) error {
	return w.Add(&tar.Header{Typeflag: tar.TypeReg, Name: name, Mode: 0o600, Size: int64(len(body)), ModTime: time.Now()},
		bytes.NewReader(body))
}

// DeclarePaths lists the shared paths that follow. It writes them as an early summary entry.
func (w *Writer) DeclarePaths(paths []Path) error {
	w.Summary.Paths = append([]Path{}, paths...)
	text, err := json.Marshal(w.Summary)
	if err != nil {
		return err
	}
	return w.AddBytes(summaryName, text)
}

// Append copies the entries, warnings and missing items of another snapshot.
func (w *Writer) Append(other io.Reader) error {
	summary, err := Read(other, w.Add)
	for _, note := range summary.Notes {
		w.AddWarning("%s", note)
	}
	for _, item := range summary.Missing {
		w.AddMissing(item)
	}
	return err
}

// Close writes the summary and checksum. Without them, readers treat the stream as truncated.
func (w *Writer) Close() error {
	summary, err := json.Marshal(w.Summary)
	if err == nil {
		err = w.AddBytes(summaryName, summary)
	}
	if err == nil {
		err = w.AddBytes(checksumName, []byte(hex.EncodeToString(w.sum.Sum(nil))))
	}
	if err == nil {
		err = errors.Join(w.tar.Close(), w.buffer.Flush())
	}
	return err
}

func hashHeader(sum hash.Hash, h *tar.Header) {
	fmt.Fprintf(sum, "%q %q %d %d %d %d %q %q %d %d\n", h.Name, h.Linkname, h.Typeflag, h.Mode, h.Uid, h.Gid, h.Uname, h.Gname,
		h.ModTime.Unix(), h.Size)
}

// Read calls visit for the configuration, each shared file, and each piece of chunks or dumps. Errors from visit are returned unchanged.
func Read(src io.Reader, visit func(h *tar.Header, body io.Reader) error) (summary Summary, err error) {
	err = readArchive(src, &summary, visit)
	return summary, err
}

func readArchive(src io.Reader, summary *Summary, visit func(h *tar.Header, body io.Reader) error) error {
	archive, sum := tar.NewReader(bufio.NewReaderSize(src, 64<<10)), sha256.New()
	for first := true; ; first = false {
		h, err := archive.Next()
		if err != nil {
			return mapFormatError(err)
		}
		if first != (h.Name == Magic) || !filepath.IsLocal(h.Name) {
			return ErrDamaged
		}
		want := hex.EncodeToString(sum.Sum(nil))
		hashHeader(sum, h)
		body := io.TeeReader(truncationDetector{archive}, sum)
		switch h.Name {
		case checksumName:
			return expectText(body, want, ErrDamaged)
		case Magic:
			err = expectText(body, formatVersion, errors.New("it is damaged, or was written by a newer version of meshnode"))
		case summaryName:
			err = mapFormatError(json.NewDecoder(io.LimitReader(body, 16<<20)).Decode(summary))
		default:
			err = visit(h, body)
		}
		if err == nil {
			_, err = io.Copy(io.Discard, body)
		}
		if err != nil {
			return err
		}
	}
}

func expectText(body io.Reader, want string, mismatchErr error) error {
	got, err := io.ReadAll(io.LimitReader(body, int64(len(want))+1))
	if err == nil && string(got) != want {
		return mismatchErr
	}
	return err
}

// mapFormatError turns truncation and parse errors into ErrDamaged. Disk and network errors are more informative and are kept.
func mapFormatError(err error) error {
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, tar.ErrHeader) ||
		errors.As(err, new(*json.SyntaxError)) {
		return ErrDamaged
	}
	return err
}

type truncationDetector struct{ src io.Reader }

func (r truncationDetector) Read(b []byte) (int, error) {
	n, err := r.src.Read(b)
	if errors.Is(err, io.ErrUnexpectedEOF) {
		err = ErrDamaged
	}
	return n, err
}

// SharedName returns the entry name for a project's shared folder on a server.
func SharedName(server, project string) string { return sharedPrefix + server + "/" + project }

// SplitShared parses the entry name of a shared file. rel is empty for the project's folder itself.
func SplitShared(name string) (server, project, rel string, ok bool) {
	rest, ok := strings.CutPrefix(strings.TrimSuffix(name, "/"), sharedPrefix)
	server, rest, _ = strings.Cut(rest, "/")
	project, rel, _ = strings.Cut(rest, "/")
	return server, project, rel, ok && filepath.IsLocal(project) && project != "."
}
