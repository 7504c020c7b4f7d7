package appdata

import (
	"path/filepath"

	"meshnode/node/host/isolation"
	"meshnode/node/workers/supervisor"
)

// passOnRootFiles follows the exit of a worker. While a project changes its user, or goes back, root's workers run beside the new ones, and
// write files that those could not change.
func (d *Store) passOnRootFiles(worker supervisor.Spec) {
	app := d.opts.Config().Apps.Get(worker.App)
	if !d.opts.Isolation.IsolatesSingly() || app.Bundle.IsZero() || app.Process.ManagesCluster {
		return
	}
	wasIsolated := worker.Account.Project.Name != ""
	if wasIsolated && d.Isolates(app) {
		return
	}
	d.logChownError(isolation.ResetOwner(d.SharedDir(app)))
	if d.Isolates(app) && pathExists(d.ReleaseDir(app)) {
		d.logChownError(d.PrepareAccount(d.AccountOf(app)))
	}
}

// reopenProject lets an app with a user of its choice into the folders of a project that a build or a refused deploy has closed.
func (d *Store) reopenProject(a supervisor.Account) error {
	if a.User == "" || a.Files.Folder == "" || !d.opts.Isolation.IsolatesSingly() {
		return nil
	}
	releases := filepath.Dir(a.Files.Folder)
	folder := filepath.Base(releases)
	if d.isolatesProject(folder) {
		return nil
	}
	d.logChownError(isolation.MakeTraversable(filepath.Join(d.opts.Folder, sharedFolder, folder)))
	return isolation.MakeTraversable(releases)
}
