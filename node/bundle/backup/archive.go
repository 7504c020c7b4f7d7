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

// Names in a snapshot.
const (
	// Magic is the name of the first entry, and so the first bytes of the file.
	Magic = "meshnode-snapshot"
	// Configuration is the state of the store.
	Configuration = "configuration"
	// ChunksPrefix begins the entries that hold chunks of releases.
	ChunksPrefix = "chunks/"

	sharedPrefix = "shared/"
	summaryName  = "summary.json"
	checksumName = "checksum"
	format       = "1\n"
)

// maxNotes is how many warnings a snapshot keeps, and how many gaps of files.
const maxNotes = 100

// ErrDamaged says that a snapshot is not whole.
var ErrDamaged = errors.New("it is damaged or cut short")

// Summary is what a snapshot says of itself.
type Summary struct {
	Node    string   `json:"node"`
	Current bool     `json:"current"`           // a majority agreed on the configuration
	Notes   []string `json:"notes,omitempty"`   // warnings
	Missing []string `json:"missing,omitempty"` // what was asked for and is not in it
	// Sources are those of its projects. The configuration leaves them out, so that older versions read it.
	Sources map[string]spec.Source `json:"sources,omitempty"`
	// Data says where the cluster had written files, whether they are in the snapshot or not.
	Data spec.DataMap `json:"data,omitempty"`
	// Paths are the shared paths in a stream that a restore sends to a server.
	Paths []Path `json:"paths,omitzero"`
}

// Writer writes a snapshot. After an error it writes nothing more, and Close returns that error.
type Writer struct {
	Summary Summary

	buffer *bufio.Writer
	tar    *tar.Writer
	sum    hash.Hash
	copied []byte
	err    error
}

// NewWriter begins a snapshot.
func NewWriter(to io.Writer) *Writer {
	w := &Writer{buffer: bufio.NewWriterSize(to, 64<<10), sum: sha256.New(), copied: make([]byte, 64<<10)}
	w.tar = tar.NewWriter(w.buffer)
	_ = w.AddBytes(Magic, []byte(format)) // the next call returns the error
	return w
}

// Note adds a warning.
func (w *Writer) Note(format string, args ...any) {
	if len(w.Summary.Notes) < maxNotes {
		w.Summary.Notes = append(w.Summary.Notes, fmt.Sprintf(format, args...))
	}
}

// AddMissing records something that was asked for and is not in the snapshot.
func (w *Writer) AddMissing(what string) {
	if len(w.Summary.Missing) < maxNotes {
		w.Summary.Missing = append(w.Summary.Missing, what)
	}
}

// Add writes one entry. body has h.Size bytes.
func (w *Writer) Add(h *tar.Header, body io.Reader) error {
	if w.err != nil {
		return w.err
	}
	h.ModTime, h.Format = h.ModTime.Truncate(time.Second), tar.FormatUnknown
	hashHeader(w.sum, h)
	if w.err = w.tar.WriteHeader(h); w.err == nil && h.Size > 0 {
		_, w.err = io.CopyBuffer(io.MultiWriter(w.tar, w.sum), io.LimitReader(body, h.Size), w.copied)
	}
	return w.err
}

// AddBytes writes a small entry.
func (w *Writer) AddBytes(name string, body []byte) error {
	return w.Add(&tar.Header{Typeflag: tar.TypeReg, Name: name, Mode: 0o600, Size: int64(len(body)), ModTime: time.Now()},
		bytes.NewReader(body))
}

// Announce names the shared paths that follow. It writes an early summary, because older servers pass over that.
func (w *Writer) Announce(paths []Path) error {
	w.Summary.Paths = append([]Path{}, paths...)
	text, err := json.Marshal(w.Summary)
	if err != nil {
		return err
	}
	return w.AddBytes(summaryName, text)
}

// Append copies the entries, the warnings and the gaps of another snapshot.
func (w *Writer) Append(other io.Reader) error {
	summary, err := Read(other, w.Add)
	for _, note := range summary.Notes {
		w.Note("%s", note)
	}
	for _, gap := range summary.Missing {
		w.AddMissing(gap)
	}
	return err
}

// Close ends the snapshot. Without it the stream counts as cut short.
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

// Read calls visit for the configuration, each shared file and each entry of chunks. It returns visit's error as it is.
func Read(from io.Reader, visit func(h *tar.Header, body io.Reader) error) (summary Summary, err error) {
	err = read(from, &summary, visit)
	return summary, err
}

func read(from io.Reader, summary *Summary, visit func(h *tar.Header, body io.Reader) error) error {
	archive, sum := tar.NewReader(bufio.NewReaderSize(from, 64<<10)), sha256.New()
	for first := true; ; first = false {
		h, err := archive.Next()
		if err != nil {
			return damaged(err)
		}
		if first != (h.Name == Magic) || !filepath.IsLocal(h.Name) {
			return ErrDamaged
		}
		want := hex.EncodeToString(sum.Sum(nil))
		hashHeader(sum, h)
		body := io.TeeReader(damageReporter{archive}, sum)
		switch h.Name {
		case checksumName:
			return expectText(body, want, ErrDamaged)
		case Magic:
			err = expectText(body, format, errors.New("it is damaged, or was written by a newer version of meshnode"))
		case summaryName:
			err = damaged(json.NewDecoder(io.LimitReader(body, 16<<20)).Decode(summary))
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

func expectText(body io.Reader, want string, otherwise error) error {
	got, err := io.ReadAll(io.LimitReader(body, int64(len(want))+1))
	if err == nil && string(got) != want {
		return otherwise
	}
	return err
}

// damaged keeps an error of the disk or the network, which says more.
func damaged(err error) error {
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, tar.ErrHeader) ||
		errors.As(err, new(*json.SyntaxError)) {
		return ErrDamaged
	}
	return err
}

type damageReporter struct{ from io.Reader }

func (r damageReporter) Read(b []byte) (int, error) {
	n, err := r.from.Read(b)
	if errors.Is(err, io.ErrUnexpectedEOF) {
		err = ErrDamaged
	}
	return n, err
}

// SharedName is the name of a project's shared folder of one server.
func SharedName(server, project string) string { return sharedPrefix + server + "/" + project }

// SplitShared returns the parts of the name of a shared file; rel is empty for the project's folder itself.
func SplitShared(name string) (server, project, rel string, ok bool) {
	rest, ok := strings.CutPrefix(strings.TrimSuffix(name, "/"), sharedPrefix)
	server, rest, _ = strings.Cut(rest, "/")
	project, rel, _ = strings.Cut(rest, "/")
	return server, project, rel, ok && filepath.IsLocal(project) && project != "."
}
