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
	"meshnode/node/secrets/secretfile"
	"meshnode/node/text/plaintext"
)

// IgnoreFile names what stays out of a bundle, in the form of a .gitignore. That one itself does not count: it leaves out what was installed and built, and that is
// what an app runs on.
const IgnoreFile = ".meshnodeignore"

// ignored is what no app needs to run.
const ignored = ".git\n.hg\n.svn\n.DS_Store\n**/node_modules/.cache\n**/.next/cache\n" + IgnoreFile + "\n"

// maxNotes is how many things that stay behind are named one by one (count).
const maxNotes = 10

// folder is the list of what is in a folder.
type folder struct {
	dir    string // dir has no links in it.
	files  []File
	stamps []stamp // stamps has one for each of files.
	bytes  int64
	notes  []string // notes are for the operator: what is not as he may think.
	unsaid int      // unsaid is how many more there are.
	taken  []string // taken are the lines by which files are taken along that would stay behind.
}

func (f *folder) note(format string, args ...any) {
	if len(f.notes) >= maxNotes {
		f.unsaid++
		return
	}
	f.notes = append(f.notes, fmt.Sprintf(format, args...))
}

// Notes returns what is to be told to the operator.
func (f *folder) all() []string {
	if f.unsaid > 0 {
		return append(f.notes, fmt.Sprintf("and %d more of the kind", f.unsaid))
	}
	return f.notes
}

// list looks through a folder. Patterns are further lines of the ignore file.
func list(dir string, patterns []string) (*folder, error) {
	dir, err := filepath.EvalSymlinks(dir)
	if err != nil {
		return nil, err
	}
	rules := gitignore.New("")
	rules.AddPatterns([]byte(ignored), "")
	f := &folder{dir: dir}
	if err := f.ignore(rules, "", patterns...); err != nil {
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
			f.note("%s stays behind: it is the data folder of a node, with the cluster key", rel)
			return fs.SkipDir
		}
		if entry.IsDir() && !strings.Contains("/"+rel+"/", "/node_modules/") {
			if err := f.ignore(rules, rel); err != nil {
				return err
			}
		}
		return f.add(rel, name, entry)
	})
	return f, err
}

// isDataFolder reports whether a folder is a node's data folder. Users get one when they try meshnode in the project's folder.
func isDataFolder(dir string) bool {
	for _, name := range []string{"identity.json", "raft"} {
		if _, err := os.Stat(filepath.Join(dir, name)); err != nil {
			return false
		}
	}
	return true
}

// ignore adds the rules of the ignore file in a folder, which count for what is in it, as git has it.
func (f *folder) ignore(rules *gitignore.Matcher, rel string, more ...string) error {
	name := filepath.Join(f.dir, rel, IgnoreFile)
	own, err := readSmall(name)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	text := strings.ReplaceAll(string(own), "\r", "")
	rules.AddPatterns([]byte(text), rel)
	rules.AddPatterns([]byte(strings.Join(more, "\n")), rel)
	for _, wrong := range rules.Errors() {
		return fmt.Errorf("%s: %w", name, wrong)
	}
	for _, line := range lines(text, more) {
		if path, taken := strings.CutPrefix(line, "!"); taken {
			f.taken = append(f.taken, "!"+strings.TrimPrefix(rel+"/"+path, "/"))
		}
	}
	return nil
}

// add takes one thing in.
func (f *folder) add(rel, name string, entry fs.DirEntry) error {
	info, err := entry.Info()
	if errors.Is(err, fs.ErrNotExist) { // it was there a moment ago
		return nil
	}
	if err != nil {
		return err
	}
	if !utf8.ValidString(rel) {
		f.note("%q stays behind: its name is not UTF-8", rel)
		if entry.IsDir() {
			return fs.SkipDir
		}
		return nil
	}
	one := File{Path: rel, Mode: info.Mode() & (fs.ModeType | fs.ModePerm)}
	switch one.Mode.Type() {
	case fs.ModeDir:
	case 0:
		one.Size, one.Time = info.Size(), info.ModTime().UnixMilli()
		f.bytes += one.Size
	case fs.ModeSymlink:
		if one.Link, err = f.link(rel, name); err != nil {
			return err
		}
	default:
		f.note("%s stays behind: it is neither a file, a folder nor a link", rel)
		return nil
	}
	f.stamps = append(f.stamps, stampOf(info))
	if f.files = append(f.files, one); len(f.files) > MaxFiles || f.bytes > MaxBytes {
		return fmt.Errorf("%s holds more than %d files or %d GiB; leave out what the app does not need, in %s", f.dir, MaxFiles, MaxBytes>>30, IgnoreFile)
	}
	return nil
}

// readSmall reads a file of which one more byte than secretfile.MaxBytes is enough.
func readSmall(name string) ([]byte, error) {
	f, err := rights.Open(name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	text, err := io.ReadAll(io.LimitReader(f, secretfile.MaxBytes+1))
	return plaintext.Of(text), err
}

// lines come from the ignore file and the command line, trimmed.
func lines(text string, more []string) (out []string) {
	for _, line := range append(strings.Split(text, "\n"), more...) {
		out = append(out, strings.ReplaceAll(strings.TrimSpace(line), "!/", "!"))
	}
	return out
}

// link is where a link leads. Within the folder that has to hold at any other place too.
func (f *folder) link(rel, name string) (string, error) {
	to, err := os.Readlink(name)
	if err != nil {
		return "", err
	}
	full := to
	if !filepath.IsAbs(to) {
		full = filepath.Join(filepath.Dir(name), to)
	}
	if !f.holds(full) { // it may lead back by another way, such as /srv/shop/current
		if dir, err := filepath.EvalSymlinks(filepath.Dir(full)); err == nil && f.holds(filepath.Join(dir, filepath.Base(full))) {
			return filepath.Rel(filepath.Dir(name), filepath.Join(dir, filepath.Base(full)))
		}
		f.note("%s leads to %s, out of the folder: that has to be on every server", rel, to)
		return to, nil
	}
	if filepath.IsAbs(to) {
		return filepath.Rel(filepath.Dir(name), full)
	}
	return to, nil
}

// holds reports whether a path is the folder or in it.
func (f *folder) holds(path string) bool {
	return path == f.dir || strings.HasPrefix(path, f.dir+string(filepath.Separator))
}
