//go:build linux && !client

package bundle

import (
	"crypto/sha256"
	"io"
)

// PackedFile is an entry of a bundle that can be read without unpacking the others.
type PackedFile struct {
	File
	start chunkReader
}

// SelectFiles returns the entries of a bundle whose paths are wanted, each after its folder.
func (s *ChunkStore) SelectFiles(name Name, isWanted func(path string) bool) (files []PackedFile, _ error) {
	_, index, err := s.Open(name)
	r := chunkReader{store: s, refs: index.Data}
	for _, f := range index.Files {
		if isWanted(f.Path) {
			files = append(files, PackedFile{File: f, start: r})
		}
		r.skipBytes(f.Size)
	}
	return files, err
}

// ID identifies the contents without reading them. Equal contents may have different IDs in two bundles.
func (f PackedFile) ID() Name { return f.start.contentID(f.Size) }

// CopyTo writes the contents.
func (f PackedFile) CopyTo(w io.Writer) error { return f.start.writeWith(w.Write, f.Size) }

// Sum returns the SHA-256 of the contents.
func (f PackedFile) Sum() (Name, error) {
	sum := sha256.New()
	err := f.CopyTo(sum)
	return Name(sum.Sum(nil)), err
}
