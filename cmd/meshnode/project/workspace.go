package project

import (
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"meshnode/node/appfile"
	"meshnode/node/host/stat"
)

// An app of an npm, pnpm or yarn workspace has its packages in folders above its own. Where it needs them, the workspace is deployed.

// workspaceOf is the top folder of the workspace that a folder is in; "" where it is in none, or the top itself.
func workspaceOf(dir string) string {
	for top := filepath.Dir(dir); top != filepath.Dir(top); top = filepath.Dir(top) {
		if IsWorkspace(top) {
			return top
		}
	}
	return ""
}

// IsWorkspace reports whether a folder is the top of a workspace.
func IsWorkspace(dir string) bool {
	m, _ := ReadManifest(dir)
	return len(m.Workspaces) > 0 || stat.IsRegular(filepath.Join(dir, "pnpm-workspace.yaml"))
}

// inner is the project's folder in its workspace; "" without one.
func (p *Project) inner() string {
	top := workspaceOf(p.Root)
	if top == "" {
		return ""
	}
	inner, err := filepath.Rel(top, p.Root)
	if err != nil {
		return ""
	}
	return filepath.ToSlash(inner)
}

// IncludeWorkspace deploys the workspace where an app needs packages that are above its folder.
func (p *Project) IncludeWorkspace() {
	top := workspaceOf(p.Root)
	if top == "" {
		return
	}
	for _, app := range p.Apps {
		if need := outside(app.Dir, p.Root, top); need != "" {
			p.Say("%s needs %s, which is elsewhere in its workspace: %s is deployed", app.Name, need, top)
			p.Within, p.Root = p.inner(), top
			return
		}
	}
}

// outside names a package that an app in a folder finds above the project, or by a link out of it; "" where it has all.
func outside(dir, root, top string) string {
	m, err := ReadManifest(dir)
	if err != nil {
		return ""
	}
	needs := map[string]string{}
	maps.Copy(needs, m.Needs)
	if script, _ := m.Start(dir, false); script == "npm" { // which may be a program of theirs
		for name := range m.ForBuild {
			if strings.Contains(" "+m.Scripts["start"]+" ", " "+filepath.Base(name)+" ") {
				needs[name] = ""
			}
		}
	}
	if real, err := filepath.EvalSymlinks(root); err == nil {
		root = real
	}
	for _, name := range slices.Sorted(maps.Keys(needs)) {
		for at := dir; appfile.Within(top, at); at = filepath.Dir(at) {
			real, err := filepath.EvalSymlinks(filepath.Join(at, "node_modules", name))
			if err == nil && !appfile.Within(root, real) {
				return name
			}
			if err == nil || os.IsPermission(err) {
				break
			}
		}
	}
	if stat.MayExist(filepath.Join(top, plugAndPlay)) && !stat.MayExist(filepath.Join(root, plugAndPlay)) && len(needs) > 0 {
		return slices.Sorted(maps.Keys(needs))[0]
	}
	return ""
}
