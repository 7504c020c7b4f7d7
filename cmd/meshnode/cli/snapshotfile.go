package cli

import (
	"archive/tar"
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"meshnode/node/api"
	"meshnode/node/bundle/backup"
	"meshnode/store/fsm"
	"meshnode/store/spec"
)

// maxSnapshot is the largest configuration that is read, in bytes; one that the node can send is smaller.
const maxSnapshot = 128 << 20

// snapshotContent is what a whole snapshot holds.
type snapshotContent struct {
	backup.Summary
	state        *spec.Cluster
	releaseBytes int64
	shared       []sharedFolder
	paths        []sharedPath
}

// sharedFolder is what a snapshot holds of one project's shared paths on one server.
type sharedFolder struct {
	Node    string `json:"node"`
	Project string `json:"project"`
	Files   int    `json:"files"`
	Bytes   int64  `json:"bytes"`
}

// scanSnapshot reads a snapshot to its end.
func scanSnapshot(from io.Reader) (s snapshotContent, err error) {
	var declared []backup.Path
	var unread error // it counts only if the file is whole
	s.Summary, err = backup.Read(from, func(h *tar.Header, body io.Reader) error {
		node, project, rel, isShared := backup.SplitShared(h.Name)
		switch {
		case h.Name == backup.Configuration:
			raw, err := io.ReadAll(io.LimitReader(body, maxSnapshot))
			if s.state, unread = fsm.ReadSnapshot(raw); unread == nil {
				declared = listSharedPaths(s.state)
			}
			return err
		case strings.HasPrefix(h.Name, backup.ChunksPrefix):
			s.releaseBytes += h.Size
		case isShared && h.Typeflag != tar.TypeDir:
			if last := len(s.shared) - 1; last < 0 || s.shared[last].Node != node || s.shared[last].Project != project {
				s.shared = append(s.shared, sharedFolder{Node: node, Project: project})
			}
			folder := &s.shared[len(s.shared)-1]
			folder.Files, folder.Bytes = folder.Files+1, folder.Bytes+h.Size
			s.countFile(declared, node, project, rel)
		}
		return nil
	})
	if err == nil && s.state == nil && unread == nil {
		err = backup.ErrDamaged
	}
	return s, cmp.Or(err, unread)
}

// snapshotFile is an open file that was found whole. It needs Close.
type snapshotFile struct {
	*os.File
	snapshotContent
	info fs.FileInfo
}

// openSnapshot reads a file, also one that holds the configuration alone, and says what is wrong with it.
func openSnapshot(path string) (*snapshotFile, error) {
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
	s, begin := &snapshotFile{File: file, info: info}, make([]byte, len(backup.Magic))
	if n, _ := file.ReadAt(begin, 0); string(begin[:n]) == backup.Magic { // the next read reports an error
		s.snapshotContent, err = scanSnapshot(s.reader())
	} else if strings.HasPrefix(string(begin), "\x1f\x8b") || strings.HasPrefix(string(begin), "\x28\xb5\x2f\xfd") {
		err = errors.New("it is compressed; unpack it first, with gunzip or unzstd")
	} else if n == 0 {
		err = errors.New("it is empty")
	} else if info.Size() > maxSnapshot {
		err = errors.New("it is no snapshot of meshnode")
	} else {
		var raw []byte
		if raw, err = io.ReadAll(file); err == nil {
			s.state, err = fsm.ReadSnapshot(raw)
		}
	}
	if err != nil {
		file.Close()
		return nil, fmt.Errorf("%s cannot be used: %w", path, err)
	}
	return s, nil
}

// reader reads the file from its beginning.
func (s *snapshotFile) reader() io.Reader { return io.NewSectionReader(s.File, 0, s.info.Size()) }

func errThere(path string) error {
	return api.Errorf(api.CodeConflict, "name another, or replace it with -force", "%s is there already", path)
}

// writeSnapshot makes the file appear whole, for its owner alone, and on the disk.
func writeSnapshot(path string, force bool, write func(io.Writer) error) error {
	f, err := os.CreateTemp(filepath.Dir(path), "."+filepath.Base(path)+".*")
	if err != nil {
		return fmt.Errorf("write the snapshot: %w", err)
	}
	defer os.Remove(f.Name())
	switch err = cmp.Or(write(f), f.Sync(), f.Close()); {
	case err != nil:
		return err
	case force:
		err = os.Rename(f.Name(), path)
	default: // unlike a rename, a link takes nobody's place
		if err = os.Link(f.Name(), path); errors.Is(err, fs.ErrExist) {
			return errThere(path)
		}
	}
	if err != nil {
		return fmt.Errorf("write the snapshot: %w", err)
	}
	return nil
}
