package delivery

import (
	"cmp"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"meshnode/node/host/isolation"
	"meshnode/node/host/rights"
	"meshnode/node/supervisor"
	"meshnode/store/spec"
)

// sharedChange gives a project's user the shared files that root or the node's former user has.
type sharedChange struct {
	dataFolder, dir string
	paths           []string // that the project's user works with
	spared          []uint32 // users that apps of the project name
	change          rights.OwnerChange
	// isConverting is false while the cluster does not isolate. Its other servers may need the former owner on a network disk.
	isConverting bool
}

func (d *Delivery) planSharedChange(folder string, to isolation.User, paths []string) sharedChange {
	c := sharedChange{dataFolder: d.o.Folder, dir: filepath.Join(d.o.Folder, sharedFolder, folder), spared: d.listNamedUsers(folder),
		change: rights.OwnerChange{From: []uint32{0}, UID: to.UID, GID: to.GID}}
	c.isConverting = d.o.Config().Setting(spec.SettingIsolation) == spec.IsolationOn
	// Files of the usual former user also turn up later: by a restore, or on a disk that was not mounted.
	if uid, _, _ := supervisor.Owner(supervisor.Account{User: "meshnode"}); c.isConverting && uid > 0 &&
		!slices.Contains(c.spared, uint32(uid)) {
		c.change.From = append(c.change.From, uint32(uid))
	}
	for _, app := range d.deployedIn(d.o.Config()) {
		if d.shared(app) == c.dir && app.Process.User == "" {
			paths = slices.Concat(paths, app.Bundle.SharedPaths)
		}
	}
	c.paths = slices.Compact(slices.Sorted(slices.Values(paths)))
	return c
}

func (c sharedChange) run() error {
	top, err := rights.OpenFolder(c.dir, 0)
	if err != nil {
		return err
	}
	defer top.Close()
	st, err := top.Stat(".")
	if err != nil {
		return err
	}
	isWhole := int(st.Uid) != c.change.UID && !slices.Contains(c.spared, st.Uid)
	if isWhole && c.isConverting {
		c.change.From = append(c.change.From, c.listFormerOwners(top)...)
	}
	for _, path := range c.paths {
		err = errors.Join(err, c.changePath(top, strings.Split(path, "/")))
	}
	if !isWhole {
		return err
	}
	c.change.SparesLink = c.isOnSharedPath
	return errors.Join(err, top.ChangeOwner(".", c.change))
}

// listFormerOwners looks at the folder and its entries. After a restore, only the latter tell.
func (c sharedChange) listFormerOwners(top *rights.Folder) (owners []uint32) {
	names, _ := top.Names() // the change reports that
	for _, name := range append(names, ".") {
		st, err := top.Stat(name)
		if err == nil && int(st.Uid) != c.change.UID && !slices.Contains(c.spared, st.Uid) && !slices.Contains(owners, st.Uid) {
			owners = append(owners, st.Uid)
		}
	}
	return owners
}

func (c sharedChange) isOnSharedPath(link string) bool {
	return slices.ContainsFunc(c.paths, func(path string) bool { return spec.Within(filepath.Join(c.dir, path), link) })
}

// changePath goes along a shared path, and changes the first part that has a former owner. That may be on another disk.
func (c sharedChange) changePath(in *rights.Folder, names []string) error {
	if len(names) == 0 || !in.Trusted() || !has(in, names[0]) {
		return nil
	}
	if in.Leads(names[0]) != "" {
		return c.changeVolume(in, names[0])
	}
	st, err := in.Stat(names[0])
	if err == nil && st.Mode&unix.S_IFMT == unix.S_IFDIR && len(names) > 1 {
		var below *rights.Folder
		if below, err = in.Below(names[0]); err == nil {
			defer below.Close()
			err = c.changePath(below, names[1:])
		}
	}
	if err != nil || !slices.Contains(c.change.From, st.Uid) {
		return err
	}
	c.change.SparesLink = c.isOnSharedPath
	return in.ChangeOwner(names[0], c.change)
}

// changeVolume follows an operator's link. The link becomes root's, because the node moves no files through another user's link.
func (c sharedChange) changeVolume(in *rights.Folder, name string) error {
	link, err := in.Stat(name)
	if err != nil || !slices.Contains(c.change.From, link.Uid) {
		return err
	}
	if !filepath.IsAbs(in.Leads(name)) { // moved to another folder, it would lead elsewhere
		return cmp.Or(in.ChangeOwner(name, c.change), c.reportSkipped(in, name))
	}
	at, base, err := openLinkTarget(in, name)
	if err != nil {
		return err
	}
	defer at.Close()
	st, err := at.Stat(base)
	if err != nil {
		return nil //nolint:nilerr // a file that the app has yet to make
	}
	if !c.isVolume(at, base, st) || !at.Trusted() && (st.Uid == 0 || st.Uid != link.Uid) {
		if int(st.Uid) == c.change.UID {
			return nil
		}
		return c.reportSkipped(in, name)
	}
	if base == "." {
		err = at.CloseToOthers()
	} else if int(st.Uid) != c.change.UID {
		err = fmt.Errorf("%s is linked alone; SQLite needs to write to its folder too", in.Leads(name))
	}
	if int(st.Uid) != c.change.UID {
		err = errors.Join(err, at.ChangeOwner(base, c.change))
	}
	if link.Uid != 0 {
		err = errors.Join(err, in.ChangeOwner(name, rights.OwnerChange{From: []uint32{link.Uid}}))
	}
	return err
}

func (c sharedChange) reportSkipped(in *rights.Folder, link string) error {
	return fmt.Errorf("the link %s leads to %s, which others may need; if not, run chown -R %d: on it", link, in.Leads(link), c.change.UID)
}

// openLinkTarget returns a folder and ".", or a file's folder and its name.
func openLinkTarget(in *rights.Folder, name string) (*rights.Folder, string, error) {
	if folder, err := in.Below(name); err == nil {
		return folder, ".", nil
	}
	return in.Resolve(name)
}

// isVolume tells a place for a project's data from one that the system, the node or other users need too.
func (c sharedChange) isVolume(at *rights.Folder, base string, st unix.Stat_t) bool {
	dir, err := at.RealPath()
	data, failed := filepath.EvalSymlinks(c.dataFolder)
	path := filepath.Join(dir, base)
	isBelow := func(dir string) bool { return spec.Within(path, dir) }
	return err == nil && failed == nil && path != "/" && !spec.Within(data, path) && st.Mode&0o002 == 0 &&
		(int(st.Uid) == c.change.UID || slices.Contains(c.change.From, st.Uid)) &&
		!slices.Contains([]string{"/home", "/media", "/mnt", "/opt", "/srv", "/var/log"}, path) &&
		!slices.ContainsFunc([]string{data, "/boot", "/dev", "/etc", "/proc", "/root", "/run", "/sys", "/usr"}, isBelow)
}
