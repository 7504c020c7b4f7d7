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

// Limits on a bundle (a release's packed files).
const (
	// MaxFiles is the maximum number of files, folders and symlinks.
	MaxFiles = 300_000
	// MaxBytes is the maximum total size of the files.
	MaxBytes = 8 << 30
)

const formatVersion = 1

// Root holds a bundle's metadata and lists the chunks of its index. Chunks are named by hash; the root's name identifies the bundle.
type Root struct {
	Version   int             `json:"version"`
	Index     []Name          `json:"index"`
	Files     int             `json:"files"`                // number of regular files
	Bytes     int64           `json:"bytes"`                // total size of the files
	Native    []NativePackage `json:"native,omitempty"`     // packages with platform-specific code
	From      string          `json:"from,omitempty"`       // the repository or folder that was packed
	Start     bool            `json:"start,omitempty"`      // the start command comes from package.json
	Kind      string          `json:"kind,omitempty"`       // detected project type; empty if the operator chose the command
	BuildOn   string          `json:"build_on,omitempty"`   // the -build-on flag, remembered for the next deploy
	HasOutput bool            `json:"has_output,omitempty"` // the files include the output of a build
	Built     Built           `json:"built,omitzero"`
}

// Built records how a server made a bundle. It is zero for an uploaded bundle, and for one from an older server.
type Built struct {
	Sources     string   `json:"sources"`                // name of the uploaded bundle
	NodeJS      string   `json:"nodejs,omitempty"`       // the downloaded version; empty = the server's was used
	NodeAliases []string `json:"node_aliases,omitempty"` // those that stood for the version, like lts/*
}

// Index lists the files of a bundle and the chunks that hold their contents.
type Index struct {
	Files []File     `json:"files"` // each entry comes after its parent folder
	Data  []ChunkRef `json:"data"`  // the concatenated file contents, in order
}

// File is a regular file, a folder or a symlink.
type File struct {
	Path string      `json:"p"`           // relative, slash-separated
	Mode fs.FileMode `json:"m"`           // type and permission bits
	Size int64       `json:"s,omitempty"` // in bytes; regular files only
	// Time is the mtime in Unix milliseconds. It must match on all servers, since HTTP cache validation uses mtime and size.
	Time int64  `json:"t,omitempty"`
	Link string `json:"l,omitempty"` // symlink target
}

// Modified returns f.Time as a time.Time.
func (f File) Modified() time.Time { return time.UnixMilli(f.Time) }

// ChunkRef is the name of a chunk and its uncompressed size in bytes.
type ChunkRef struct {
	Name Name `json:"n"`
	Size int  `json:"s"`
}

func parseRoot(data []byte) (Root, error) {
	var r Root
	if err := json.Unmarshal(data, &r); err != nil {
		return r, fmt.Errorf("the root of the bundle cannot be read: %w", err)
	}
	switch {
	case r.Version != formatVersion:
		return r, fmt.Errorf("the bundle has format %d, and this version of meshnode reads %d: upgrade this server", r.Version,
			formatVersion)
	case r.Files < 0 ||
		r.Files > MaxFiles ||
		r.Bytes < 0 ||
		r.Bytes > MaxBytes ||
		len(r.Index) == 0:
		return r, errors.New("the root of the bundle exceeds the limits")
	}
	return r, nil
}

func parseIndex(data []byte, r Root) (Index, error) {
	var x Index
	if err := json.Unmarshal(data, &x); err != nil {
		return x, fmt.Errorf("the index of the bundle cannot be read: %w", err)
	}
	return x, x.validateEntries(r)
}

// validateEntries rejects entries that are invalid or could write outside the target folder: escaping paths, files below a symlink and
// duplicates. The totals must match the root, because the free space check relies on them.
func (x Index) validateEntries(r Root) error {
	if len(x.Files) > MaxFiles {
		return fmt.Errorf("the bundle has %d files and folders, at most %d are allowed", len(x.Files), MaxFiles)
	}
	folders := map[string]bool{".": true}
	seen := make(map[string]bool, len(x.Files))
	var files int
	var bytes, sum int64
	for _, f := range x.Files {
		switch kind := f.Mode.Type(); {
		case !fs.ValidPath(f.Path) || f.Path == "." || strings.ContainsRune(f.Path, 0):
			return fmt.Errorf("the bundle has an invalid file path: %q", f.Path)
		case !folders[path.Dir(f.Path)]:
			return fmt.Errorf("the bundle has a file without a parent folder: %q", f.Path)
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
	for _, ref := range x.Data {
		if ref.Size <= 0 || ref.Size > MaxChunk {
			return fmt.Errorf("the bundle has a chunk of %d bytes", ref.Size)
		}
		sum += int64(ref.Size)
	}
	if files != r.Files || bytes != r.Bytes || sum != bytes {
		return fmt.Errorf("the bundle promises %d files with %d bytes, lists %d with %d, and holds %d", r.Files, r.Bytes, files, bytes, sum)
	}
	return nil
}

// Names returns the names of all content chunks, without duplicates.
func (x Index) Names() []Name {
	seen := make(map[Name]bool, len(x.Data))
	var out []Name
	for _, ref := range x.Data {
		if !seen[ref.Name] {
			seen[ref.Name] = true
			out = append(out, ref.Name)
		}
	}
	return out
}
