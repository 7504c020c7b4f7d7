package appdata

import (
	"errors"
	"fmt"
	"maps"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"meshnode/node/host/rights"
	"meshnode/node/workers/appdata/datascan"
	"meshnode/node/workers/supervisor"
	"meshnode/store/spec"
)

// A kept path is a shared path that this server has chosen, because it found an app's data there. Callers in this file hold mu.

const (
	// maxKeptPaths limits a project's kept paths. Only files beside programs need one each.
	maxKeptPaths = 2000
	// maxLocalPaths is the number of links from which logs and the like get none, so that they never crowd out data.
	maxLocalPaths = maxKeptPaths / 2
)

func isInAny(rel string, paths []string) bool {
	return slices.ContainsFunc(paths, func(dir string) bool { return spec.Within(rel, dir) })
}

// withPath returns a copy of paths that covers rel, and has no path inside another.
func withPath(paths []string, rel string) []string {
	if isInAny(rel, paths) {
		return paths
	}
	return append(withoutPathsIn(paths, rel), rel)
}

func withoutPathsIn(paths []string, dir string) []string {
	return slices.DeleteFunc(slices.Clone(paths), func(inner string) bool { return spec.Within(inner, dir) })
}

func withoutPath(paths []string, rel string) []string {
	return slices.DeleteFunc(slices.Clone(paths), func(other string) bool { return other == rel })
}

func runsIn(running []supervisor.Files, folder string) bool {
	return slices.ContainsFunc(running, func(run supervisor.Files) bool { return run.Folder == folder })
}

// listRunning returns the files of the project's processes.
func (h *Handovers) listRunning(u *usage) (running []supervisor.Files) {
	for _, app := range slices.Sorted(maps.Keys(h.running)) {
		running = append(running, h.running[app]...)
	}
	return slices.DeleteFunc(running, func(f supervisor.Files) bool { return u.findFolder(f.Folder) == nil })
}

// listActive names the release folders in which a process runs, or would start without a hand-over.
func (h *Handovers) listActive(u *usage) (names []string) {
	for _, f := range slices.AppendSeq(h.listRunning(u), maps.Values(u.Last)) {
		names = withPath(names, filepath.Base(f.Folder))
	}
	return names
}

// listWritable returns the release folders that may hold data which is not kept yet. Where two have written a file, the first one's is
// used: that in which a process runs, or else that which served earlier. A privileged app has no part in the project's data, because the
// other apps could change it.
func (h *Handovers) listWritable(u *usage) (folders []*supervisor.Files) {
	var idle []*supervisor.Files
	running := h.listRunning(u)
	for _, name := range slices.Concat(u.Unscanned, h.listActive(u)) {
		f := u.findFolder(filepath.Join(h.opts.Folder, ReleasesFolder, u.project, name))
		switch {
		case f == nil || slices.Contains(folders, f) || slices.Contains(idle, f):
		case strings.HasSuffix(name, managerSuffix) || isGone(f.Folder):
		case runsIn(running, f.Folder):
			folders = append(folders, f)
		default:
			idle = append(idle, f)
		}
	}
	return append(folders, idle...)
}

func (u *usage) isDeclared(rel string) bool { return isDeclared(u.Last, rel) }

func isDeclared(apps map[string]supervisor.Files, rel string) bool {
	return slices.ContainsFunc(slices.Collect(maps.Values(apps)), func(f supervisor.Files) bool { return isInAny(rel, f.Shared) })
}

func (u *usage) isUndeclared(rel string) bool { return isInAny(rel, u.Kept) && !u.isDeclared(rel) }

