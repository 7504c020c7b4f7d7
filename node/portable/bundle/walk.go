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

	"github.com/git-pkgs/gitignore"

	"meshnode/node/host/rights"
	"meshnode/node/portable/secrets/secretfile"
	"meshnode/node/portable/text/plaintext"
)

// IgnoreFile lists paths to exclude from a bundle, in .gitignore syntax. .gitignore itself is not used, because it excludes the installed
// packages and build output that an app needs to run.
const IgnoreFile = ".meshnodeignore"

const defaultIgnoreRules = ".git\n.hg\n.svn\n.DS_Store\n**/node_modules/.cache\n**/.next/cache\n" + IgnoreFile + "\n"

const maxWarnings = 10

type fileList struct {
	dir           string // with symlinks resolved
	files         []File
	stamps        []fileStamp // inode, size and ctime; parallel to files
	bytes         int64
	edited        map[string][]byte // contents that replace those on disk, by path
	warnings      []string
	omitted       int      // number of warnings beyond maxWarnings
	forceIncludes []string // "!" lines of ignore files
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

func listFiles(dir string, extraIgnoreRules []string) (*fileList, error) {
	dir, err := filepath.EvalSymlinks(dir)
	if err != nil {
		return nil, err
	}
	rules := gitignore.New("")
	rules.AddPatterns([]byte(defaultIgnoreRules), "")
	f := &fileList{dir: dir}
	if err := f.loadIgnoreFile(rules, "", extraIgnoreRules...); err != nil {
		return nil, err
	}
	err = filepath.WalkDir(dir, func(name string, entry fs.DirEntry, err error) error {
		if err != nil || name == dir {
			return err
		}
		rel, err := filepath.Rel(dir, name)
		if err != nil {
			return err
		}
		rel = filepath.ToSlash(rel)
		if rules.MatchPath(rel, entry.IsDir()) {
			if entry.IsDir() {
				return fs.SkipDir
			}
			return nil
		}
		if entry.IsDir() && isDataFolder(name) {
			f.addWarning("%s is not uploaded: it is the data folder of a node, with the cluster key", rel)
			return fs.SkipDir
		}
		if entry.IsDir() && !strings.Contains("/"+rel+"/", "/node_modules/") {
			if err := f.loadIgnoreFile(rules, rel); err != nil {
				return err
			}
		}
		return f.addEntry(rel, name, entry)
	})
	return f, err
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

// loadIgnoreFile adds the rules of the ignore file in the folder rel. As in git, they apply only below that folder.
func (f *fileList) loadIgnoreFile(rules *gitignore.Matcher, rel string, extra ...string) error {
	name := filepath.Join(f.dir, rel, IgnoreFile)
	data, err := readSmall(name)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	text := strings.ReplaceAll(string(data), "\r", "")
	rules.AddPatterns([]byte(text), rel)
	rules.AddPatterns([]byte(strings.Join(extra, "\n")), rel)
	for _, ruleErr := range rules.Errors() {
		return fmt.Errorf("%s: %w", name, ruleErr)
	}
	for _, line := range normalizeRules(text, extra) {
		if path, negated := strings.CutPrefix(line, "!"); negated {
			f.forceIncludes = append(f.forceIncludes, "!"+strings.TrimPrefix(rel+"/"+path, "/"))
		}
	}
	return nil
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
		if entry.IsDir() {
			return fs.SkipDir
		}
		return nil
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
	f, err := rights.Open(name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	text, err := io.ReadAll(io.LimitReader(f, secretfile.MaxBytes+1))
	return plaintext.ToUTF8(text), err
}

func normalizeRules(text string, extra []string) (out []string) {
	for _, line := range append(strings.Split(text, "\n"), extra...) {
		out = append(out, strings.ReplaceAll(strings.TrimSpace(line), "!/", "!"))
	}
	return out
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

// ListFiles lists the files in dir that no ignore file excludes.
func ListFiles(dir string) ([]File, error) {
	f, err := listFiles(dir, nil)
	if err != nil {
		return nil, err
	}
	return f.files, nil
}
