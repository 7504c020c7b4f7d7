package appdata

import (
	"errors"
	"path/filepath"
	"slices"
	"sync"

	"meshnode/node/host/isolation"
	"meshnode/node/host/rights"
	"meshnode/node/portable/bundle/backup"
	"meshnode/node/portable/text/foldername"
	"meshnode/node/workers/supervisor"
	"meshnode/store/spec"
)

// Accounts gives each project's files to the user that its apps run as.
type Accounts struct {
	*Layout
	chownLocks sync.Map // *sync.Mutex by project
}

// Isolation returns the manager of per-project system users, which may be nil.
func (acc *Accounts) Isolation() *isolation.Manager { return acc.opts.Isolation }

// Isolates reports whether an app's project has a user of its own here.
func (acc *Accounts) Isolates(app spec.App) bool {
	hasOwnUser := app.Protection.HasOwnUser || app.IsPreview()
	return acc.opts.Isolation.IsOn() || (hasOwnUser && acc.opts.Isolation.CanIsolateSingly())
}

// errPreviewUser refuses to run a preview as the node's user, because whoever may deploy one would control the cluster.
var errPreviewUser = errors.New("a preview needs a user of its own, which this server does not make; run there: meshnode isolate")

// IsolatesAll reports whether no app runs here as the node's user without having asked for that.
func (acc *Accounts) IsolatesAll() bool {
	if !acc.opts.Isolation.CanIsolateSingly() {
		return acc.opts.Isolation.IsOn()
	}
	for app := range acc.opts.Config().Apps.Pointers() {
		if !acc.Isolates(*app) && app.RunsAsNode() {
			return false
		}
	}
	return true
}

// AccountOf returns an app's system user, which may not exist yet, and the location of its files. It fixes until a restart whether all
// projects get users of their own. An app with a zero Bundle was not deployed and runs in place.
func (acc *Accounts) AccountOf(app spec.App) supervisor.Account {
	a := supervisor.Account{User: app.Process.User, Group: app.Process.Group, Files: acc.Files(app), IsPreview: app.IsPreview()}
	isIsolated := acc.opts.Isolation.Decide() || acc.Isolates(app)
	isInPlaceWithUser := app.Bundle.IsZero() && a.User != ""
	if !isIsolated || app.Process.ManagesCluster || isInPlaceWithUser {
		return a
	}
	name := isolation.AppUser(app.Name)
	if app.IsPreview() {
		name = isolation.ProjectUser(app.PreviewID)
	} else if !app.Bundle.IsZero() {
		name = isolation.ProjectUser(foldername.Of(app.Bundle.Project))
	}
	a.Project = supervisor.ProjectUser{Name: name, Home: acc.opts.Isolation.Home(name), Temp: acc.opts.Isolation.TempDir(name)}
	return a
}

// PrepareRights creates an app's user if necessary and returns its credentials; nil means the node's own.
func (acc *Accounts) PrepareRights(app spec.App) (*rights.User, error) {
	a := acc.AccountOf(app)
	var err error
	switch {
	case app.IsPreview() && !acc.Isolates(app):
		return nil, errPreviewUser
	case !app.Bundle.IsZero() && acc.Isolates(app):
		_, err = acc.prepareProject(foldername.Of(app.Bundle.Project))
	case a.Project.Name != "":
		_, err = acc.opts.Isolation.PrepareUser(a.Project.Name)
	}
	if err != nil {
		return nil, err
	}
	return supervisor.LookupRights(a)
}

// prepareOwner is like PrepareRights, but returns the IDs for new files; -1 means the node's own.
func (acc *Accounts) prepareOwner(app spec.App) (owner, group int, err error) {
	user, err := acc.PrepareRights(app)
	if user == nil || err != nil {
		return -1, -1, err
	}
	return int(user.UID), int(user.GID), nil
}

// prepareProject creates a project's user and restricts the project's folders to that user's group.
func (acc *Accounts) prepareProject(folder string) (isolation.User, error) {
	u, err := acc.opts.Isolation.PrepareUser(isolation.ProjectUser(folder))
	if err != nil {
		return u, err
	}
	acc.logChownError(isolation.MakeGroupFolder(filepath.Join(acc.opts.Folder, sharedFolder, folder), u.GID, 0o770))
	return u, isolation.MakeGroupFolder(filepath.Join(acc.opts.Folder, ReleasesFolder, folder), u.GID, 0o750)
}

