package project

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"meshnode/node/host/stat"
	"meshnode/store/spec"
)

// Project is what is deployed.
type Project struct {
	Root     string // Root is the folder that travels.
	Within   string // Within is the app's folder in it, where root is the workspace of that; else empty.
	File     string // File is the app file that says what runs; empty = there is none.
	Apps     []spec.App
	Have     map[string]spec.App // Have holds the cluster's version of each app that exists; for a renamed one, that of its former name.
	Data     spec.DataMap        // Data says where the cluster's written files are.
	Built    bool                // Built: what makes the files was carried out.
	OnServer bool                // OnServer: a server installs and builds, so what that makes need not be here.
	// Unbuilt says that an install and a build are yet to run on this machine.
	Unbuilt bool
	// Follows: the app runs what package.json starts, also when that is something else one day.
	Follows bool
	// Secrets are the files in which Node.js found secret values when it evaluated the app file.
	Secrets []string
	// Nodes are the Node.js programs in the release: see bundle.Result.
	Nodes []string
	// Loaders are the files of Yarn's Plug'n'Play in the release.
	Loaders []string
	// Kind is the kind of project that has decided what runs; empty if the operator or an earlier deploy has.
	Kind string
	// Say prints a note for the operator.
	Say func(format string, args ...any)
}

// MainApp returns the name of the first app that is neither a step nor a job.
func MainApp(apps []spec.App) string {
	i := slices.IndexFunc(apps, func(app spec.App) bool { return UsesFiles(app) && !app.LooksLikeStep() && !app.Job() })
	if i < 0 {
		i = max(slices.IndexFunc(apps, UsesFiles), 0)
	}
	return apps[i].Name
}

// UsesFiles reports whether an app needs the project's files. An app with connect needs them only if it has a cwd.
func UsesFiles(app spec.App) bool { return app.Service.Connect == "" || app.Dir != "/" }

// Check refuses what would not run from the folder.
func (p Project) Check() error {
	for _, app := range p.Apps {
		inside, err := filepath.Rel(p.Root, app.Dir)
		switch {
		case !UsesFiles(app) || !filepath.IsAbs(app.Dir) || err != nil:
		case !filepath.IsLocal(inside):
			return fmt.Errorf("%s runs in %s, which is not in the folder that is deployed, %s; deploy one that has both", app.Name, app.Dir,
				p.Root)
		case !stat.MayExist(app.Dir) && !p.OnServer && !p.Unbuilt:
			return fmt.Errorf("there is no folder %s", app.Dir)
		case strayed(scriptOf(app.Command), p.Root):
			return fmt.Errorf("%s is not in the folder that is deployed, %s; go to the project's folder, and name it from there",
				scriptOf(app.Command), p.Root)
		}
	}
	return nil
}

// scriptOf is what a program runs, "" where it runs nothing. The program itself may be installed on every server, as node is.
func scriptOf(command []string) string {
	for _, word := range command[min(1, len(command)):] {
		if !strings.HasPrefix(word, "-") {
			return word
		}
	}
	return ""
}

// strayed reports whether a script lies outside the folder.
func strayed(script, root string) bool {
	inside, err := filepath.Rel(root, script)
	return filepath.IsAbs(script) && stat.IsRegular(script) && (err != nil || !filepath.IsLocal(inside))
}

// ScriptName is what an app of a script is called that has no other name.
func ScriptName(script string) string {
	word, _, line := strings.Cut(strings.TrimSpace(script), " ")
	if word = filepath.Base(word); line || script == "" {
		return strings.TrimPrefix(word, ".")
	}
	return strings.TrimSuffix(word, filepath.Ext(word))
}
