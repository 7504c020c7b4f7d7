package restore

import (
	"archive/tar"
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"strings"

	"meshnode/node/bundle/backup"
	"meshnode/store/fsm"
	"meshnode/store/spec"
)

// maxSnapshot is the largest configuration that is read, in bytes; one that the node can send is smaller.
const maxSnapshot = 128 << 20

// Content is what a whole snapshot holds.
type Content struct {
	backup.Summary
	State        *spec.Cluster
	ReleaseBytes int64
	Shared       []SharedFolder
	Paths        []SharedPath
}

// SharedFolder is what a snapshot holds of one project's shared paths on one server.
type SharedFolder struct {
	Node    string `json:"node"`
	Project string `json:"project"`
	Files   int    `json:"files"`
	Bytes   int64  `json:"bytes"`
}

// ScanSnapshot reads a snapshot to its end.
func ScanSnapshot(from io.Reader) (s Content, err error) {
	var declared []backup.Path
	var unread error // it counts only if the file is whole
	s.Summary, err = backup.Read(from, func(h *tar.Header, body io.Reader) error {
		node, project, rel, isShared := backup.SplitShared(h.Name)
		switch {
		case h.Name == backup.Configuration:
			raw, err := io.ReadAll(io.LimitReader(body, maxSnapshot))
			if s.State, unread = fsm.ReadSnapshot(raw); unread == nil {
				declared = listSharedPaths(s.State)
			}
			return err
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
		return nil
	})
	if err == nil && s.State == nil && unread == nil {
		err = backup.ErrDamaged
	}
	return s, cmp.Or(err, unread)
}

// Snapshot is an open file that was found whole. It needs Close.
type Snapshot struct {
	*os.File
	Content
	Info fs.FileInfo
}

// OpenSnapshot reads a file, also one that holds the configuration alone, and says what is wrong with it.
func OpenSnapshot(path string) (*Snapshot, error) {
	info, err := os.Stat(path)
	if err != nil {
		return nil, err
	} else if !info.Mode().IsRegular() {
		return nil, fmt.Errorf("%s is no file; a snapshot is checked before it is used, so it cannot come from a pipe", path)
	}
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	s, begin := &Snapshot{File: file, Info: info}, make([]byte, len(backup.Magic))
	if n, _ := file.ReadAt(begin, 0); string(begin[:n]) == backup.Magic { // the next read reports an error
		s.Content, err = ScanSnapshot(s.Reader())
	} else if strings.HasPrefix(string(begin), "\x1f\x8b") || strings.HasPrefix(string(begin), "\x28\xb5\x2f\xfd") {
		err = errors.New("it is compressed; unpack it first, with gunzip or unzstd")
	} else if n == 0 {
		err = errors.New("it is empty")
	} else if info.Size() > maxSnapshot {
		err = errors.New("it is no snapshot of meshnode")
	} else {
		var raw []byte
		if raw, err = io.ReadAll(file); err == nil {
			s.State, err = fsm.ReadSnapshot(raw)
		}
	}
	if err != nil {
		file.Close()
		return nil, fmt.Errorf("%s cannot be used: %w", path, err)
	}
	return s, nil
}

// Reader reads the file from its beginning.
func (s *Snapshot) Reader() io.Reader { return io.NewSectionReader(s.File, 0, s.Info.Size()) }
