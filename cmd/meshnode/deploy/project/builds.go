package project

import (
	"cmp"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"meshnode/node/host/stat"
	"meshnode/node/portable/appfile"
	"meshnode/node/portable/text/shellline"
)

// HasBuildScript reports whether the package.json in dir has a build script.
func HasBuildScript(dir string) bool { return FindBuildScript(dir) != "" }

// FindBuildScript returns the name of the build script of the package.json in dir, or "".
func FindBuildScript(dir string) string {
	m, _ := ReadManifest(dir) // package.json is optional
	return shellline.BuildScript(m.Scripts, stat.IsRegular(filepath.Join(dir, "Procfile")))
}

// findBuilds returns the folders to build, in order. A build script in projectDir replaces the build scripts of the apps.
func (p *Project) findBuilds(projectDir string, installDirs []string) (dirs []string) {
	wanted := []string{projectDir}
	if !HasBuildScript(projectDir) {
		wanted = slices.Concat(wanted, installDirs, p.findAppPackages(projectDir))
	}
	for _, dir := range wanted {
		if dir == p.Root && p.Subdir != "" { // the root script would build every app in the workspace
			continue
		}
		var builds []string
		if dir != p.Root && findWorkspace(dir) == p.Root {
			builds = findWorkspaceDeps(p.Root, dir)
		}
		for _, build := range append(builds, dir) {
			if HasBuildScript(build) && !slices.Contains(dirs, build) {
				dirs = append(dirs, build)
			}
		}
	}
	return dirs
}

func (p *Project) findAppPackages(projectDir string) (dirs []string) {
	for _, app := range p.Apps {
		for _, dir := range append([]string{app.Dir}, app.Command...) {
			dir, _, _ = strings.Cut(dir, "/node_modules/")
			for ; filepath.IsAbs(dir) && dir != projectDir && appfile.IsWithin(projectDir, dir); dir = filepath.Dir(dir) {
				if HasBuildScript(dir) && findWorkspace(dir) == p.Root {
					dirs = append(dirs, dir)
					break
				}
			}
		}
	}
	return dirs
}

// findWorkspaceDeps returns the workspace packages that the package in dir depends on, dependencies first.
func findWorkspaceDeps(root, dir string) (dirs []string) {
	byName := make(map[string]string)
	for _, folder := range ListPackages(root) {
		m, _ := ReadManifest(folder)
		byName[m.Name] = folder
	}
	seen := map[string]bool{dir: true}
	var visit func(pkg string)
	visit = func(pkg string) {
		m, _ := ReadManifest(pkg)
		for _, name := range slices.Concat(slices.Sorted(maps.Keys(m.Deps)), slices.Sorted(maps.Keys(m.DevDeps))) {
			if next := byName[name]; next != "" && !seen[next] {
				seen[next] = true
				visit(next)
			}
		}
		if pkg != dir {
			dirs = append(dirs, pkg)
		}
	}
	visit(dir)
	return dirs
}

// ListPackages returns the folders of a workspace that have a package.json, the deepest first.
func ListPackages(root string) (dirs []string) {
	for _, pattern := range []string{"*/*/*", "*/*", "*"} {
		found, _ := fs.Glob(os.DirFS(root), pattern+"/package.json") // the pattern is valid
		for _, file := range found {
			if !strings.Contains(file, "node_modules/") && !strings.Contains("/"+file, "/.") {
				dirs = append(dirs, filepath.Join(root, path.Dir(file)))
			}
		}
	}
	return dirs
}

// listBuildFolders calls findBuilds with Root set to the workspace (monorepo) root, even if p.Root is still the app's own folder.
func (p *Project) listBuildFolders() []string {
	projectDir, workspace := filepath.Join(p.Root, p.Subdir), Project{Root: p.InstallRoot(), Apps: p.Apps}
	workspace.Subdir = strings.TrimPrefix(strings.TrimPrefix(projectDir, workspace.Root), "/")
	return workspace.findBuilds(projectDir, p.FindInstallFolders())
}

// BuildMayUseDatabase reports whether a build may run tests or migrations. An empty command stands for the build scripts.
func (p *Project) BuildMayUseDatabase(command string) bool {
	if command != "" {
		return !IsBuildOnly(filepath.Join(p.Root, p.Subdir), command)
	}
	return slices.ContainsFunc(p.listBuildFolders(), func(dir string) bool { return scriptMayUseDatabase(dir, FindBuildScript(dir)) })
}

func scriptMayUseDatabase(dir, name string) bool {
	m, _ := ReadManifest(dir)
	return usesDatabaseRE.MatchString(m.Scripts["pre"+name] + " " + m.Scripts[name] + " " + m.Scripts["post"+name])
}

// ListSettingsFolders returns the folders from which a build may read env files.
func (p *Project) ListSettingsFolders() (dirs []string) {
	for _, dir := range slices.Concat([]string{p.InstallRoot()}, p.listAppFolders(), p.listBuildFolders()) {
		dirs = append(dirs, dir, filepath.Join(dir, "prisma"))
	}
	slices.Sort(dirs)
	return slices.Compact(dirs)
}

// HasInstallScript reports whether one of the project's own packages runs a script when it is installed.
func (p *Project) HasInstallScript() bool {
	dirs := append(p.listAppFolders(), p.FindInstallFolders()...)
	if IsWorkspace(p.InstallRoot()) {
		dirs = append(dirs, ListPackages(p.InstallRoot())...)
	}
	return len(p.FindInstallFolders()) > 0 && slices.ContainsFunc(dirs, func(dir string) bool {
		m, _ := ReadManifest(dir) // package.json is optional
		return cmp.Or(m.Scripts["preinstall"], m.Scripts["install"], m.Scripts["postinstall"], m.Scripts["prepare"]) != ""
	})
}
