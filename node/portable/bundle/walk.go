package bundle

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"unicode/utf8"

	"meshnode/node/host/rights"
	"meshnode/node/portable/secrets/secretfile"
	"meshnode/node/portable/text/plaintext"
)

const maxWarnings = 10

type fileList struct {
	dir      string // with symlinks resolved
	files    []File
	stamps   []fileStamp // inode, size and ctime; parallel to files
	bytes    int64
	edited   map[string][]byte // contents that replace those on disk, by path
	warnings []string
	omitted  int // number of warnings beyond maxWarnings
	rules    *ignoreRules
}

func (f *fileList) addWarning(format string, args ...any) {
	if len(f.warnings) >= maxWarnings {
		f.omitted++
		return
	}
	f.warnings = append(f.warnings, fmt.Sprintf(format, args...))
}

func (f *fileList) allWarnings() []string {
	if f.omitted > 0 {
		return append(f.warnings, fmt.Sprintf("and %d more of the kind", f.omitted))
	}
	return f.warnings
}

// listFiles leaves out what the ignore files, the extra rules or isLocal exclude. isLocal may be nil.
func listFiles(dir string, extraRules []string, isLocal func(path string) bool) (*fileList, error) {
	dir, err := filepath.EvalSymlinks(dir)
	if err != nil {
		return nil, err
	}

	f := &fileList{dir: dir, rules: newIgnoreRules(dir)}
	return f, f.rules.walk(extraRules, func(rel string, entry fs.DirEntry, err error) error {
		name := filepath.Join(dir, rel)
		switch {
		case isLocal != nil && isLocal(rel):
			return skipEntry(entry)
		case err != nil:
			return err
		case entry.IsDir() && isDataFolder(name):
			f.addWarning("%s is not uploaded: it is the data folder of a node, with the cluster key", rel)
			return fs.SkipDir
		}
		return f.addEntry(rel, name, entry)
	})
}

// isDataFolder reports whether dir is a node's data folder, which users create by trying out meshnode inside their project.
func isDataFolder(dir string) bool {
	for _, name := range []string{"identity.json", "raft"} {
		if _, err := os.Stat(filepath.Join(dir, name)); err != nil {
			return false
		}
	}
	return true
}

func (f *fileList) addEntry(rel, name string, entry fs.DirEntry) error {
	info, err := entry.Info()
	if errors.Is(err, fs.ErrNotExist) { // deleted during the walk
		return nil
	}
	if err != nil {
		return err
	}
	if !utf8.ValidString(rel) {
		f.addWarning("%q is not uploaded: its name is not UTF-8", rel)
		return skipEntry(entry)
	}
	file := File{Path: rel, Mode: info.Mode() & (fs.ModeType | fs.ModePerm)}
	switch file.Mode.Type() {
	case fs.ModeDir:
	case 0:
		file.Size, file.Time = info.Size(), info.ModTime().UnixMilli()
		f.bytes += file.Size
	case fs.ModeSymlink:
		if file.Link, err = f.linkTarget(rel, name); err != nil {
			return err
		}
	default:
		f.addWarning("%s is not uploaded: it is neither a file, a folder nor a link", rel)
		return nil
	}
	f.stamps = append(f.stamps, stampFromInfo(info))
	if f.files = append(f.files, file); len(f.files) > MaxFiles || f.bytes > MaxBytes {
		return fmt.Errorf("%s holds more than %d files or %d GiB; leave out what the app does not need, in %s", f.dir, MaxFiles,
			MaxBytes>>30, IgnoreFile)
	}
	return nil
}

func readSmall(name string) ([]byte, error) {
	text, err := readSmallBytes(name)
	return plaintext.ToUTF8(text), err
}

func readSmallBytes(name string) ([]byte, error) {
	f, err := rights.Open(name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return io.ReadAll(io.LimitReader(f, secretfile.MaxBytes+1))
}

// linkTarget returns the target to store for a symlink. Targets inside the folder are made relative, so they work at any location.
func (f *fileList) linkTarget(rel, name string) (string, error) {
	target, err := os.Readlink(name)
	if err != nil {
		return "", err
	}
	abs := target
	if !filepath.IsAbs(target) {
		abs = filepath.Join(filepath.Dir(name), target)
	}
	if !f.containsPath(abs) { // it may point back inside through another symlink, such as /srv/shop/current
		if dir, err := filepath.EvalSymlinks(filepath.Dir(abs)); err == nil && f.containsPath(filepath.Join(dir, filepath.Base(abs))) {
			return filepath.Rel(filepath.Dir(name), filepath.Join(dir, filepath.Base(abs)))
		}
		f.addWarning("%s leads to %s, outside the folder: that path must exist on every server", rel, target)
		return target, nil
	}
	if filepath.IsAbs(target) {
		return filepath.Rel(filepath.Dir(name), abs)
	}
	return target, nil
}

func (f *fileList) containsPath(path string) bool {
	return path == f.dir || strings.HasPrefix(path, f.dir+string(filepath.Separator))
}

// ListFiles lists the files in dir that neither an ignore file nor isLocal excludes. isLocal may be nil.
func ListFiles(dir string, isLocal func(path string) bool) ([]File, error) {
	f, err := listFiles(dir, nil, isLocal)
	if err != nil {
		return nil, err
	}
	return f.files, nil
}
