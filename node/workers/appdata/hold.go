package appdata

import (
	"cmp"
	"slices"

	"meshnode/node/workers/supervisor"
	"meshnode/store/spec"
)

// HoldRelease returns the app as it runs on this server, and protects its folder from removal until unhold is called. ok is false if the
// files are missing, or no worker has yet linked their shared paths (data kept across releases).
func (h *Handovers) HoldRelease(app spec.App) (running spec.App, unhold func(), ok bool) {
	if app.Bundle.IsZero() {
		return app, func() {}, true
	}
	holder := app.Name + "\x00command" // registered like a worker, but under a key that is no app's name
	releases := []spec.App{app}
	for _, past := range slices.Backward(h.opts.Config().History[app.Name]) {
		if !past.App.Bundle.IsZero() {
			releases = append(releases, past.App)
		}
	}
	h.logError(h.withUsage(h.ReleaseDir(app), func(u *usage) error {
		// u records the release folders that have been used (Folders), and where each app last ran (Last).
		folder, current := cmp.Or(u.Last[app.Name].Folder, h.ReleaseDir(app)), h.ReleaseDir(app)
		if len(h.running[app.Name]) == 0 && pathExists(current) { // a migration or job may not have run on its release yet
			if u.findFolder(current) == nil && len(app.Bundle.SharedPaths) == 0 {
				u.Folders = append(u.Folders, h.Files(app))
				h.logError(h.saveUsage(u))
			}
			if u.findFolder(current) != nil {
				folder = current
			}
		}
		i := slices.IndexFunc(releases, func(a spec.App) bool { return h.ReleaseDir(a) == folder })
		if ok = i >= 0 && u.findFolder(folder) != nil && pathExists(folder); ok {
			running = releases[i]
			h.running[holder] = append(h.running[holder], h.Files(running))
		}
		return nil
	}))
	return running, func() {
		h.logError(h.withUsage(h.ReleaseDir(running), func(u *usage) error {
			i := slices.IndexFunc(h.running[holder], func(f supervisor.Files) bool { return f.Folder == h.ReleaseDir(running) })
			if h.running[holder] = slices.Delete(h.running[holder], i, i+1); len(h.running[holder]) == 0 {
				delete(h.running, holder)
			}
			return h.syncToShared(u)
		}))
	}, ok
}
