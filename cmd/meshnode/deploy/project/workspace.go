package project

import (
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"meshnode/node/host/stat"
	"meshnode/node/portable/appfile"
)

// In an npm, pnpm or Yarn workspace, an app's packages may be installed above its folder. The whole workspace is then deployed.

// findWorkspace returns the nearest workspace root strictly above dir, or "".
func findWorkspace(dir string) string {
	for wsRoot := filepath.Dir(dir); wsRoot != filepath.Dir(wsRoot); wsRoot = filepath.Dir(wsRoot) {
		if IsWorkspace(wsRoot) {
			return wsRoot
		}
	}
	return ""
}

// IsWorkspace reports whether dir is a workspace root.
func IsWorkspace(dir string) bool {
	m, _ := ReadManifest(dir)
	return len(m.Workspaces) > 0 || stat.IsRegular(filepath.Join(dir, "pnpm-workspace.yaml"))
}

func (p *Project) workspaceSubdir() string {
	wsRoot := findWorkspace(p.Root)
	if wsRoot == "" {
		return ""
	}
	rel, err := filepath.Rel(wsRoot, p.Root)
	if err != nil {
		return ""
	}
	return filepath.ToSlash(rel)
}

// IncludeWorkspace widens Root to the workspace if an app depends on a package outside Root.
func (p *Project) IncludeWorkspace() {
	wsRoot := findWorkspace(p.Root)
	if wsRoot == "" {
		return
	}
	for _, app := range p.Apps {
		if dep := findExternalDep(app.Dir, p.Root, wsRoot); dep != "" {
			p.Logf("%s needs %s, which is elsewhere in its workspace: %s is deployed", app.Name, dep, wsRoot)
			p.Subdir, p.Root = p.workspaceSubdir(), wsRoot
			return
		}
	}
}

// findExternalDep returns a dependency of the app in dir that is installed above root or symlinked out of it, or "".
func findExternalDep(dir, root, wsRoot string) string {
	m, err := ReadManifest(dir)
	if err != nil {
		return ""
	}
	deps := map[string]string{}
	maps.Copy(deps, m.Deps)
	if script, _ := m.StartCommand(dir, false); script == "npm" { // the start script may run a dev dependency
		for name := range m.DevDeps {
			if strings.Contains(" "+m.Scripts["start"]+" ", " "+filepath.Base(name)+" ") {
				deps[name] = ""
			}
		}
	}
	if real, err := filepath.EvalSymlinks(root); err == nil {
		root = real
	}
	for _, name := range slices.Sorted(maps.Keys(deps)) {
		for parent := dir; appfile.IsWithin(wsRoot, parent); parent = filepath.Dir(parent) {
			real, err := filepath.EvalSymlinks(filepath.Join(parent, "node_modules", name))
			if err == nil && !appfile.IsWithin(root, real) {
				return name
			}
			if err == nil || os.IsPermission(err) {
				break
			}
		}
	}
	if stat.MayExist(filepath.Join(wsRoot, pnpFile)) && !stat.MayExist(filepath.Join(root, pnpFile)) && len(deps) > 0 {
		return slices.Sorted(maps.Keys(deps))[0]
	}
	return ""
}
