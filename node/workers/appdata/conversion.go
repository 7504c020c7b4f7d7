package appdata

import (
	"path/filepath"

	"meshnode/node/host/isolation"
	"meshnode/node/workers/supervisor"
)

// passOnRootFiles follows the exit of a worker. While a project changes its user, or goes back, root's workers run beside the new ones, and
// write files that those could not change.
func (acc *Accounts) passOnRootFiles(worker supervisor.Spec) {
	app := acc.opts.Config().Apps.Get(worker.App)
	if !acc.opts.Isolation.IsolatesSingly() || app.Bundle.IsZero() || app.Process.ManagesCluster {
		return
	}
	wasIsolated := worker.Account.Project.Name != ""
	if wasIsolated && acc.Isolates(app) {
		return
	}
	acc.logChownError(isolation.ResetOwner(acc.SharedDir(app)))
	if acc.Isolates(app) && pathExists(acc.ReleaseDir(app)) {
		acc.logChownError(acc.PrepareAccount(acc.AccountOf(app)))
	}
}

// reopenProject lets an app with a user of its choice into the folders of a project that a build or a refused deploy has closed.
func (acc *Accounts) reopenProject(a supervisor.Account) error {
	if a.User == "" || a.Files.Folder == "" || !acc.opts.Isolation.IsolatesSingly() {
		return nil
	}
	releases := filepath.Dir(a.Files.Folder)
	folder := filepath.Base(releases)
	if acc.isolatesProject(folder) {
		return nil
	}
	acc.logChownError(isolation.MakeTraversable(filepath.Join(acc.opts.Folder, sharedFolder, folder)))
	return isolation.MakeTraversable(releases)
}
