package appdata

import (
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"meshnode/node/host/rights"
	"meshnode/node/portable/bundle"
	"meshnode/node/workers/appdata/datascan"
	"meshnode/node/workers/supervisor"
)

// writtenFunc reports whether a file in a release folder was created or changed after the deploy. It ignores sizes, because unpacking
// rewrites virtualenv scripts while preserving their mtime.
type writtenFunc func(rel string, mtime time.Time) bool

// newWrittenFunc returns the writtenFunc for a release folder. If the deployed files are no longer known, every file counts as written.
func (l *Layout) newWrittenFunc(f supervisor.Files) writtenFunc {
	name, _ := bundle.ParseName(f.Bundle) // on error, the folder's manifest of unpacked files suffices
	deployed, _ := l.chunks.ModTimes(name, l.ParallelPath(f.Folder, ManifestsFolder))
	return func(rel string, mtime time.Time) bool {
		deployedAt, known := deployed[rel]
		return (!known || deployedAt != mtime.UnixMilli()) && !datascan.IsSecretFile(mtime)
	}
}

// listWritten returns the files that the app has written into a release folder, currently located at dir.
func (l *Layout) listWritten(f supervisor.Files, dir string) (out []string, err error) {
	parent, err := rights.OpenFolder(filepath.Dir(dir), 0)
	if err != nil {
		return nil, err
	}
	defer parent.Close()
	isWritten := l.newWrittenFunc(f)
	err = walkFiles(parent, []string{filepath.Base(dir)}, "", func(found string, mtime time.Time) error {
		if _, rel, _ := strings.Cut(found, "/"); isWritten(rel, mtime) {
			out = append(out, rel)
		}
		return nil
	})
	return out, err
}

// walkFiles visits the regular files at or below names. It stats relative to the open folder, which is twice as fast as using full paths.
func walkFiles(parent *rights.Folder, names []string, prefix string, visit func(rel string, mtime time.Time) error) error {
	slices.Sort(names)
	for _, name := range names {
		s, err := parent.Stat(name)
		switch {
		case err != nil, len(prefix+name) >= unix.PathMax: // also bounds the number of open folders
			continue
		case s.Mode&unix.S_IFMT == unix.S_IFREG:
			err = visit(prefix+name, modTime(s))
		case s.Mode&unix.S_IFMT == unix.S_IFDIR:
			err = walkSubfolder(parent, name, prefix, visit)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func walkSubfolder(parent *rights.Folder, name, prefix string, visit func(string, time.Time) error) error {
	sub, err := parent.OpenFolder(name)
	if err != nil {
		return err
	}
	defer sub.Close()
	names, err := sub.Names()
	if err != nil {
		return err
	}
	return walkFiles(sub, names, prefix+name+"/", visit)
}

func modTime(s unix.Stat_t) time.Time { return time.Unix(s.Mtim.Unix()) }

const maxLostPaths = 5