// switchFolderWithData hands the shared paths and the undeclared data over to the worker's release folder.
func (h *Handovers) switchFolderWithData(u *usage, worker supervisor.Spec) error {
	last, next := u.Last[worker.App], worker.Account.Files
	if len(u.Folders) == 0 && !hasEntries(h.homePath(u, "")) {
		u.Since = time.Now().Unix()
	}
	for _, name := range h.listActive(u) {
		u.Unscanned = withPath(u.Unscanned, name)
	}
	folder := filepath.Base(next.Folder)
	hasRunThere := u.findFolder(next.Folder) != nil && u.unlinked != next.Folder
	u.Unscanned = append(slices.DeleteFunc(u.Unscanned, func(name string) bool { return name == folder }), folder)
	if err := h.switchFolder(u, worker); err != nil {
		return err
	}
	h.noteIgnoredCode(u, last, next)
	h.forgetScratch(u)
	err := h.keepDataDeeply(u)
	if err == nil && last.Folder != "" && last.AppDir != next.AppDir {
		err = h.followAppDir(u, last, next)
	}
	if err == nil {
		err = h.updateDeployed(u, next, worker.Restart.Off)
	}
	if hasRunThere { // a full disk must not prevent a rollback; the folder has its earlier links
		h.logError(err)
		return nil
	}
	u.unlinked = ""
	if err != nil { // the next start tries again
		u.Last[worker.App] = last
		u.unlinked = next.Folder
		return errors.Join(fmt.Errorf("keep the data of %s: %w", worker.App, err), h.saveUsage(u))
	}
	return nil
}

// forgetScratch gives no further release the kept paths that the app file now wants left behind. Their homes stay.
func (h *Handovers) forgetScratch(u *usage) {
	baseline := h.scans.describeKept(u.project, sharedState{})
	u.Kept = slices.DeleteFunc(slices.Clone(u.Kept), baseline.IsScratch)
}

// keepLateData passes on what one release has written while another ran. starting is the folder of a worker that is about to start, if any.
// If no app serves the release whose files are in the kept paths, as after a refused one, they return to those of a running release.
func (h *Handovers) keepLateData(u *usage, starting supervisor.Files) (err error) {
	if len(h.listWritable(u)) > 1 || len(u.Kept) > 0 {
		err = h.keepData(u)
	}
	var newest supervisor.Files
	running := append(h.listRunning(u), starting)
	for _, f := range u.Folders {
		for app, last := range u.Last {
			if last.Folder != f.Folder {
				continue
			}
			isIdleJob := h.opts.Config().Apps.Get(app).Restart.Off && len(h.running[app]) == 0
			if isIdleJob {
				continue
			}
			if f.Bundle == u.DeployedFrom {
				return err
			}
			if runsIn(running, f.Folder) {
				newest = f
			}
		}
	}
	return errors.Join(err, h.updateDeployed(u, newest, false))
}

// keepAllData moves all of a project's data to its shared folder, as a snapshot needs it.
func (h *Handovers) keepAllData(u *usage) error {
	if err := errors.Join(h.syncToShared(u), h.keepDataDeeply(u)); err != nil || len(u.Kept) == 0 {
		return err
	}
	return h.keepLateData(u, supervisor.Files{})
}

// keepData moves the data in release folders to the shared folder, and links it in each of them. It can be rerun after a crash.
func (h *Handovers) keepData(u *usage) error { return h.keepFound(u, datascan.Scan) }

func (h *Handovers) keepFound(u *usage, scan scanFunc) (err error) {
	folders := h.listWritable(u)
	before := fmt.Sprint(u.Kept, u.Folders)
	for _, f := range folders {
		err = errors.Join(err, h.keepDataOf(u, f, scan))
	}
	for _, f := range folders {
		for _, name := range h.listLinks(u, *f) {
			if err == nil && !isInAny(name, f.Shared) && pathExists(h.homePath(u, name)) {
				err = h.linkKept(u, f, name, false)
			}
		}
	}
	if err == nil {
		active := h.listActive(u)
		u.Unscanned = slices.DeleteFunc(u.Unscanned, func(name string) bool { return !slices.Contains(active, name) })
	}
	if before == fmt.Sprint(u.Kept, u.Folders) {
		return err
	}
	h.watchShared(u)
	return errors.Join(err, h.saveUsage(u))
}

