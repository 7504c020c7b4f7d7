package project

import (
	"maps"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"meshnode/node/host/stat"
	"meshnode/node/portable/appfile"
	"meshnode/node/portable/bundle"
	"meshnode/store/spec"
)

// HasOwnNode reports whether the project ships its own Node.js binary in node_modules.
func (p *Project) HasOwnNode() bool {
	for dir := filepath.Join(p.Root, p.Subdir); appfile.IsWithin(p.InstallRoot(), dir) && dir != "/"; dir = filepath.Dir(dir) {
		if stat.IsRegular(filepath.Join(dir, bundle.ProjectNodePath)) {
			return true
		}
	}
	return false
}

// HasExplicitNode reports whether any app specifies its Node.js binary by path instead of relying on the server's PATH.
func (p *Project) HasExplicitNode() bool {
	hasPath := func(app spec.App) bool { return len(app.Command) > 0 && strings.HasSuffix(app.Command[0], "/node") }
	return slices.ContainsFunc(p.Apps, hasPath) ||
		(len(p.Apps) == 0 && slices.ContainsFunc(slices.Collect(maps.Values(p.Current)), hasPath))
}

// UseOwnNode makes a deployed app run on the Node.js that "npm start" would find among p.NodeBinaries. The binary is inside the release
// folder, for which spec.InRelease is the placeholder, so a rollback restores the previous version.
func (p *Project) UseOwnNode(app spec.App) spec.App {
	isOwn := func(command []string) bool {
		return len(command) > 0 && spec.Within(command[0], spec.InRelease) && strings.HasSuffix(command[0], "/"+bundle.ProjectNodePath)
	}
	if len(app.Command) == 0 || (app.Command[0] != "node" && !isOwn(app.Command)) {
		return app
	}
	app = app.Clone()
	if slices.Contains(p.NodeBinaries, strings.TrimPrefix(app.Command[0], spec.InRelease+"/")) {
		return app
	}
	app.Command[0] = "node"
	for dir := app.Dir; spec.Within(dir, spec.InRelease); dir = path.Dir(dir) {
		binary := path.Join(dir, bundle.ProjectNodePath)
		if name := strings.TrimPrefix(binary, spec.InRelease+"/"); slices.Contains(p.NodeBinaries, name) {
			if app.Command[0] = binary; !isOwn(p.Current[app.Name].Command) {
				p.Logf("%s runs on the project's own Node.js, %s", app.Name, name)
			}
			break
		}
	}
	return app
}
