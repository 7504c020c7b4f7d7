package delivery

import (
	"path/filepath"
	"slices"
	"sync"

	"meshnode/node/bundle/backup"
	"meshnode/node/host/isolation"
	"meshnode/node/host/rights"
	"meshnode/node/supervisor"
	"meshnode/node/text/foldername"
	"meshnode/store/spec"
)

// Isolation returns what the options gave.
func (d *Delivery) Isolation() *isolation.Manager { return d.o.Isolation }

// AccountOf returns the user of an app on this server, which may not exist yet, and its files.
func (d *Delivery) AccountOf(app spec.App) supervisor.Account {
	a := supervisor.Account{User: app.Process.User, Group: app.Process.Group, Files: d.Files(app)}
	if !d.o.Isolation.Decide() || app.Process.ManagesCluster || app.Bundle.IsZero() && a.User != "" {
		return a
	}
	name := isolation.AppUser(app.Name)
	if !app.Bundle.IsZero() {
		name = isolation.ProjectUser(foldername.Of(app.Bundle.Project))
	}
	a.Project = supervisor.ProjectUser{Name: name, Home: d.o.Isolation.Home(name), Temp: d.o.Isolation.TempDir(name)}
	return a
}

// PrepareRights makes an app's user if it is missing, and returns its rights; nil = the node's.
func (d *Delivery) PrepareRights(app spec.App) (*rights.User, error) {
	a := d.AccountOf(app)
	var err error
	switch {
	case !app.Bundle.IsZero() && d.o.Isolation.IsOn():
		_, err = d.prepareProject(foldername.Of(app.Bundle.Project))
	case a.Project.Name != "":
		_, err = d.o.Isolation.PrepareUser(a.Project.Name)
	}
	if err != nil {
		return nil, err
	}
	return supervisor.Rights(a)
}

// prepareOwner is PrepareRights for the owner of new files; -1 = the node's.
func (d *Delivery) prepareOwner(app spec.App) (owner, group int, err error) {
	user, err := d.PrepareRights(app)
	if user == nil || err != nil {
		return -1, -1, err
	}
	return int(user.UID), int(user.GID), nil
}

// prepareProject makes a project's user, and closes the project's folders to all other groups.
func (d *Delivery) prepareProject(folder string) (isolation.User, error) {
	u, err := d.o.Isolation.PrepareUser(isolation.ProjectUser(folder))
	if err != nil {
		return u, err
	}
	d.reportOwnerChange(isolation.OpenToGroup(filepath.Join(d.o.Folder, sharedFolder, folder), u.GID, 0o770))
	return u, isolation.OpenToGroup(filepath.Join(d.o.Folder, releasesFolder, folder), u.GID, 0o750)
}

// PrepareAccount makes the user of a process that is about to start, and gives it the files that it is to work with.
func (d *Delivery) PrepareAccount(a supervisor.Account) error {
	if a.Project.Name == "" {
		return nil
	}
	if a.Files.Folder == "" {
		_, err := d.o.Isolation.PrepareUser(a.Project.Name)
		return err
	}
	folder := filepath.Base(filepath.Dir(a.Files.Folder))
	u, err := d.prepareProject(folder)
	if err != nil || a.User != "" {
		return err
	}
	lock, _ := d.owning.LoadOrStore(folder, new(sync.Mutex))
	lock.(*sync.Mutex).Lock()
	defer lock.(*sync.Mutex).Unlock()
	d.reportOwnerChange(d.planSharedChange(folder, u, a.Files.Shared).run())
	return isolation.GiveFolder(a.Files.Folder, u)
}

// reportOwnerChange does not keep the app from starting: a network disk may refuse root, and still admit the app.
func (d *Delivery) reportOwnerChange(err error) {
	if err != nil {
		d.log.Warn("shared files keep their owner, so their project may be unable to write them", "err", err)
	}
}

// mapRestoredOwner gives a project's user the files of a snapshot, except those of an account that an app may name with the key user.
func (d *Delivery) mapRestoredOwner(folder string, saved backup.Owner) (backup.Owner, error) {
	if !d.o.Isolation.Decide() {
		return saved, nil
	}
	u, err := d.prepareProject(folder)
	_, _, unknown := supervisor.Owner(supervisor.Account{User: saved.Name})
	mayBeNamed := saved.UID != 0 && unknown == nil && !isolation.IsManaged(saved.Name) && !d.hasProject(folder) // files come before apps
	if mayBeNamed || slices.Contains(d.listNamedUsers(folder), uint32(saved.UID)) {
		return saved, err
	}
	return backup.Owner{UID: u.UID, GID: u.GID}, err
}

func (d *Delivery) hasProject(folder string) bool {
	for _, app := range d.deployedIn(d.o.Config()) {
		if foldername.Of(app.Bundle.Project) == folder {
			return true
		}
	}
	return false
}

// listNamedUsers returns the users that the apps of a project name.
func (d *Delivery) listNamedUsers(folder string) (ids []uint32) {
	for _, app := range d.deployedIn(d.o.Config()) {
		if foldername.Of(app.Bundle.Project) == folder && app.Process.User != "" {
			if uid, _, _ := supervisor.Owner(supervisor.Account{User: app.Process.User}); uid > 0 {
				ids = append(ids, uint32(uid))
			}
		}
	}
	return ids
}
