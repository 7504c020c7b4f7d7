package delivery

import (
	"fmt"
	"io/fs"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"meshnode/node/bundle"
	"meshnode/node/host/rights"
	"meshnode/node/supervisor"
	"meshnode/store/spec"
)

// writtenFunc reports whether a file in a release folder was created or changed after the deploy. It ignores sizes, because unpacking
// rewrites virtualenv scripts while preserving their mtime.
type writtenFunc func(rel string, mtime time.Time) bool

// newWrittenFunc returns the writtenFunc for a release folder. If the deployed files are no longer known, every file counts as written.
func (d *Delivery) newWrittenFunc(f supervisor.Files) writtenFunc {
	name, _ := bundle.ParseName(f.Bundle) // on error, the folder's manifest of unpacked files suffices
	deployed, _ := d.chunks.ModTimes(name, d.parallelPath(f.Folder, manifestsFolder))
	return func(rel string, mtime time.Time) bool {
		deployedAt, known := deployed[rel]
		return !known || deployedAt != mtime.UnixMilli()
	}
}

// WrittenFilter returns a function that reports whether a file, given by its path in the project, was created or changed on this server.
func (d *Delivery) WrittenFilter(app spec.App) (func(rel string, entry fs.DirEntry) bool, error) {
	if !pathExists(d.releaseDir(app)) {
		return nil, fmt.Errorf("the release of %s: %w", app.Name, fs.ErrNotExist)
	}
	isWritten := d.newWrittenFunc(d.Files(app))
	return func(rel string, entry fs.DirEntry) bool {
		info, err := entry.Info()
		return err == nil && isWritten(filepath.ToSlash(rel), info.ModTime())
	}, nil
}

// listWritten returns the files that the app has written into a release folder, currently located at dir.
func (d *Delivery) listWritten(f supervisor.Files, dir string) (out []string, err error) {
	parent, err := rights.OpenFolder(filepath.Dir(dir), 0)
	if err != nil {
		return nil, err
	}
	defer parent.Close()
	isWritten := d.newWrittenFunc(f)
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

// listLostPaths returns, for a deploy warning, the old release's top-level paths with app-written files that are not shared with the next
// release. NAME-wal and the like count as part of NAME. Caches and logs are not worth a warning.
func (d *Delivery) listLostPaths(old supervisor.Files, shared []string) (out []string) {
	files, _ := d.listWritten(old, old.Folder) // best effort
	count := make(map[string]int)
	for _, rel := range files {
		isShared := func(name string) bool {
			return spec.Within(rel, name) || strings.HasPrefix(rel, name+"-")
		}
		if slices.ContainsFunc(slices.Concat(shared, old.Shared), isShared) || slices.ContainsFunc(strings.Split(rel, "/"), isTransient) {
			continue
		}
		if dir, _, nested := strings.Cut(rel, "/"); nested {
			rel = dir + "/"
		}
		if count[rel]++; count[rel] == 1 && len(out) < maxLostPaths {
			out = append(out, rel)
		}
	}
	for i, name := range out {
		if strings.HasSuffix(name, "/") && count[name] > 1 {
			out[i] = fmt.Sprintf("%s (%d files)", name, count[name])
		}
	}
	return out
}

func isTransient(name string) bool {
	return slices.Contains([]string{"cache", ".cache", "__pycache__", "logs", "log", "tmp"}, name) ||
		slices.Contains([]string{".log", ".pid", ".tmp"}, path.Ext(name))
}
