package delivery

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"meshnode/store/spec"
)

// A Python virtualenv hard-codes its original path in the shebang of each script. After a deploy that path points outside the release, or
// does not exist, so the scripts are rewritten.

const (
	maxScriptBytes = 1 << 20
	// maxShebangLen is the kernel's limit in bytes. pip uses a /bin/sh wrapper for longer lines.
	maxShebangLen = 127
)

// relocateVenvs rewrites all virtualenvs under dir to work once dir is renamed to finalDir.
func relocateVenvs(dir, finalDir string) error {
	root, err := os.OpenRoot(dir)
	if err != nil {
		return err
	}
	defer root.Close()
	return fs.WalkDir(root.FS(), ".", func(name string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.IsDir() && entry.Name() == "node_modules":
			return fs.SkipDir
		case !entry.IsDir() || entry.Name() != "bin":
			return nil
		}
		if python, err := fs.Glob(root.FS(), filepath.Join(name, "python*")); err != nil || len(python) == 0 {
			return err
		}
		return relocateVenv(root, filepath.Dir(name), finalDir)
	})
}

func relocateVenv(root *os.Root, venv, finalDir string) error {
	scripts, err := fs.ReadDir(root.FS(), filepath.Join(venv, "bin"))
	if err != nil {
		return err
	}
	if err := relocateEditables(root, venv, finalDir); err != nil {
		return err
	}
	for _, entry := range scripts {
		name := filepath.Join(venv, "bin", entry.Name())
		info, err := entry.Info()
		if err != nil || !info.Mode().IsRegular() || info.Size() > maxScriptBytes {
			continue
		}
		text, err := root.ReadFile(name)
		if err != nil {
			return err
		}
		updated, interpreter := rewriteShebang(text, venv, filepath.Join(finalDir, venv))
		if _, err := root.Lstat(filepath.Join(venv, "bin", interpreter)); updated == nil || err != nil {
			continue
		}
		if err := rewriteKeepingMtime(root, name, updated, info); err != nil {
			return err
		}
	}
	return nil
}

var venvPathPattern = regexp.MustCompile(`(?m)^\s*(?:export )?VIRTUAL_ENV=["']?([^"'\n]+)`)

// relocateEditables rewrites the paths of packages installed from the project's own folders (pip install -e).
func relocateEditables(root *os.Root, venv, finalDir string) error {
	script, _ := root.ReadFile(filepath.Join(venv, "bin/activate")) // a missing script fails the match below
	match := venvPathPattern.FindSubmatch(script)
	if match == nil || !strings.HasSuffix(string(match[1]), "/"+venv) {
		return nil // the project's original path is unknown
	}
	oldDir := strings.TrimSuffix(string(match[1]), "/"+venv)
	for _, pattern := range []string{"*.pth", "__editable__*.py", "*.egg-link"} {
		files, err := fs.Glob(root.FS(), filepath.Join(venv, "lib/python*/site-packages", pattern))
		if err != nil {
			return err
		}
		for _, name := range files {
			info, err := root.Lstat(name)
			if err != nil || !info.Mode().IsRegular() || info.Size() > maxScriptBytes {
				continue
			}
			text, err := root.ReadFile(name)
			if err != nil {
				return err
			}
			if updated := spec.MovePaths(string(text), oldDir, finalDir); updated != string(text) {
				if err := rewriteKeepingMtime(root, name, []byte(updated), info); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

func rewriteKeepingMtime(root *os.Root, name string, text []byte, info fs.FileInfo) error {
	f, err := root.OpenFile(name, os.O_WRONLY|os.O_TRUNC, 0)
	if err != nil {
		return err
	}
	_, err = f.Write(text)
	return errors.Join(err, f.Close(), root.Chtimes(name, info.ModTime(), info.ModTime()))
}

// rewriteShebang returns a script with its shebang pointing into finalDir, and the interpreter's name. It returns nil if the script does
// not use venv, the virtualenv's path within the project.
func rewriteShebang(text []byte, venv, finalDir string) (updated []byte, interpreter string) {
	const execPrefix = "'''exec' " // pip's form for long paths: '''exec' /path/bin/python "$0" "$@"
	first, rest, _ := bytes.Cut(text, []byte("\n"))
	line := string(first)
	path, args, _ := strings.Cut(strings.TrimPrefix(line, "#!"), " ")
	if line == "#!/bin/sh" && bytes.HasPrefix(rest, []byte(execPrefix)) {
		second, after, _ := bytes.Cut(rest, []byte("\n"))
		path, args, _ = strings.Cut(strings.TrimPrefix(string(second), execPrefix), ` "$0"`)
		path, rest = strings.Trim(path, `"`), after
		line = ""
	}
	if interpreter = filepath.Base(path); !strings.HasSuffix(filepath.Dir(path), "/"+filepath.Join(venv, "bin")) {
		return nil, ""
	}
	program := finalDir + "/bin/" + interpreter
	switch {
	// The script already uses the /bin/sh wrapper.
	case line == "":
		return fmt.Appendf(nil, "#!/bin/sh\n%s\"%s\" \"$0\"%s\n%s", execPrefix, program, args, rest), interpreter
	case len(program)+len(args)+3 > maxShebangLen && strings.HasPrefix(interpreter, "python") && args == "":
		return fmt.Appendf(nil, "#!/bin/sh\n%s\"%s\" \"$0\" \"$@\"\n' '''\n%s", execPrefix, program, rest), interpreter
	}
	return fmt.Appendf(nil, "%s\n%s", strings.TrimSpace("#!"+program+" "+args), rest), interpreter
}