func (h *Handovers) keepDataOf(u *usage, f *supervisor.Files, scan scanFunc) error {
	if h.isStaticProject(u.project) {
		return nil
	}
	found := h.scans.scanWith(scan, *f)
	hasRenamed, err := h.forgetRemoved(u, f, found.Links)
	if hasRenamed {
		err = errors.Join(err, h.syncToShared(u))
		found = h.scans.scanWith(scan, *f)
	}
	if err != nil {
		return err
	}

	data, _ := splitKeepable(found.Data, *f)
	err = h.keepPaths(u, f, data)

	local, _ := splitKeepable(found.Local, *f)
	local = slices.DeleteFunc(local, func(name string) bool { // the app would rename the link
		return datascan.IsTemporary(name) && hasWriter(filepath.Join(f.Folder, name))
	})
	room := max(0, maxLocalPaths-len(f.Shared))
	h.logError(h.keepPaths(u, f, local[:min(len(local), room)])) // no log stops a release, and a later scan tries again
	return err
}

func (h *Handovers) keepPaths(u *usage, f *supervisor.Files, paths []string) error {
	paths = slices.DeleteFunc(paths, func(name string) bool { return h.isOtherUsers(*f, name) })
	if len(paths) == 0 {
		return nil
	}

	earlier := u.Kept
	err := h.addKept(u, f.Bundle, paths) // before any move, so that a crash hides nothing
	if err != nil {
		return err
	}
	for _, name := range paths {
		err = errors.Join(err, h.linkKept(u, f, name, !isInAny(name, earlier)))
	}
	h.recordSeeded(u, *f, paths...)
	return err
}

// keepDataDeeply is keepData with the databases among packages, which are too slow to search at each start and exit.
func (h *Handovers) keepDataDeeply(u *usage) error {
	return h.keepFound(u, datascan.ScanDeeply)
}

// splitKeepable divides the data found in a folder into the paths that can be linked, and those beyond the limits.
func splitKeepable(found []string, f supervisor.Files) (keepable, lost []string) {
	const maxNameBytes = 240 // leaves room for tempName
	for _, name := range found {
		hasUsableName := spec.ValidateShared(name) == nil && len(path.Base(name)) <= maxNameBytes
		isFull := len(f.Shared)+len(keepable) >= maxKeptPaths
		switch {
		case isInAny(name, f.Shared): // saved by a rename; syncToShared moves it
		case !hasUsableName || isFull:
			lost = append(lost, name)
		default:
			keepable = append(keepable, name)
		}
	}
	return keepable, lost
}

// followAppDir moves kept paths along with the app's folder in the project, as when its whole monorepo is deployed. The old name keeps
// working through a link.
func (h *Handovers) followAppDir(u *usage, last, next supervisor.Files) error {
	st, err := rights.Lstat(next.Folder)
	for _, name := range u.Kept {
		if err != nil {
			break
		}
		moved := previousName(next.AppDir, last.AppDir, name)
		if spec.ValidateShared(moved) != nil { // the app's folder is outside the project
			continue
		}
		isInPlace := spec.Within(name, next.AppDir) || spec.Within(moved, name)
		if isInPlace {
			continue
		}
		_, hasHome := h.findHome(u, name)
		_, isTaken := h.findHome(u, moved)
		if !hasHome || isTaken {
			continue
		}
		err = h.renameKept(u, name, moved, int(st.Uid), int(st.Gid))
	}
	return errors.Join(err, h.keepData(u))
}

func (h *Handovers) renameKept(u *usage, from, to string, owner, group int) error {
	u.Kept = withPath(u.Kept, to)
	if err := h.saveUsage(u); err != nil { // before the move, so that a crash hides nothing
		return err
	}
	if err := h.makeHomeParents(u, to, owner, group); err != nil {
		return err
	}
	return h.moveHome(u, from, to, rights.Remove)
}
