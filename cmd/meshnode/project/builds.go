package project

import (
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"meshnode/node/appfile"
	"meshnode/node/host/stat"
	"meshnode/node/text/shellline"
)

// HasBuildScript reports whether the package.json in a folder can build it.
func HasBuildScript(dir string) bool { return findBuildScript(dir) != "" }

func findBuildScript(dir string) string {
	m, _ := ReadManifest(dir) // it need not be a project of Node.js
	return shellline.BuildScript(m.Scripts, stat.IsRegular(filepath.Join(dir, "Procfile")))
}

// findBuilds returns the folders whose script "build" runs, in their order. That of the project in own stands for those of its apps.
func (p *Project) findBuilds(own string, locked []string) (dirs []string) {
	wanted := []string{own}
	if !HasBuildScript(own) {
		wanted = slices.Concat(wanted, locked, p.findAppPackages(own))
	}
	for _, dir := range wanted {
		if dir == p.Root && p.Within != "" { // that would build all apps of the workspace
			continue
		}
		var builds []string
		if dir != p.Root && workspaceOf(dir) == p.Root {
			builds = findNeededSiblings(p.Root, dir)
		}
		for _, build := range append(builds, dir) {
			if HasBuildScript(build) && !slices.Contains(dirs, build) {
				dirs = append(dirs, build)
			}
		}
	}
	return dirs
}

// findAppPackages returns the packages of the workspace, below own, that hold an app's folder or script.
func (p *Project) findAppPackages(own string) (dirs []string) {
	for _, app := range p.Apps {
		for _, dir := range append([]string{app.Dir}, app.Command...) {
			dir, _, _ = strings.Cut(dir, "/node_modules/")
			for ; filepath.IsAbs(dir) && dir != own && appfile.Within(own, dir); dir = filepath.Dir(dir) {
				if HasBuildScript(dir) && workspaceOf(dir) == p.Root {
					dirs = append(dirs, dir)
					break
				}
			}
		}
	}
	return dirs
}

// findNeededSiblings returns the packages of a workspace that the one in dir needs, each after those that it needs.
func findNeededSiblings(top, dir string) (dirs []string) {
	byName := make(map[string]string)
	for _, folder := range ListPackages(top) {
		m, _ := ReadManifest(folder)
		byName[m.Name] = folder
	}
	seen := map[string]bool{dir: true}
	var visit func(at string)
	visit = func(at string) {
		m, _ := ReadManifest(at)
		for _, name := range slices.Concat(slices.Sorted(maps.Keys(m.Needs)), slices.Sorted(maps.Keys(m.ForBuild))) {
			if next := byName[name]; next != "" && !seen[next] {
				seen[next] = true
				visit(next)
			}
		}
		if at != dir {
			dirs = append(dirs, at)
		}
	}
	visit(dir)
	return dirs
}

// ListPackages returns the folders of a workspace that have a package.json, the deepest first.
func ListPackages(top string) (dirs []string) {
	for _, pattern := range []string{"*/*/*", "*/*", "*"} {
		found, _ := fs.Glob(os.DirFS(top), pattern+"/package.json") // the pattern is valid
		for _, file := range found {
			if !strings.Contains(file, "node_modules/") && !strings.Contains("/"+file, "/.") {
				dirs = append(dirs, filepath.Join(top, path.Dir(file)))
			}
		}
	}
	return dirs
}
