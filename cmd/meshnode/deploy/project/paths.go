package project

import (
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"meshnode/node/host/stat"
	"meshnode/node/portable/appfile"
	"meshnode/node/portable/bundle"
	"meshnode/node/portable/text/plaintext"
	"meshnode/store/spec"
)

// ResolveAppDir maps a working directory that exists only on the servers, like /srv/shop/api, to root/api if that exists, or else to root.
func (p *Project) ResolveAppDir(app spec.App, root string) spec.App {
	if stat.MayExist(app.Dir) || strings.HasPrefix(app.Dir, root+"/") {
		return app
	}
	dir, rest := root, strings.TrimPrefix(app.Dir, "/")
	for more := true; more && dir == root; {
		if _, rest, more = strings.Cut(rest, "/"); more {
			if info, err := os.Stat(filepath.Join(root, rest)); err == nil && info.IsDir() {
				dir = filepath.Join(root, rest)
			}
		}
	}
	p.Logf("%s: there is no folder %s here; it runs in %s, which is deployed", app.Name, app.Dir, dir)
	return app.MovePaths(app.Dir, dir)
}

// CommonFolder returns the deepest folder that contains all of folders.
func CommonFolder(folders []string) string {
	out := folders[0]
	for _, dir := range folders[1:] {
		for out != "/" && dir != out && !strings.HasPrefix(dir, out+"/") {
			out = filepath.Dir(out)
		}
	}
	return out
}

// Localize translates an app's paths on the servers to local paths. An app without a Bundle was never uploaded, and has real paths.
func (p *Project) Localize(app spec.App) spec.App {
	root := p.Root
	switch subdir := p.workspaceSubdir(); {
	case app.Bundle.IsZero() && appfile.IsWithin(root, app.Dir):
	case app.Bundle.IsZero():
		app = app.MovePaths(app.Dir, root)
	case subdir != "" && appfile.IsWithin(path.Join(spec.InRelease, subdir), app.Dir): // the whole workspace was deployed
		app = app.MovePaths(spec.InRelease, findWorkspace(root))
		for i, shared := range app.Bundle.SharedPaths {
			app.Bundle.SharedPaths[i] = strings.TrimPrefix(shared, subdir+"/")
		}
	default:
		app = app.MovePaths(spec.InRelease, root)
	}
	if !stat.MayExist(app.Dir) {
		app.Dir = root
	}
	if len(app.Command) > 0 && strings.HasSuffix(app.Command[0], "/"+bundle.ProjectNodePath) { // UseOwnNode restores the path if valid
		app.Command = slices.Concat([]string{"node"}, app.Command[1:])
	}
	return app
}

// CanRunIn reports whether every path below root in the app's command exists.
func CanRunIn(app spec.App, root string) bool {
	return !slices.ContainsFunc(app.Command, func(word string) bool { return strings.HasPrefix(word, root+"/") && !stat.MayExist(word) })
}

// InRelease moves an app's paths from root to the release folder. Log files go to the shared folder, which outlasts releases.
func InRelease(app spec.App, root string) spec.App {
	for _, log := range []*string{&app.Logs.Out, &app.Logs.Err, &app.Logs.Both} {
		*log = spec.MovePaths(*log, root, spec.InShared)
	}
	return app.MovePaths(root, spec.InRelease)
}

// AreNested reports whether either folder contains the other.
func AreNested(a, b string) bool { return appfile.IsWithin(a, b) || appfile.IsWithin(b, a) }

// ReadText returns the contents of the first of the named files that exists in dir, or "".
func ReadText(dir string, names ...string) string {
	for _, name := range names {
		if name = filepath.Join(dir, name); stat.IsRegular(name) {
			text, _ := os.ReadFile(name) // the tool that needs the file reports read errors
			return strings.ReplaceAll(string(plaintext.ToUTF8(text)), "\r\n", "\n")
		}
	}
	return ""
}
