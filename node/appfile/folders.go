package appfile

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// Relative paths start where one types, as under PM2. Where nothing is there they start at the file's folder: such a file cannot have run
// under PM2, and it works from wherever it is named.

// bases are the folders that relative paths may start from, the first of them first.
func (f *file) bases() []string {
	if own := f.folder(); own != f.Dir && f.Dir != "" {
		return []string{f.Dir, own}
	}
	return []string{f.folder()}
}

// evaluationFolders are the working directories that a JavaScript file is tried in. Files read .env from there: it says which one is meant
// where only one has it.
func (f *file) evaluationFolders() []string {
	all := f.bases()
	if len(all) > 1 && !hasDotenv(all[0]) && hasDotenv(all[1]) {
		slices.Reverse(all)
	}
	return all
}

func hasDotenv(dir string) bool {
	found, err := filepath.Glob(filepath.Join(dir, ".env*"))
	return err == nil && len(found) > 0
}

// workingFolder is the folder that the app's workers run in: the first in which its script is, else in which something is that its command
// names.
func (d *draft) workingFolder() string {
	var dirs []string
	for _, base := range d.file.bases() {
		dirs = append(dirs, d.path(base, d.run.cwd))
	}
	for _, names := range [][]string{{d.run.script}, d.clues()} {
		for _, dir := range dirs {
			if slices.ContainsFunc(names, func(name string) bool { return isBelow(dir, name) }) {
				return dir
			}
		}
	}
	if d.run.cwd == "" {
		d.warnFar(dirs)
		return dirs[0]
	}
	for _, dir := range dirs {
		if info, err := os.Stat(dir); err == nil && info.IsDir() {
			return dir
		}
	}
	return dirs[0]
}

// clues are the words of a command that may name a file in the folder it is meant for.
func (d *draft) clues() []string {
	out := append(strings.Fields(d.run.script), d.run.args...)
	if len(out) > 0 && isLauncher(out[0]) {
		out = append(out, "package.json")
	}
	return out
}

// isBelow reports whether a relative name stands for something in a folder.
func isBelow(dir, name string) bool {
	if name == "" || name[0] == '-' || name[0] == '~' || filepath.IsAbs(name) {
		return false
	}
	_, err := os.Stat(filepath.Join(dir, name))
	return err == nil
}

// warnFar says where an app works whose file lies elsewhere and does not say it.
func (d *draft) warnFar(dirs []string) {
	if len(dirs) > 1 && !strings.HasPrefix(dirs[1]+"/", strings.TrimSuffix(dirs[0], "/")+"/") {
		d.warnOnce(fmt.Sprintf("app %s: its workers run in %s, where you type, as under PM2; cwd names another folder", d.label, dirs[0]))
	}
}
