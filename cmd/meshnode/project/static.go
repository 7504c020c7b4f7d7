package project

import (
	"io/fs"
	"maps"
	"path"
	"path/filepath"
	"slices"

	"meshnode/node/appfile"
	"meshnode/store/spec"
)

// IsStatic reports whether the project has only sites without a program.
func (p *Project) IsStatic() bool {
	return !slices.ContainsFunc(p.Apps, func(app spec.App) bool { return UsesFiles(app) && !app.Serves() })
}

// KeepOnlyServed returns the lines of an ignore file that leave a static project with the files that it serves. shared are shared paths
// beside those of the apps.
func (p *Project) KeepOnlyServed(shared []string) (lines []string) {
	if !p.IsStatic() {
		return nil
	}
	var whole, folders []string
	for _, app := range slices.DeleteFunc(slices.Clone(p.Apps), func(app spec.App) bool { return !UsesFiles(app) }) {
		root := app.Command[len(app.Command)-1]
		if !filepath.IsAbs(root) || hasLinks(root) || app.Env["PM2_SERVE_PATH"] != "" {
			return nil
		}
		whole, folders, shared = append(whole, root), append(folders, app.Dir), slices.Concat(shared, app.Bundle.SharedPaths)
		app.Web.Moved(func(name string) string { whole = append(whole, name); return name })
	}
	for _, name := range shared {
		whole = append(whole, filepath.Join(p.Root, p.Within, name))
	}
	whole = slices.DeleteFunc(whole, func(name string) bool { return name == "" || !appfile.Within(p.Root, name) })
	if slices.Contains(whole, p.Root) {
		return nil
	}
	isWhole := map[string]bool{} // by the paths that stay
	for _, name := range slices.Concat(whole, folders) {
		for ; appfile.Within(p.Root, name) && name != p.Root; name = filepath.Dir(name) {
			isWhole[name] = slices.ContainsFunc(whole, func(kept string) bool { return appfile.Within(kept, name) })
		}
	}
	lines = []string{"/*"}
	for _, name := range slices.Sorted(maps.Keys(isWhole)) {
		pattern := anchored(p.relative([]string{name})[0])
		if lines = append(lines, "!"+path.Clean(pattern)); !isWhole[name] {
			lines = append(lines, pattern+"*")
		}
	}
	if !p.OnServer { // they have the last word; a server has got only what they allow
		lines = append(lines, p.readIgnoreLines()...)
	}
	return lines
}

// hasLinks reports whether a folder may serve files from outside itself.
func hasLinks(dir string) (found bool) {
	_ = filepath.WalkDir(dir, func(_ string, entry fs.DirEntry, err error) error {
		found = found || err == nil && entry.Type()&fs.ModeSymlink != 0
		return nil
	})
	return found
}
