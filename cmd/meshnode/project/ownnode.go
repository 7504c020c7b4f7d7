package project

import (
	"maps"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"meshnode/node/appfile"
	"meshnode/node/bundle"
	"meshnode/node/host/stat"
	"meshnode/store/spec"
)

// HasOwnNode reports whether the project brings its Node.js.
func (p *Project) HasOwnNode() bool {
	for dir := filepath.Join(p.Root, p.Within); appfile.Within(p.InstallRoot(), dir) && dir != "/"; dir = filepath.Dir(dir) {
		if stat.IsRegular(filepath.Join(dir, bundle.OwnNode)) {
			return true
		}
	}
	return false
}

// NamesItsNode reports whether an app runs on a Node.js that is named by its path, and not found in the server's PATH.
func (p *Project) NamesItsNode() bool {
	names := func(app spec.App) bool { return len(app.Command) > 0 && strings.HasSuffix(app.Command[0], "/node") }
	return slices.ContainsFunc(p.Apps, names) || len(p.Apps) == 0 && slices.ContainsFunc(slices.Collect(maps.Values(p.Have)), names)
}

// UseOwnNode has an app of a release run on the Node.js that npm start would find among p.Nodes. The path is part of the release, so a
// rollback returns to the former one.
func (p *Project) UseOwnNode(app spec.App) spec.App {
	isOwn := func(command []string) bool {
		return len(command) > 0 && spec.Within(command[0], spec.InRelease) && strings.HasSuffix(command[0], "/"+bundle.OwnNode)
	}
	if len(app.Command) == 0 || app.Command[0] != "node" && !isOwn(app.Command) {
		return app
	}
	app = app.Clone()
	if slices.Contains(p.Nodes, strings.TrimPrefix(app.Command[0], spec.InRelease+"/")) {
		return app
	}
	app.Command[0] = "node"
	for dir := app.Dir; spec.Within(dir, spec.InRelease); dir = path.Dir(dir) {
		own := path.Join(dir, bundle.OwnNode)
		if name := strings.TrimPrefix(own, spec.InRelease+"/"); slices.Contains(p.Nodes, name) {
			if app.Command[0] = own; !isOwn(p.Have[app.Name].Command) {
				p.Say("%s runs on the project's own Node.js, %s", app.Name, name)
			}
			break
		}
	}
	return app
}
