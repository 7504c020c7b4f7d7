package importer

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// Input limits. Configurations are written by hand, so larger input is assumed to be something else.
const (
	maxFileBytes  = 1 << 20
	maxFiles      = 1000
	maxDepth      = 64   // nesting of blocks and of includes
	maxDirectives = 1e5  // repeated includes count each time
	maxWordLen    = 4096 // bytes in a substituted variable or argument
)

type position struct {
	file string
	line int
}

func (p position) String() string { return fmt.Sprintf("%s:%d", p.file, p.line) }

type positionError struct {
	pos position
	err error
}

func (e *positionError) Error() string { return e.pos.String() + ": " + e.err.Error() }
func (e *positionError) Unwrap() error { return e.err }

func (p position) errorf(format string, args ...any) error {
	return &positionError{p, fmt.Errorf(format, args...)}
}

// wrapError attaches p to err, unless err already has a position.
func (p position) wrapError(err error) error {
	var e *positionError
	if errors.As(err, &e) {
		return err
	}
	return &positionError{p, err}
}

// directive is one statement of an NGINX or Caddy configuration, with its nested block.
type directive struct {
	name  string
	args  []string
	block []directive
	pos   position
}

func (d directive) arg(i int) string {
	if i < len(d.args) {
		return d.args[i]
	}
	return ""
}

func (d directive) restArgs() []string { return d.args[min(1, len(d.args)):] }

func (d directive) lastArg() string {
	if len(d.args) == 0 {
		return ""
	}
	return d.args[len(d.args)-1]
}

// hasDirective reports whether block contains one of the named directives, at any depth.
func hasDirective(block []directive, names ...string) bool {
	return slices.ContainsFunc(block, func(d directive) bool { return slices.Contains(names, d.name) || hasDirective(d.block, names...) })
}

func hasDirectiveArg(block []directive, name, arg string) bool {
	return slices.ContainsFunc(block, func(d directive) bool { return d.name == name && slices.Contains(d.args, arg) })
}

// fileReader reads the files of one configuration and enforces the input limits.
type fileReader struct {
	baseDir       string   // for relative paths
	stack         []string // files being read, outermost first
	numFiles      int
	numDirectives int
}

// readText returns the contents of a file with LF line endings and no byte order mark.
func (f *fileReader) readText(path string) (string, error) {
	info, err := os.Stat(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return "", missingFileError(path)
	case errors.Is(err, fs.ErrPermission):
		return "", newPermissionError(path)
	case err != nil:
		return "", err
	case !info.Mode().IsRegular(): // opening a pipe would block
		return "", fmt.Errorf("%s is not a file", path)
	}
	file, err := os.Open(path)
	if errors.Is(err, fs.ErrPermission) {
		return "", newPermissionError(path)
	}
	if err != nil {
		return "", err
	}
	defer file.Close()
	text, err := io.ReadAll(io.LimitReader(file, maxFileBytes+1))
	switch f.numFiles++; {
	case err != nil:
		return "", err
	case len(text) > maxFileBytes:
		return "", fmt.Errorf("%s is larger than 1 MiB, the limit for a configuration file", path)
	case f.numFiles > maxFiles:
		return "", fmt.Errorf("%s: it includes more than %d files", path, maxFiles)
	case len(text) == 0 && len(f.stack) == 0:
		return "", fmt.Errorf("%s is empty; name an nginx.conf or a Caddyfile", path)
	case slices.Contains(text, 0):
		return "", fmt.Errorf("%s is not a text file; name an nginx.conf or a Caddyfile", path)
	}
	return strings.ReplaceAll(strings.TrimPrefix(string(text), "\ufeff"), "\r\n", "\n"), nil
}

type missingFileError string

func (e missingFileError) Error() string        { return "there is no file " + string(e) }
func (e missingFileError) Is(target error) bool { return target == fs.ErrNotExist }

func newPermissionError(path string) error {
	return fmt.Errorf("%s is not readable by this user; run the command with sudo, or copy the configuration", path)
}

// pushFile adds path to the include stack, rejecting cycles. After a success the caller must call popFile.
func (f *fileReader) pushFile(path string) error {
	if slices.Contains(f.stack, path) {
		return fmt.Errorf("%s includes itself", path)
	}
	if len(f.stack) >= maxDepth {
		return fmt.Errorf("%s: includes are nested more than %d deep", path, maxDepth)
	}
	f.stack = append(f.stack, path)
	return nil
}

func (f *fileReader) popFile() { f.stack = f.stack[:len(f.stack)-1] }

// resolveInclude returns the sorted files that an include refers to. As in NGINX and Caddy, globs skip hidden files.
func (f *fileReader) resolveInclude(base string, d directive) ([]string, error) {
	pattern := d.arg(0)
	if pattern == "" {
		return nil, fmt.Errorf("%s names no file", d.name)
	}
	if !filepath.IsAbs(pattern) {
		pattern = filepath.Join(base, pattern)
	}
	if !strings.ContainsAny(pattern, "*?[") {
		return []string{pattern}, nil
	}
	paths, err := filepath.Glob(strings.ReplaceAll(pattern, "[!", "[^")) // accept shell-style negation
	if err != nil {
		return nil, fmt.Errorf("%q is not a valid file pattern", pattern)
	}
	return slices.DeleteFunc(paths, func(path string) bool {
		info, err := os.Stat(path)
		return strings.HasPrefix(filepath.Base(path), ".") || (err == nil && info.IsDir())
	}), nil
}

// findConfigFiles returns path if it is a file; for a directory, its main file or, if it has none (like sites-enabled), all files.
func findConfigFiles(path string) ([]string, error) {
	info, err := os.Stat(path)
	if err != nil || !info.IsDir() {
		return []string{path}, nil //nolint:nilerr // readText reports the error
	}
	for _, name := range []string{"nginx.conf", "Caddyfile"} {
		if _, err := os.Stat(filepath.Join(path, name)); err == nil {
			return []string{filepath.Join(path, name)}, nil
		}
	}
	entries, err := os.ReadDir(path)
	if errors.Is(err, fs.ErrPermission) {
		return nil, newPermissionError(path)
	}
	if err != nil {
		return nil, err
	}
	var paths []string
	for _, e := range entries {
		if name := e.Name(); !e.IsDir() && name[0] != '.' && !strings.HasSuffix(name, "~") {
			paths = append(paths, filepath.Join(path, name))
		}
	}
	if len(paths) == 0 {
		return nil, fmt.Errorf("there are no files in the folder %s; name an nginx.conf or a Caddyfile", path)
	}
	return paths, nil
}
