package appdata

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
	"meshnode/node/workers/supervisor"
	"meshnode/store/spec"
)

// chownPlan transfers shared files (which outlast releases) from root or the node's previous user to the project's user.
type chownPlan struct {
	dataFolder, dir string
	paths           []string // shared paths that the project's user needs
	exemptUIDs      []uint32 // users explicitly configured by the project's apps
	change          rights.OwnerChange
	// clusterIsolated is true once all servers use per-project users. Until then, peers may need the previous owner on a network disk.
	clusterIsolated bool
}

func (acc *Accounts) planChown(folder string, to isolation.User, paths []string) chownPlan {
	c := chownPlan{dataFolder: acc.opts.Folder, dir: filepath.Join(acc.opts.Folder, sharedFolder, folder),
		exemptUIDs: acc.listConfiguredUIDs(folder),
		change:     rights.OwnerChange{From: []uint32{0}, UID: to.UID, GID: to.GID}}
	c.clusterIsolated = acc.opts.Config().Setting(spec.SettingIsolation) == spec.IsolationOn
	// Files of "meshnode", the usual previous user, can also appear later, from a restore or a newly mounted disk.
	if uid, _, _ := supervisor.LookupOwner(supervisor.Account{User: "meshnode"}); c.clusterIsolated && uid > 0 &&
		!slices.Contains(c.exemptUIDs, uint32(uid)) {
		c.change.From = append(c.change.From, uint32(uid))
	}
	for _, app := range acc.ListDeployed(acc.opts.Config()) {
		if acc.SharedDir(app) == c.dir && app.Process.User == "" {
			paths = slices.Concat(paths, app.Bundle.SharedPaths)
		}
	}
	c.paths = slices.Compact(slices.Sorted(slices.Values(paths)))
	return c
}

func (c chownPlan) run() error {
	top, err := rights.OpenFolder(c.dir, 0)
	if err != nil {
		return err
	}
	defer top.Close()
	st, err := top.Stat(".")
	if err != nil {
		return err
	}
	chownAll := int(st.Uid) != c.change.UID && !slices.Contains(c.exemptUIDs, st.Uid)
	if chownAll && c.clusterIsolated {
		c.change.From = append(c.change.From, c.listPreviousOwners(top)...)
	}
	for _, path := range c.paths {
		err = errors.Join(err, c.chownPath(top, strings.Split(path, "/")))
	}
	if !chownAll {
		return err
	}
	c.change.SkipLink = c.isOnSharedPath
	return errors.Join(err, top.ChangeOwner(".", c.change))
}

// listPreviousOwners checks the folder and its entries, because after a restore only the entries have the previous owner.
func (c chownPlan) listPreviousOwners(top *rights.Folder) (owners []uint32) {
	names, _ := top.Names() // the chown reports this error
	for _, name := range append(names, ".") {
		st, err := top.Stat(name)
		if err != nil {
			continue
		}
		isPrevious := int(st.Uid) != c.change.UID && !slices.Contains(c.exemptUIDs, st.Uid)
		if isPrevious && !slices.Contains(owners, st.Uid) {
			owners = append(owners, st.Uid)
		}
	}
	return owners
}

func (c chownPlan) isOnSharedPath(link string) bool {
	return slices.ContainsFunc(c.paths, func(path string) bool { return spec.Within(filepath.Join(c.dir, path), link) })
}

// chownPath transfers each component of a shared path, even on another disk. A folder behind another user's symlink is not trusted.
func (c chownPlan) chownPath(parent *rights.Folder, names []string) error {
	if len(names) == 0 || !parent.IsTrusted() || !hasEntry(parent, names[0]) {
		return nil
	}
	if parent.LinkTarget(names[0]) != "" {
		return c.chownLinkTarget(parent, names[0])
	}
	st, err := parent.Stat(names[0])
	if err == nil && st.Mode&unix.S_IFMT == unix.S_IFDIR && len(names) > 1 {
		var sub *rights.Folder
		if sub, err = parent.OpenFolder(names[0]); err == nil {
			defer sub.Close()
			err = c.chownPath(sub, names[1:])
		}
	}
	if err != nil || !slices.Contains(c.change.From, st.Uid) {
		return err
	}
	c.change.SkipLink = c.isOnSharedPath
	return parent.ChangeOwner(names[0], c.change)
}

