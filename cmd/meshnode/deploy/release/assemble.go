package release

import (
	"cmp"
	"maps"
	"path"
	"slices"
	"strings"

	"meshnode/cmd/meshnode/deploy/kinds"
	"meshnode/cmd/meshnode/deploy/project"
	"meshnode/node/portable/appfile"
	"meshnode/store/spec"
)

// assembleApps configures the project's apps to run from the bundle (the release's packed files), and prints warnings about them.
func (d *draft) assembleApps(packed spec.Bundle) (apps []spec.App) {
	p := &d.folder
	stage, needsNoPin := d.Stage, p.ShareWithSteps()
	for _, app := range p.Apps {
		p.CheckStandaloneAssets(app)
		old := p.Current[app.Name]
		packed.Project = cmp.Or(old.Bundle.Project, d.nameFolder())
		next := d.attachBundle(project.InRelease(app, p.Root), packed).WithStage(stage)
		next = d.recordSource(next)
		for i, shared := range next.Bundle.SharedPaths {
			next.Bundle.SharedPaths[i] = path.Join(p.Subdir, shared)
		}
		next.ScratchPaths = nil
		for _, scratch := range app.ScratchPaths {
			next.ScratchPaths = append(next.ScratchPaths, path.Join(p.Subdir, scratch))
		}
		// Without an app file (no file.keys), a deployed single-worker app with shared paths keeps its choice of being pinned or not.
		keepUnpinned := len(d.file.keys) == 0 && old.Placement.Total == 1 && (len(old.Bundle.SharedPaths) > 0 ||
			(len(next.Bundle.SharedPaths) == 0 && !old.FollowsData()))
		// A Procfile cannot name a server for its worker, so the worker stays free to move while the web app runs everywhere.
		keepUnpinned = keepUnpinned ||
			(p.Kind == kinds.Procfile && slices.ContainsFunc(p.Apps, func(a spec.App) bool { return a.Placement.Total == 0 }))
		if !needsNoPin[app.Name] {
			d.PinToSharedFiles(&next, keepUnpinned || d.flags.IsSet("pinned") || slices.Contains(d.file.keys[app.Name], "pinned") ||
				slices.Contains(next.Overrides, spec.PinnedOverride))
		}
		warnOfUnsharedPaths(d.Caller, old, next)
		d.WarnOfEnvChanges(old, next)
		d.PreserveSecrets(old, next)
		apps = append(apps, next)
	}
	return apps
}

// recordSource notes what the next deploy needs to know about this one.
func (d *draft) recordSource(app spec.App) spec.App {
	app.ListedIn = d.nameFile()
	app.IsRemoved = false
	app.SharedEnv = d.listSharedEnv()
	app.Original = d.id.original.Project
	return app
}

// attachBundle returns app with the packed files and its shared paths, which are the files and folders that outlast releases.
func (d *draft) attachBundle(app spec.App, packed spec.Bundle) spec.App {
	if d.ResetShared && len(d.file.keys) == 0 { // an app file lists its own shared paths
		app.Bundle.SharedPaths = nil
	}
	for _, path := range d.Shared {
		if !slices.Contains(app.Bundle.SharedPaths, path) {
			app.Bundle.SharedPaths = append(app.Bundle.SharedPaths, path)
		}
	}
	packed.SharedPaths = app.Bundle.SharedPaths
	app = app.WithDefaults()
	if !project.UsesFiles(app) {
		return app // attaching a new bundle would restart the app and reset its connections for nothing
	}
	app.Bundle = packed
	return app
}

// PinToSharedFiles pins a single-worker app to the server that holds its shared files. If the user has opted out, it only warns.
func (c Caller) PinToSharedFiles(app *spec.App, optedOut bool) {
	paths := strings.Join(app.Bundle.SharedPaths, ", ")
	switch {
	case app.Placement.Total != 1 ||
		app.Placement.Pinned ||
		(paths == "" && optedOut):
	case paths == "":
		*app = appfile.MarkDefault(*app, spec.PinnedOverride) // it is pinned once it has written data
	case optedOut:
		c.Logf("warning: %s may move to a server that has none of its shared files (%s); pinned keeps it where they are", app.Name, paths)
	default:
		app.Placement.Pinned = true // the rollout plan picks the server
		*app = appfile.MarkDefault(*app, spec.PinnedOverride)
	}
}

// WarnOfEnvChanges warns if a secret becomes a plain variable.
func (c Caller) WarnOfEnvChanges(old, app spec.App) {
	for _, name := range slices.Sorted(maps.Keys(old.Process.SecretEnv)) {
		if _, plain := app.Env[name]; plain && app.Process.SecretEnv[name] == "" {
			c.Logf("warning: %s is no longer a secret in %s; to keep it encrypted, set it with -secret-env", name, app.Name)
		}
	}
}

func warnOfUnsharedPaths(c Caller, old, app spec.App) {
	for _, path := range old.Bundle.SharedPaths {
		if !slices.ContainsFunc(app.Bundle.SharedPaths, func(shared string) bool { return spec.Within(path, shared) }) {
			c.Logf("warning: %s is no longer a shared path of %s, so the new release sees only deployed files there, "+
				"not those the app wrote; to get them back, use -shared %s or shared_paths", path, app.Name, path)
		}
	}
}
