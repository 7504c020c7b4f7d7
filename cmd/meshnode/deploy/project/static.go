package project

import (
	"io/fs"
	"maps"
	"path"
	"path/filepath"
	"slices"

	"meshnode/node/portable/appfile"
	"meshnode/store/spec"
)

// IsStatic reports whether the project consists only of static sites.
func (p *Project) IsStatic() bool {
	return !slices.ContainsFunc(p.Apps, func(app spec.App) bool { return UsesFiles(app) && !app.IsFileServer() })
}

// KeepOnlyServed returns gitignore-style lines that keep only a static project's served files and shared paths (data kept across releases).
func (p *Project) KeepOnlyServed(shared []string) (lines []string) {
	if !p.IsStatic() {
		return nil
	}
	var keptTrees, workDirs []string
	for _, app := range slices.DeleteFunc(slices.Clone(p.Apps), func(app spec.App) bool { return !UsesFiles(app) }) {
		root := app.Command[len(app.Command)-1]
		if !filepath.IsAbs(root) || hasSymlinks(root) || app.Env["PM2_SERVE_PATH"] != "" {
			return nil
		}
		keptTrees, workDirs, shared = append(keptTrees, root), append(workDirs, app.Dir), slices.Concat(shared, app.Bundle.SharedPaths)
		app.Web.MapPaths(func(name string) string { keptTrees = append(keptTrees, name); return name })
	}
	for _, name := range shared {
		keptTrees = append(keptTrees, filepath.Join(p.Root, p.Subdir, name))
	}
	keptTrees = slices.DeleteFunc(keptTrees, func(name string) bool { return name == "" || !appfile.IsWithin(p.Root, name) })
	if slices.Contains(keptTrees, p.Root) {
		return nil
	}
	keepAll := map[string]bool{} // per kept path: whether all its contents are kept too
	for _, name := range slices.Concat(keptTrees, workDirs) {
		for ; appfile.IsWithin(p.Root, name) && name != p.Root; name = filepath.Dir(name) {
			keepAll[name] = slices.ContainsFunc(keptTrees, func(kept string) bool { return appfile.IsWithin(kept, name) })
		}
	}
	lines = []string{"/*"}
	for _, name := range slices.Sorted(maps.Keys(keepAll)) {
		pattern := exactDirPattern(p.relativePaths([]string{name})[0])
		if lines = append(lines, "!"+path.Clean(pattern)); !keepAll[name] {
			lines = append(lines, pattern+"*")
		}
	}
	if !p.OnServer { // the user's lines take precedence; a server build applied them on upload
		lines = append(lines, p.readIgnoreLines()...)
	}
	return lines
}

// hasSymlinks reports whether dir contains a symlink, through which it may serve outside files.
func hasSymlinks(dir string) (found bool) {
	_ = filepath.WalkDir(dir, func(_ string, entry fs.DirEntry, err error) error {
		found = found || (err == nil && entry.Type()&fs.ModeSymlink != 0)
		return nil
	})
	return found
}
