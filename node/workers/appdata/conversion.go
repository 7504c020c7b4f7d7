package appdata

import (
	"cmp"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"meshnode/node/host/isolation"
	"meshnode/node/host/processes/procfs"
	"meshnode/node/host/processes/tool"
	"meshnode/node/portable/secrets"
	"meshnode/node/portable/text/foldername"
	"meshnode/node/workers/supervisor"
	"meshnode/store/spec"
)

// RootApp is an app that runs as root so far.
type RootApp struct {
	App     spec.App
	Secrets []string // opened
	PIDs    []int    // of its workers here
	IsBuilt bool     // a server installs its packages
}

// FindLoss says what a project would lose on this server with a user of its own, or returns "". programs are what its next release starts.
func (d *Store) FindLoss(project string, apps []RootApp, programs []string) string {
	if err := d.opts.Isolation.FindObstacle(); err != nil {
		return err.Error()
	}
	folder := foldername.Of(project)
	name := isolation.ProjectUser(folder)
	u, err := d.opts.Isolation.EnsureUser(name)
	if err != nil {
		return "its user cannot be made: " + err.Error()
	}
	shared := filepath.Join(d.opts.Folder, sharedFolder, folder)
	needs := isolation.Needs{Own: []string{shared, filepath.Join(d.opts.Folder, ReleasesFolder, folder), d.opts.Isolation.Home(name)}}
	needs.Home = cmp.Or(secrets.ParseEnviron(supervisor.Foreign())["HOME"], "/root")
	for _, program := range programs {
		if path := tool.Find(program); filepath.IsAbs(path) {
			needs.AddPath(path)
		}
	}
	for _, app := range apps {
		d.addNeeds(&needs, app, d.opts.Isolation.Home(name))
	}
	return needs.FindLoss(name, u)
}

func (d *Store) addNeeds(needs *isolation.Needs, root RootApp, home string) {
	app := root.App
	settings := slices.Concat(slices.Collect(maps.Values(app.Env)), root.Secrets,
		[]string{app.Logs.Out, app.Logs.Err, app.Logs.Both, app.Web.Root, app.Web.MaintenancePage})
	for _, pages := range app.Web.AllErrorPages() {
		settings = slices.AppendSeq(settings, maps.Values(pages))
	}
	needs.AddText(strings.Join(settings, "\n"))
	if !app.IsFileServer() {
		needs.AddScript(strings.Join(app.Command, " "))
		needs.AddSources(d.ReleaseDir(app), app.Command)
	}
	for _, name := range app.Bundle.SharedPaths {
		if target, err := filepath.EvalSymlinks(filepath.Join(d.SharedDir(app), name)); err == nil {
			needs.AddPath(target)
		}
	}
	for _, worker := range root.PIDs {
		for _, pid := range procfs.ListTree(worker) {
			for _, file := range procfs.ListWritableFiles(pid) {
				if pathExists(file.Path) { // not deleted, and no pipe or memory
					needs.AddPath(file.Path)
				}
			}
		}
	}
	registry := filepath.Join(needs.Home, ".npmrc")
	if root.IsBuilt && pathExists(registry) && !pathExists(filepath.Join(home, ".npmrc")) {
		needs.AddPath(registry)
	}
}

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