// chownLinkTarget transfers the target of an operator's symlink. The link itself is chowned to root, so that the node trusts it.
func (c chownPlan) chownLinkTarget(parent *rights.Folder, name string) error {
	link, err := parent.Stat(name)
	if err != nil || !slices.Contains(c.change.From, link.Uid) {
		return err
	}
	if !filepath.IsAbs(parent.LinkTarget(name)) { // a relative link would point elsewhere once moved
		return cmp.Or(parent.ChangeOwner(name, c.change), c.skippedLinkError(parent, name))
	}
	targetDir, base, err := openLinkTarget(parent, name)
	if err != nil {
		return err
	}
	defer targetDir.Close()
	st, err := targetDir.Stat(base)
	if err != nil {
		return nil //nolint:nilerr // a file that the app has yet to make
	}
	// Behind an untrusted link, transfer only a target that belongs to the link's own, non-root owner.
	belongsToLinkOwner := st.Uid != 0 && st.Uid == link.Uid
	mayTransfer := c.isProjectVolume(targetDir, base, st) && (targetDir.IsTrusted() || belongsToLinkOwner)
	if !mayTransfer {
		if int(st.Uid) == c.change.UID {
			return nil
		}
		return c.skippedLinkError(parent, name)
	}
	if base == "." {
		err = targetDir.DenyOthers()
	} else if int(st.Uid) != c.change.UID {
		err = fmt.Errorf("%s is linked alone; SQLite needs to write to its folder too", parent.LinkTarget(name))
	}
	if int(st.Uid) != c.change.UID {
		err = errors.Join(err, targetDir.ChangeOwner(base, c.change))
	}
	if link.Uid != 0 {
		err = errors.Join(err, parent.ChangeOwner(name, rights.OwnerChange{From: []uint32{link.Uid}}))
	}
	return err
}

func (c chownPlan) skippedLinkError(parent *rights.Folder, link string) error {
	return fmt.Errorf("the link %s leads to %s, which others may need; if not, run chown -R %d: on it", link, parent.LinkTarget(link),
		c.change.UID)
}

// openLinkTarget returns a folder and ".", or a file's folder and its name.
func openLinkTarget(parent *rights.Folder, name string) (*rights.Folder, string, error) {
	if folder, err := parent.OpenFolder(name); err == nil {
		return folder, ".", nil
	}
	return parent.Resolve(name)
}

// isProjectVolume reports whether a link target is dedicated to project data, and not also needed by the system, the node or other users.
func (c chownPlan) isProjectVolume(targetDir *rights.Folder, base string, st unix.Stat_t) bool {
	dir, err := targetDir.RealPath()
	data, dataErr := filepath.EvalSymlinks(c.dataFolder)
	if err != nil || dataErr != nil {
		return false
	}
	path := filepath.Join(dir, base)
	if path == "/" || spec.Within(data, path) {
		return false
	}
	isWorldWritable := st.Mode&0o002 != 0
	hasProjectOwner := int(st.Uid) == c.change.UID || slices.Contains(c.change.From, st.Uid)
	if isWorldWritable || !hasProjectOwner {
		return false
	}
	isBelow := func(dir string) bool { return spec.Within(path, dir) }
	return !slices.Contains([]string{"/home", "/media", "/mnt", "/opt", "/srv", "/var/log"}, path) &&
		!slices.ContainsFunc([]string{data, "/boot", "/dev", "/etc", "/proc", "/root", "/run", "/sys", "/usr"}, isBelow)
}
