package appdata

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"golang.org/x/sys/unix"

	"meshnode/node/portable/text/foldername"
	"meshnode/node/workers/appdata/datascan"
	"meshnode/node/workers/supervisor"
	"meshnode/store/spec"
	"meshnode/store/wholefile"
)

// A receipt names the shared folder in which this server last saw a project's files. While it matches, absent files were deleted by the
// app. Otherwise the disk was emptied or is not mounted.

const anyFolder = "any" // the receipt of a project that has no files to lose

func (inv *Inventory) locateReceipt(project string) string {
	return filepath.Join(inv.opts.Folder, "receipts", foldername.Of(project))
}

// identifySharedFolder includes the birth time, because a new folder often gets the inode of a deleted one.
func (inv *Inventory) identifySharedFolder(project string) string {
	var st unix.Statx_t
	dir := filepath.Join(inv.opts.Folder, sharedFolder, foldername.Of(project))
	_ = unix.Statx(unix.AT_FDCWD, dir, 0, unix.STATX_INO|unix.STATX_BTIME, &st) // an absent folder gives zeros
	return fmt.Sprint(st.Ino, st.Btime.Sec, st.Btime.Nsec)
}

func (inv *Inventory) readReceipt(project string) string {
	text, _ := os.ReadFile(inv.locateReceipt(project)) // absent on a new disk
	return string(text)
}

// SelectValuable omits the paths whose loss needs no operator.
func SelectValuable(paths []string) []string {
	return slices.DeleteFunc(slices.Clone(paths), func(path string) bool { return !spec.IsFound(path) && datascan.IsNamedLocal(path) })
}

// IsCommon reports whether this server has what any other had at a path: it is on a network disk, or a .env file.
func (inv *Inventory) IsCommon(project, path string) bool {
	home := filepath.Join(inv.opts.Folder, sharedFolder, foldername.Of(project), path)
	hasEnvFile := spec.IsEnvFile(path) && pathExists(home)
	return hasEnvFile || datascan.IsOnNetworkDisk(home)
}

// findVanished returns the recorded paths that are not among the present ones, unless the app has deleted them. It renews the receipt.
func (inv *Inventory) findVanished(project string, present []string) (vanished []string) {
	c := inv.opts.Config()
	receipt := inv.readReceipt(project)
	folder := inv.identifySharedFolder(project)
	if receipt != folder && receipt != anyFolder && c.UsesFolder(project) {
		vanished = slices.DeleteFunc(SelectValuable(c.Data[project][inv.opts.Node]), spec.Bundle{SharedPaths: present}.Overlaps)
	}
	if len(present) == 0 {
		folder = anyFolder
	}
	needsReceipt := receipt != "" || len(present) > 0
	if len(vanished) == 0 && receipt != folder && needsReceipt {
		file := inv.locateReceipt(project)
		err := errors.Join(os.MkdirAll(filepath.Dir(file), 0o700), wholefile.Write(file, []byte(folder), 0o600))
		if err != nil {
			inv.log.Debug("the receipt for shared files is not written yet", "err", err)
		}
	}
	return vanished
}

// FindVanished returns the paths that this server has lost, as long as the cluster still records them under its name.
func (inv *Inventory) FindVanished(project string) spec.MissingData {
	lost := spec.MissingData{Project: project, Node: inv.opts.Node, IsEmptied: true}
	if len(inv.opts.Config().Data[project][lost.Node]) > 0 && inv.readReceipt(project) != inv.identifySharedFolder(project) {
		present, _, _ := inv.scanProject(project, inv.listProjects()[project])
		lost.Paths = inv.findVanished(project, present)
	}
	return lost
}

// recreateHomes gives a release's links their folders again after the shared folder was emptied. An app cannot create them through a link.
func (h *Handovers) recreateHomes(u *usage, account supervisor.Account) error {
	f, root := u.findFolder(account.Files.Folder), h.homePath(u, "")
	if f == nil || len(f.Shared) == 0 || hasEntries(root) {
		return nil
	}
	owner, group, err := supervisor.LookupOwner(account)
	if err == nil && !pathExists(root) {
		err = createSharedDir(root, owner, group)
	}
	for _, name := range f.Shared {
		target, _ := os.Readlink(filepath.Join(f.Folder, name)) // empty unless it is a link
		switch {
		case err != nil || target != h.homePath(u, name):
		case spec.LooksLikeFile(name):
			err = makeFolders(root, filepath.Dir(name), owner, group)
		default:
			err = makeFolders(root, name, owner, group)
		}
	}
	return err
}