// PrepareAccount creates the user of a process that is about to start, and makes it the owner of the release and shared files.
func (acc *Accounts) PrepareAccount(a supervisor.Account) error {
	if a.Project.Name == "" && a.IsPreview {
		return errPreviewUser
	}
	if a.Project.Name == "" {
		return acc.reopenProject(a)
	}
	if a.Files.Folder == "" {
		_, err := acc.opts.Isolation.PrepareUser(a.Project.Name)
		return err
	}
	folder := filepath.Base(filepath.Dir(a.Files.Folder))
	u, err := acc.prepareProject(folder)
	if err != nil || a.User != "" {
		return err
	}
	lock, _ := acc.chownLocks.LoadOrStore(folder, new(sync.Mutex))
	lock.(*sync.Mutex).Lock()
	defer lock.(*sync.Mutex).Unlock()
	acc.logChownError(acc.planChown(folder, u, a.Files.Shared).run())
	return isolation.ChownFolder(a.Files.Folder, u)
}

// logChownError only warns, so that the app still starts: a network disk may deny root and yet allow the app's user.
func (acc *Accounts) logChownError(err error) {
	if err != nil {
		acc.log.Warn("shared files keep their owner, so their project may be unable to write them", "err", err)
	}
}

// mapRestoredOwner assigns restored files to the project's user, unless an app is, or may later be, configured to run as the saved owner.
func (acc *Accounts) mapRestoredOwner(folder string, saved backup.Owner) (backup.Owner, error) {
	if !acc.opts.Isolation.Decide() {
		return saved, nil
	}
	u, err := acc.prepareProject(folder)
	_, _, lookupErr := supervisor.LookupOwner(supervisor.Account{User: saved.Name})
	isOrdinaryUser := saved.UID != 0 && lookupErr == nil && !isolation.IsManaged(saved.Name)
	mayBeConfigured := isOrdinaryUser && !acc.hasProject(folder) // no apps yet
	if mayBeConfigured || slices.Contains(acc.listConfiguredUIDs(folder), uint32(saved.UID)) {
		return saved, err
	}
	return backup.Owner{UID: u.UID, GID: u.GID}, err
}

func (acc *Accounts) hasProject(folder string) bool {
	for _, app := range acc.ListDeployed(acc.opts.Config()) {
		if foldername.Of(app.Bundle.Project) == folder {
			return true
		}
	}
	return false
}

func (acc *Accounts) listConfiguredUIDs(folder string) (ids []uint32) {
	for _, app := range acc.ListDeployed(acc.opts.Config()) {
		if foldername.Of(app.Bundle.Project) == folder && app.Process.User != "" {
			if uid, _, _ := supervisor.LookupOwner(supervisor.Account{User: app.Process.User}); uid > 0 {
				ids = append(ids, uint32(uid))
			}
		}
	}
	return ids
}

func (acc *Accounts) hasSeveralUsers(folder string) bool {
	users := make(map[string]bool)
	for _, app := range acc.ListDeployed(acc.opts.Config()) {
		if foldername.Of(app.Bundle.Project) == folder && !app.Process.ManagesCluster {
			users[app.Process.User] = true
		}
	}
	return len(users) > 1
}

// isolatesProject is true for a project without apps too, since it will get its own user.
func (acc *Accounts) isolatesProject(folder string) bool {
	if !acc.opts.Isolation.CanIsolateSingly() {
		return acc.opts.Isolation.IsOn()
	}
	for _, app := range acc.ListDeployed(acc.opts.Config()) {
		if foldername.Of(app.Bundle.Project) == folder && acc.Isolates(app) {
			return true
		}
	}
	return !acc.hasProject(folder)
}

// WithBuildUser returns an app that is not deployed yet with the user that its project has, or gets as a new one.
func (acc *Accounts) WithBuildUser(app spec.App) spec.App {
	app.Protection = spec.Protection{HasOwnUser: acc.isolatesProject(foldername.Of(app.Bundle.Project))}
	return app
}

// userHome returns the home folder of a project's user, or "" if projects share the node's.
func (acc *Accounts) userHome(folder string) string {
	if !acc.isolatesProject(folder) {
		return ""
	}
	return acc.opts.Isolation.Home(isolation.ProjectUser(folder))
}

func (acc *Accounts) prepareUserHome(folder string) (string, error) {
	if !acc.opts.Isolation.Decide() && !acc.isolatesProject(folder) {
		return "", errors.New("the project has no home folder of its own on this server; first run: meshnode isolate")
	}
	_, err := acc.prepareProject(folder)
	return acc.userHome(folder), err
}

// isOtherUsers reports whether an app with another user than the folder's has data at the same path.
func (acc *Accounts) isOtherUsers(f supervisor.Files, name string) bool {
	project := filepath.Base(filepath.Dir(f.Folder))
	home := filepath.Join(acc.opts.Folder, sharedFolder, project, name)
	return pathExists(home) && !haveSameOwner(f.Folder, home) && acc.hasSeveralUsers(project)
}
