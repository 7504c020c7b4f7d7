package project

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"meshnode/node/host/stat"
	"meshnode/store/spec"
)

// Project is a local folder that is being deployed, with its apps.
type Project struct {
	Root     string // folder to upload
	Subdir   string // project folder relative to Root, if Root is its workspace; else empty
	File     string // app file; empty if there is none
	Apps     []spec.App
	Current  map[string]spec.App // the cluster's version of each app; for a renamed app, its predecessor
	Data     spec.DataMap        // which servers hold files written by apps
	OnServer bool                // a server installs and builds, so the output may be missing locally
	// IsFramework means that a known framework builds the project, and writes all of its output folder.
	IsFramework bool
	// TracksStart means that the app follows the start script of package.json, even if that script changes later.
	TracksStart bool
	// Secrets are the files in which Node.js found secret values when it evaluated the app file.
	Secrets []string
	// NodeBinaries and PnPLoaders are the paths of the Node.js executables and Yarn Plug'n'Play loaders in the release.
	NodeBinaries []string
	PnPLoaders   []string
	// Kind is the detected project kind that chose the command; empty if the operator or an earlier deploy chose it.
	Kind string
	Logf func(format string, args ...any)
}

// MainApp returns the name of the first app that is neither a step (run once per deploy) nor a scheduled job.
func MainApp(apps []spec.App) string {
	i := slices.IndexFunc(apps, func(app spec.App) bool { return UsesFiles(app) && !app.LooksLikeStep() && !app.Job() })
	if i < 0 {
		i = max(slices.IndexFunc(apps, UsesFiles), 0)
	}
	return apps[i].Name
}

// UsesFiles reports whether an app needs the project's files. A proxy to an external service (Connect) does only if it sets its cwd.
func UsesFiles(app spec.App) bool { return app.Service.Connect == "" || app.Dir != "/" }

// Check verifies that each app's working directory and script are inside Root.
func (p Project) Check() error {
	for _, app := range p.Apps {
		rel, err := filepath.Rel(p.Root, app.Dir)
		switch {
		case !UsesFiles(app) || !filepath.IsAbs(app.Dir) || err != nil:
		case !filepath.IsLocal(rel):
			return fmt.Errorf("%s runs in %s, which is not in the folder that is deployed, %s; deploy one that has both", app.Name, app.Dir,
				p.Root)
		case !stat.MayExist(app.Dir) && !p.OnServer:
			return fmt.Errorf("there is no folder %s", app.Dir)
		case isFileOutside(scriptArg(app.Command), p.Root):
			return fmt.Errorf("%s is not in the folder that is deployed, %s; go to the project's folder, and name it from there",
				scriptArg(app.Command), p.Root)
		}
	}
	return nil
}

// scriptArg returns the first non-flag argument, or "". It skips the program, which may be installed on every server, like node.
func scriptArg(command []string) string {
	for _, word := range command[min(1, len(command)):] {
		if !strings.HasPrefix(word, "-") {
			return word
		}
	}
	return ""
}

func isFileOutside(script, root string) bool {
	rel, err := filepath.Rel(root, script)
	return filepath.IsAbs(script) &&
		stat.IsRegular(script) &&
		(err != nil || !filepath.IsLocal(rel))
}

// ScriptName derives a default app name from a script path or command line.
func ScriptName(script string) string {
	word, _, hasArgs := strings.Cut(strings.TrimSpace(script), " ")
	if word = filepath.Base(word); hasArgs || script == "" {
		return strings.TrimPrefix(word, ".")
	}
	return strings.TrimSuffix(word, filepath.Ext(word))
}
