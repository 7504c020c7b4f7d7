package bundle

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"strings"
	"time"
)

// Limits of a bundle.
const (
	// MaxFiles is the largest number of files, folders and links (count).
	MaxFiles = 300_000
	// MaxBytes is the largest size of all files together (bytes).
	MaxBytes = 8 << 30
)

// formVersion is the version of Root and Index that is written.
const formVersion = 1

// Root names the chunks of an index. Its own name stands for the bundle.
type Root struct {
	Version   int      `json:"version"`
	Index     []Name   `json:"index"`
	Files     int      `json:"files"` // Files is the number of files, without folders and links.
	Bytes     int64    `json:"bytes"` // Bytes is the size of them all.
	Native    []Native `json:"native,omitempty"`
	From      string   `json:"from,omitempty"`       // From names the repository or folder that was packed.
	Start     bool     `json:"start,omitempty"`      // Start: what runs is what the package.json in it starts.
	Kind      string   `json:"kind,omitempty"`       // Kind is the kind of project that has decided what runs; empty if the operator has.
	BuildOn   string   `json:"build_on,omitempty"`   // BuildOn is where the operator wants it built, for the next deploy to go by.
	HasOutput bool     `json:"has_output,omitempty"` // the files include the output of a build
}

// Index says what is in a bundle.
type Index struct {
	Files []File  `json:"files"` // Files are in an order in which each stands behind its folder.
	Data  []Piece `json:"data"`  // Data are the chunks that hold the contents of the files, one after the other.
}

// File is a file, a folder or a link.
type File struct {
	Path string      `json:"p"`           // Path is relative, with slashes.
	Mode fs.FileMode `json:"m"`           // Mode holds the permissions, and which of the three it is.
	Size int64       `json:"s,omitempty"` // Size of a file (bytes).
	// Time is when a file was changed, in milliseconds of Unix time: web servers tell browsers by it, and by the size, whether a file is still the same, so it must
	// be equal on all servers.
	Time int64  `json:"t,omitempty"`
	Link string `json:"l,omitempty"` // Link is where a link leads.
}

// Modified returns Time as a time.
func (f File) Modified() time.Time { return time.UnixMilli(f.Time) }

// Piece is a chunk of the contents, with its size (bytes).
type Piece struct {
	Name Name `json:"n"`
	Size int  `json:"s"`
}

// parseRoot reads a root.
func parseRoot(data []byte) (Root, error) {
	var r Root
	if err := json.Unmarshal(data, &r); err != nil {
		return r, fmt.Errorf("the root of the bundle cannot be read: %w", err)
	}
	switch {
	case r.Version != formVersion:
		return r, fmt.Errorf("the bundle has the form %d, and this version of meshnode reads %d: upgrade this server", r.Version,
			formVersion)
	case r.Files < 0 || r.Files > MaxFiles || r.Bytes < 0 || r.Bytes > MaxBytes || len(r.Index) == 0:
		return r, errors.New("the root of the bundle is beyond all limits")
	}
	return r, nil
}

// parseIndex reads an index and makes sure that all of it belongs into the folder that it is unpacked to.
func parseIndex(data []byte, r Root) (Index, error) {
	var x Index
	if err := json.Unmarshal(data, &x); err != nil {
		return x, fmt.Errorf("the index of the bundle cannot be read: %w", err)
	}
	return x, x.check(r)
}

// check refuses what no folder can hold, or only by writing beside it: a path that leads out, a file below a link, two of one name. The sizes must be those that
// the root promises, for by them it is decided whether there is room.
func (x Index) check(r Root) error {
	if len(x.Files) > MaxFiles {
		return fmt.Errorf("the bundle has %d files and folders, at most %d are allowed", len(x.Files), MaxFiles)
	}
	folders := map[string]bool{".": true}
	seen := make(map[string]bool, len(x.Files))
	var files int
	var bytes, held int64
	for _, f := range x.Files {
		switch kind := f.Mode.Type(); {
		case !fs.ValidPath(f.Path) || f.Path == "." || strings.ContainsRune(f.Path, 0):
			return fmt.Errorf("the bundle has a file that belongs nowhere: %q", f.Path)
		case !folders[path.Dir(f.Path)]:
			return fmt.Errorf("the bundle has a file in no folder of its own: %q", f.Path)
		case seen[f.Path]:
			return fmt.Errorf("the bundle has two files %q", f.Path)
		case kind == fs.ModeDir:
			folders[f.Path] = true
		case kind == 0 && f.Size >= 0 && f.Size <= MaxBytes:
			files, bytes = files+1, bytes+f.Size
		case kind != fs.ModeSymlink || f.Link == "":
			return fmt.Errorf("the bundle has something that is neither file, folder nor link: %q", f.Path)
		}
		seen[f.Path] = true
	}
	for _, p := range x.Data {
		if p.Size <= 0 || p.Size > MaxChunk {
			return fmt.Errorf("the bundle has a chunk of %d bytes", p.Size)
		}
		held += int64(p.Size)
	}
	if files != r.Files || bytes != r.Bytes || held != bytes {
		return fmt.Errorf("the bundle promises %d files with %d bytes, lists %d with %d, and holds %d", r.Files, r.Bytes, files, bytes, held)
	}
	return nil
}

// Names returns the names of all chunks of the contents, each once.
func (x Index) Names() []Name {
	seen := make(map[Name]bool, len(x.Data))
	var out []Name
	for _, p := range x.Data {
		if !seen[p.Name] {
			seen[p.Name] = true
			out = append(out, p.Name)
		}
	}
	return out
}
