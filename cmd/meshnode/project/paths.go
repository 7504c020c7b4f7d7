package project

import (
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"meshnode/node/appfile"
	"meshnode/node/bundle"
	"meshnode/node/host/stat"
	"meshnode/node/text/plaintext"
	"meshnode/store/spec"
)

// FindFolder is an app whose file gives it a folder of the servers that is not on this machine, such as /srv/shop/current/api: it runs
// where the same is in the
// project, in api, else at the project's top.
func (p *Project) FindFolder(app spec.App, home string) spec.App {
	if stat.MayExist(app.Dir) || strings.HasPrefix(app.Dir, home+"/") {
		return app
	}
	dir, rest := home, strings.TrimPrefix(app.Dir, "/")
	for below := true; below && dir == home; {
		if _, rest, below = strings.Cut(rest, "/"); below {
			if info, err := os.Stat(filepath.Join(home, rest)); err == nil && info.IsDir() {
				dir = filepath.Join(home, rest)
			}
		}
	}
	p.Say("%s: there is no folder %s here; it runs in %s, which is deployed", app.Name, app.Dir, dir)
	return app.Moved(app.Dir, dir)
}

// CommonFolder is the nearest folder that has all the others in it.
func CommonFolder(folders []string) string {
	out := folders[0]
	for _, dir := range folders[1:] {
		for out != "/" && dir != out && !strings.HasPrefix(dir, out+"/") {
			out = filepath.Dir(out)
		}
	}
	return out
}

// Localize is an app of the cluster with its paths on this machine.
func (p *Project) Localize(app spec.App) spec.App {
	top := p.Root
	switch inner := p.inner(); {
	case app.Bundle.IsZero() && appfile.Within(top, app.Dir):
	case app.Bundle.IsZero():
		app = app.Moved(app.Dir, top)
	case inner != "" && appfile.Within(path.Join(spec.InRelease, inner), app.Dir): // its workspace was deployed
		app = app.Moved(spec.InRelease, workspaceOf(top))
		for i, shared := range app.Bundle.SharedPaths {
			app.Bundle.SharedPaths[i] = strings.TrimPrefix(shared, inner+"/")
		}
	default:
		app = app.Moved(spec.InRelease, top)
	}
	if !stat.MayExist(app.Dir) {
		app.Dir = top
	}
	if len(app.Command) > 0 && strings.HasSuffix(app.Command[0], "/"+bundle.OwnNode) { // UseOwnNode looks whether it still has one
		app.Command = slices.Concat([]string{"node"}, app.Command[1:])
	}
	return app
}

// RunsIn reports whether all is there that the command of an app names in a folder.
func RunsIn(app spec.App, root string) bool {
	return !slices.ContainsFunc(app.Command, func(word string) bool { return strings.HasPrefix(word, root+"/") && !stat.MayExist(word) })
}

// InRelease is an app with the paths that it has in the folder of a release. What it prints stays from one release to the next.
func InRelease(app spec.App, root string) spec.App {
	for _, log := range []*string{&app.Logs.Out, &app.Logs.Err, &app.Logs.Both} {
		*log = spec.MovePaths(*log, root, spec.InShared)
	}
	return app.Moved(root, spec.InRelease)
}

// Related reports whether one of two folders is in the other.
func Related(a, b string) bool { return appfile.Within(a, b) || appfile.Within(b, a) }

// ReadText returns the text of the first of some files that a folder has; empty if it has none.
func ReadText(dir string, names ...string) string {
	for _, name := range names {
		if name = filepath.Join(dir, name); stat.IsRegular(name) {
			text, _ := os.ReadFile(name) // the tool that needs it reports that
			return strings.ReplaceAll(string(plaintext.Of(text)), "\r\n", "\n")
		}
	}
	return ""
}
