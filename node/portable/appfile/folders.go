package appfile

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// Relative paths are resolved against the current directory, as in PM2. If nothing exists there, the app file's folder is tried instead.
// Such a file would fail under PM2, so the fallback is compatible, and it lets the file be loaded from any directory.

// baseDirs returns the folders that relative paths are resolved against, in order of preference.
func (f *file) baseDirs() []string {
	if fileDir := f.folder(); fileDir != f.Dir && f.Dir != "" {
		return []string{f.Dir, fileDir}
	}
	return []string{f.folder()}
}

// evaluationFolders returns the working directories in which to try evaluating a JavaScript app file. Such files often read .env from the
// working directory, so a folder that has one comes first.
func (f *file) evaluationFolders() []string {
	all := f.baseDirs()
	if len(all) > 1 && !hasDotenv(all[0]) && hasDotenv(all[1]) {
		slices.Reverse(all)
	}
	return all
}

func hasDotenv(dir string) bool {
	found, err := filepath.Glob(filepath.Join(dir, ".env*"))
	return err == nil && len(found) > 0
}

// findWorkDir picks the workers' working directory: the first candidate that contains the script, or else a file named in the command.
func (d *draft) findWorkDir() string {
	var dirs []string
	for _, base := range d.file.baseDirs() {
		dirs = append(dirs, d.absPath(base, d.run.cwd))
	}
	for _, names := range [][]string{{d.run.script}, d.fileHints()} {
		for _, dir := range dirs {
			if slices.ContainsFunc(names, func(name string) bool { return existsIn(dir, name) }) {
				return dir
			}
		}
	}
	if d.run.cwd == "" {
		d.warnImplicitWorkDir(dirs)
		return dirs[0]
	}
	for _, dir := range dirs {
		if info, err := os.Stat(dir); err == nil && info.IsDir() {
			return dir
		}
	}
	return dirs[0]
}

// fileHints returns the words of the command, which may be file names, plus package.json for a launcher such as npm.
func (d *draft) fileHints() []string {
	out := append(strings.Fields(d.run.script), d.run.args...)
	if len(out) > 0 && isLauncher(out[0]) {
		out = append(out, "package.json")
	}
	return out
}

func existsIn(dir, name string) bool {
	if name == "" ||
		name[0] == '-' ||
		name[0] == '~' ||
		filepath.IsAbs(name) {
		return false
	}
	_, err := os.Stat(filepath.Join(dir, name))
	return err == nil
}

// warnImplicitWorkDir warns that the workers will run in the current directory, dirs[0], if the app file's folder lies outside it.
func (d *draft) warnImplicitWorkDir(dirs []string) {
	if len(dirs) > 1 && !strings.HasPrefix(dirs[1]+"/", strings.TrimSuffix(dirs[0], "/")+"/") {
		d.warnOnce(fmt.Sprintf("app %s: its workers run in the current folder, %s, as in PM2; set cwd to change that", d.label, dirs[0]))
	}
}
