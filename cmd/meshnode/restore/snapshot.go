package restore

import (
	"archive/tar"
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"strings"

	"meshnode/node/host/stat"
	"meshnode/node/portable/api"
	"meshnode/node/portable/bundle/backup"
	"meshnode/store/fsm"
	"meshnode/store/spec"
)

// maxConfigBytes is larger than any configuration that a node can send.
const maxConfigBytes = 128 << 20

// Content summarizes a complete snapshot.
type Content struct {
	backup.Summary
	State        *spec.Cluster
	ReleaseBytes int64          // size of the releases' packed files
	Shared       []SharedFolder // app data that outlasts releases, by server and project
	Paths        []SharedPath   // the same data, by path
}

// SharedFolder is the saved content of one project's shared paths on one server.
type SharedFolder struct {
	Node    string `json:"node"`
	Project string `json:"project"`
	Files   int    `json:"files"`
	Bytes   int64  `json:"bytes"`
}

// scanSnapshot reads a whole snapshot archive and summarizes it. It passes each entry on to visit.
func scanSnapshot(r io.Reader, visit func(*tar.Header, io.Reader) error) (s Content, err error) {
	var declared []backup.Path
	var parseErr error // reported only if the archive itself is intact
	s.Summary, err = backup.Read(r, func(h *tar.Header, body io.Reader) error {
		node, project, rel, isShared := backup.SplitShared(h.Name)
		if isShared && backup.BeginsFoundData(h) {
			s.addFoundPath(declared, node, project, rel)
		}
		switch {
		case h.Name == backup.Configuration:
			raw, err := io.ReadAll(io.LimitReader(body, maxConfigBytes))
			if err != nil {
				return err
			}
			if s.State, parseErr = fsm.ReadSnapshot(raw); parseErr == nil {
				declared = listSharedRoots(s.State)
			}
			body = bytes.NewReader(raw)
		case strings.HasPrefix(h.Name, backup.ChunksPrefix):
			s.ReleaseBytes += h.Size
		case isShared && h.Typeflag != tar.TypeDir:
			if last := len(s.Shared) - 1; last < 0 || s.Shared[last].Node != node || s.Shared[last].Project != project {
				s.Shared = append(s.Shared, SharedFolder{Node: node, Project: project})
			}
			folder := &s.Shared[len(s.Shared)-1]
			folder.Files, folder.Bytes = folder.Files+1, folder.Bytes+h.Size
			s.countFile(declared, node, project, rel)
		}
		return visit(h, body)
	})
	if err == nil && s.State == nil && parseErr == nil {
		err = backup.ErrDamaged
	}
	return s, cmp.Or(err, parseErr)
}

// HasData reports whether the snapshot has anything that apps have written.
func (content Content) HasData() bool { return len(content.Shared)+len(content.Dumps) > 0 }

// Snapshot is an open, verified snapshot file. The caller must call Close.
type Snapshot struct {
	*os.File
	Content
	Info fs.FileInfo
	// Arguments names the snapshot in the commands that messages suggest.
	Arguments string

	archive *io.SectionReader
}

func hasMagic(r io.ReaderAt, magic string) bool {
	start := make([]byte, len(magic))
	n, _ := r.ReadAt(start, 0) // a read error resurfaces on the next read
	return string(start[:n]) == magic
}

// Identify tells from its first bytes whether a file is a snapshot's archive, and whether it is encrypted.
func Identify(path string) (isSnapshot, isEncrypted bool) {
	if !stat.IsRegular(path) { // opening a pipe could block, or end its writer
		return false, false
	}
	file, err := os.Open(path)
	if err != nil {
		return false, false
	}
	defer file.Close()
	isEncrypted = hasMagic(file, backup.EncryptedMagic)
	return isEncrypted || hasMagic(file, backup.Magic), isEncrypted
}

// OpenSnapshot opens and verifies a snapshot, which is an encrypted archive, a plain one, or a bare configuration.
func OpenSnapshot(ctx context.Context, path string, keys Keys) (*Snapshot, error) {
	info, err := os.Stat(path)
	if err != nil {
		return nil, err
	} else if !info.Mode().IsRegular() {
		return nil, fmt.Errorf("%s is not a regular file; a snapshot is checked before it is used, so it cannot come from a pipe", path)
	}
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	s := &Snapshot{File: file, Info: info, Arguments: api.ShellQuote(path), archive: io.NewSectionReader(file, 0, info.Size())}
	err = s.verify(ctx, keys)
	if err != nil {
		file.Close()
		return nil, fmt.Errorf("%s cannot be used: %w", path, err)
	}
	return s, nil
}

func (s *Snapshot) verify(ctx context.Context, keys Keys) (err error) {
	if hasMagic(s.archive, backup.EncryptedMagic) {
		s.archive, err = keys.decrypt(ctx, s.archive)
		if err != nil {
			return err
		}
	}
	switch {
	case hasMagic(s.archive, backup.Magic):
		s.Content, err = scanSnapshot(s.Reader(), func(*tar.Header, io.Reader) error { return nil })
		return err
	case hasMagic(s.archive, "\x1f\x8b"), hasMagic(s.archive, "\x28\xb5\x2f\xfd"):
		return errors.New("it is compressed; unpack it first, with gunzip or unzstd")
	case s.archive.Size() == 0:
		return errors.New("it is empty")
	case s.archive.Size() > maxConfigBytes:
		return errors.New("it is damaged, or not a meshnode snapshot")
	}
	raw, err := io.ReadAll(s.Reader())
	if err != nil {
		return err
	}
	s.State, err = fsm.ReadSnapshot(raw)
	return err
}

// Reader returns a new reader positioned at the start of the plain archive.
func (s *Snapshot) Reader() io.Reader { return io.NewSectionReader(s.archive, 0, s.archive.Size()) }

// OpenDump returns the dump of a database, or nil if the file has none.
func (s *Snapshot) OpenDump(id spec.DatabaseID) io.Reader {
	for _, dump := range s.Dumps {
		if dump.DatabaseID == id {
			return backup.NewDumpReader(s.Reader(), dump)
		}
	}
	return nil
}
