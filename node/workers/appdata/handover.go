package appdata

import (
	"errors"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"meshnode/node/host/filewatch"
	"meshnode/node/workers/supervisor"
	"meshnode/store/spec"
)

// Handovers passes shared paths (files and folders that outlast releases) from one release folder to the next. The data lives at the
// path's home in the project's shared folder, and each release has a symlink to it. An app that saves by renaming replaces the link, so the
// new file must be moved home. DESIGN.md has the rules.
type Handovers struct {
	*Accounts
	scans     *scanCache
	leftovers *leftoverStore

	mu       sync.Mutex                    // guards the fields below; held while shared paths are moved
	usages   map[string]*usage             // each project's record of the release folders it has run in
	watcher  *filewatch.Watcher            // nil until a file is shared
	watched  map[string]string             // path of a shared file -> its release folder
	running  map[string][]supervisor.Files // one for each process, by app
	mirrored map[string]bool               // homes that are just hard links to a file saved in a release folder
	work     sync.WaitGroup
}

func newHandovers(accounts *Accounts) *Handovers {
	return &Handovers{Accounts: accounts, scans: &scanCache{layout: accounts.Layout, folders: make(map[string]*folderScan)},
		leftovers: &leftoverStore{layout: accounts.Layout}, usages: make(map[string]*usage), watched: make(map[string]string),
		running: make(map[string][]supervisor.Files), mirrored: make(map[string]bool)}
}

// BeforeStart ensures that a worker about to start finds the app's latest data at each shared path.
func (h *Handovers) BeforeStart(worker supervisor.Spec) error {
	if err := h.PrepareAccount(worker.Account); err != nil {
		return err
	}
	next := worker.Account.Files
	if next.Folder == "" {
		h.Adopted(worker) // an older meshnode version may have left Files unset
		return nil
	}
	return h.withUsage(next.Folder, func(u *usage) error {
		h.logError(h.recreateHomes(u, worker.Account))
		err := h.syncToShared(u)
		if u.movesFor == worker.App && len(h.running[worker.App]) == 0 {
			u.movesFor = ""
			h.logError(h.keepData(u))
		}
		staysInFolder := u.Last[worker.App].Folder == next.Folder && u.findFolder(next.Folder) != nil
		if staysInFolder { // the files are already in place
			h.logError(errors.Join(err, h.keepLateData(u, next)))
			err = nil
		} else if err == nil {
			err = h.switchFolderWithData(u, worker)
		}
		if err == nil {
			err = h.placeSecretFiles(worker)
		}
		if err == nil {
			h.running[worker.App] = append(h.running[worker.App], next)
		}
		return err
	})
}

// Adopted registers a worker inherited from the previous node process.
func (h *Handovers) Adopted(worker supervisor.Spec) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if f := h.workerFiles(worker); f.Folder != "" {
		h.running[worker.App] = append(h.running[worker.App], f)
	}
}

// workerFiles falls back on the working directory for workers started by an older meshnode version.
func (h *Handovers) workerFiles(worker supervisor.Spec) supervisor.Files {
	releases := filepath.Join(h.opts.Folder, ReleasesFolder)
	rest, inReleases := strings.CutPrefix(worker.Dir+"/", releases+"/")
	parts := strings.SplitN(rest, "/", 3)
	if worker.Account.Files.Folder == "" && inReleases && len(parts) == 3 {
		return supervisor.Files{Folder: filepath.Join(releases, parts[0], parts[1]), AppDir: strings.TrimSuffix(parts[2], "/")}
	}
	return worker.Account.Files
}

// AfterExit moves files that a worker saved by renaming to their homes. If the worker belonged to a rolled-back release, u.Last (the folder
// in which each app last ran) reverts to the folder of the remaining workers.
func (h *Handovers) AfterExit(worker supervisor.Spec) {
	exited := h.workerFiles(worker)
	if exited.Folder == "" {
		return
	}
	defer h.passOnRootFiles(worker) // after its last files have moved
	h.logError(h.withUsage(exited.Folder, func(u *usage) error {
		inSameFolder := func(f supervisor.Files) bool { return f.Folder == exited.Folder }
		runs := h.running[worker.App]
		if i := slices.IndexFunc(runs, inSameFolder); i >= 0 {
			runs = slices.Delete(runs, i, i+1)
		}
		h.running[worker.App] = runs
		if len(runs) == 0 {
			delete(h.running, worker.App)
		} else if inSameFolder(u.Last[worker.App]) && !slices.ContainsFunc(runs, inSameFolder) {
			u.Last[worker.App] = runs[len(runs)-1]
			h.logError(h.saveUsage(u))
		}
		err := h.syncToShared(u)
		if f := u.findFolder(exited.Folder); f != nil && err == nil {
			err = errors.Join(h.restoreLinks(u, *f, true), h.keepLateData(u, supervisor.Files{}))
		}
		return err
	}))
}

func (h *Handovers) logError(err error) {
	if err != nil {
		h.log.Error("a shared path stays in the folder of its release", "err", err)
	}
}

func (h *Handovers) homePath(u *usage, name string) string {
	return filepath.Join(h.opts.Folder, sharedFolder, u.project, name)
}

// syncToShared moves the files and folders that replaced links to their homes. In a conflict the older release wins, as it was serving.
func (h *Handovers) syncToShared(u *usage) (err error) {
	for name, folder := range u.MovedInUse {
		if !hasWriter(h.homePath(u, name)) {
			h.logError(h.collectJournals(u, folder, name))
			delete(u.MovedInUse, name)
			h.logError(h.saveUsage(u))
		}
	}
	moved := make(map[string]bool)
	for _, f := range slices.Backward(u.Folders) {
		for _, name := range f.Shared {
			rel, mode := findUnshared(f.Folder, name)
			if rel == "" {
				continue
			}
			err = errors.Join(err, h.followRotation(u, f, name))
			setAside := h.leftovers.setAsideFunc(f.Folder)
			if mode.IsRegular() && !moved[name] { // an ordinary save, so keep just one older version
				setAside = func(home string) error { return moveSafely(home, home+".older") }
			}
			moved[name] = true
			delete(h.mirrored, h.homePath(u, name))
			if !slices.Contains(u.Replaced, name) {
				u.Replaced = append(u.Replaced, name)
				h.logError(h.saveUsage(u))
			}
			err = errors.Join(err,
				editSharedPath(f.Folder, rel, h.homePath(u, name), func(s *sharedPath) error { return s.moveToHome(setAside) }))
		}
	}
	return err
}

func (h *Handovers) collectJournals(u *usage, folder, name string) error {
	p, err := h.resolvePath(u, supervisor.Files{Folder: folder}, name)
	if err != nil {
		return err
	}
	return p.edit((*sharedPath).collectJournals)
}

func (h *Handovers) isSharedByWorker(u *usage, name string) bool {
	for _, runs := range h.running {
		for _, run := range runs {
			if f := u.findFolder(run.Folder); f != nil && slices.Contains(f.Shared, name) {
				return true
			}
		}
	}
	return false
}

// restoreLinks recreates a release folder's missing links. With afterExit, a missing link means that the worker deleted the file, so the
// home is renamed to NAME.older; paths that other workers still use are skipped.
func (h *Handovers) restoreLinks(u *usage, f supervisor.Files, afterExit bool) (err error) {
	for _, name := range f.Shared {
		p, resolveErr := h.resolvePath(u, f, name)
		if resolveErr != nil {
			continue
		}
		lacksOnlyLink := !pathExists(p.fullPath()) && pathExists(filepath.Dir(p.fullPath()))
		if !lacksOnlyLink {
			continue
		}
		if afterExit && h.isSharedByWorker(u, name) {
			continue
		}
		if u.isUndeclared(name) { // forgetRemoved follows the app there
			continue
		}
		err = errors.Join(err, p.edit(func(s *sharedPath) (err error) {
			if afterExit && fileType(s.homeDir, s.homeName) == unix.S_IFREG {
				err = s.homeDir.Rename(s.homeName, s.homeName+".older")
			}
			return errors.Join(err, s.dir.Symlink(s.homePath, s.name))
		}))
	}
	return err
}

// findUnshared returns the resolved relative path of name if it is a real file or folder, and "" if it is a link or missing.
func findUnshared(folder, name string) (rel string, mode fs.FileMode) {
	rel, err := resolveParents(folder, name)
	if err != nil {
		return "", 0
	}
	info, err := os.Lstat(filepath.Join(folder, rel))
	if err != nil {
		return "", 0
	}
	if !info.IsDir() && !info.Mode().IsRegular() {
		return "", 0
	}
	return rel, info.Mode()
}

// switchFolder hands the shared paths over to the worker's release folder. It can be rerun after a crash at any point.
func (h *Handovers) switchFolder(u *usage, worker supervisor.Spec) error {
	next := worker.Account.Files
	isNewFolder := u.findFolder(next.Folder) == nil
	if err := h.linkDeclared(u, worker, isNewFolder); err != nil {
		return err
	}
	formerFolders := u.Folders
	formerLast := u.Last[worker.App]
	u.Last[worker.App] = next
	if isNewFolder {
		next.Shared = slices.Clone(next.Shared)
		u.Folders = append(u.Folders, next)
		h.forgetDroppedSeeds(u, next)
		h.scans.withFolder(next.Folder, func(s *folderScan) { s.isUnvisited = true })
	}
	hasNewLinks := isNewFolder && len(next.Shared) > 0
	if err := h.saveUsage(u); err != nil && hasNewLinks { // fatal only if new links would go unrecorded
		u.Folders = formerFolders
		u.Last[worker.App] = formerLast
		return err
	}
	h.watchShared(u)
	return nil
}

// linkDeclared links a worker's declared paths, first in the folders that may have their data, and then in its own.
func (h *Handovers) linkDeclared(u *usage, worker supervisor.Spec, isNewFolder bool) error {
	next := worker.Account.Files
	owner, group, err := supervisor.LookupOwner(worker.Account)
	if err != nil {
		return err
	}
	for _, name := range next.Shared {
		if err := h.makeHomeParents(u, name, owner, group); err != nil {
			return err
		}
		if err := h.relocateHome(u, worker, name); err != nil {
			return err
		}
		for _, f := range h.listSourceFolders(u, worker, name) {
			if err := h.linkInOldFolder(u, f, name); err != nil {
				return err
			}
		}
		if isNewFolder {
			if err := h.linkInNewFolder(u, next, name, owner, group); err != nil {
				return err
			}
		}
	}
	if isNewFolder {
		return nil
	}
	return h.restoreLinks(u, *u.findFolder(next.Folder), false)
}

// listSourceFolders returns the last release folders of all apps that will share a path. Other apps count because a migration or a new app
// may start before the app that has the data.
func (h *Handovers) listSourceFolders(u *usage, worker supervisor.Spec, name string) (out []*supervisor.Files) {
	c := h.opts.Config()
	apps := slices.DeleteFunc(slices.Sorted(maps.Keys(u.Last)), func(app string) bool {
		return app == worker.App || !slices.Contains(nextSharedPaths(c, app), name)
	})
	if worker.Restart.Off { // a run-once program's own folder may be much older
		apps = append(apps, worker.App)
	} else {
		apps = slices.Insert(apps, 0, worker.App)
	}
	for _, app := range apps {
		if f := u.findFolder(u.Last[app].Folder); f != nil && f.Folder != worker.Account.Files.Folder && pathExists(f.Folder) {
			out = append(out, f)
		}
	}
	return out
}

// nextSharedPaths returns an app's shared paths according to its open deployment, or else its configuration.
func nextSharedPaths(c *spec.Cluster, app string) []string {
	if d, open := c.Deploying(app); open && d.Items[d.IndexOf(app)].Want != nil {
		return d.Items[d.IndexOf(app)].Want.Bundle.SharedPaths
	}
	return c.Apps.Get(app).Bundle.SharedPaths
}

// relocateHome moves a home when the app's folder within the project changes, as when its whole monorepo is deployed.
func (h *Handovers) relocateHome(u *usage, worker supervisor.Spec, name string) error {
	last, next := u.Last[worker.App], worker.Account.Files
	f := u.findFolder(last.Folder)
	prev := previousName(last.AppDir, next.AppDir, name)
	rel, hasHome := h.findHome(u, prev)
	wasShared := f != nil && slices.Contains(f.Shared, prev)
	if !hasHome || !wasShared || slices.Contains(next.Shared, prev) {
		return nil
	}
	return h.moveHome(u, rel, name, h.leftovers.setAsideFunc(last.Folder))
}

// findHome reports whether a home is a real file or folder, and where. The link that moveHome leaves is none.
func (h *Handovers) findHome(u *usage, name string) (rel string, isReal bool) {
	rel, _ = findUnshared(h.homePath(u, ""), name)
	return rel, rel != ""
}

// moveHome gives a home another name. The old one keeps working through a link.
func (h *Handovers) moveHome(u *usage, from, to string, setAside func(home string) error) error {
	return editSharedPath(h.homePath(u, ""), from, h.homePath(u, to), func(s *sharedPath) error { return s.moveToHome(setAside) })
}

// previousName returns the name that a shared path had before the app moved from oldDir to newDir.
func previousName(oldDir, newDir, name string) string {
	if rest, ok := strings.CutPrefix("/"+name, strings.TrimSuffix("/"+newDir, "/")+"/"); ok {
		return path.Join(oldDir, rest)
	}
	return name
}

// RequestMove has the next worker of an app find its project's data in the shared folder, even if it starts in the same release folder.
func (h *Handovers) RequestMove(app spec.App) {
	h.logError(h.withUsage(h.ReleaseDir(app), func(u *usage) error {
		u.movesFor = app.Name
		return nil
	}))
}

// RecordStart notes what a worker has written between its beginning and the time when it listened.
func (h *Handovers) RecordStart(worker supervisor.Spec, begun, listened time.Time) {
	if worker.Account.Files.Folder == "" || worker.Account.Embedded != nil {
		return
	}
	err := h.scans.recordStart(worker.App, worker.Account.Files, period{begun, listened})
	if err != nil {
		h.log.Warn("what an app writes at its start is not recorded", "app", worker.App, "err", err)
	}
}

// Discard moves the data that a refused worker has written in its own folder to the leftovers. The running release must not get it.
func (h *Handovers) Discard(f supervisor.Files) {
	h.logError(h.withUsage(f.Folder, func(*usage) (err error) {
		for _, rel := range h.scans.scan(f).Data {
			if h.isDeployed(f.Bundle, rel) { // the release would lack it when it is tried again
				continue
			}
			_, moveErr := h.leftovers.moveInWith(moveWithJournals, filepath.Join(f.Folder, rel), f.Folder, rel)
			err = errors.Join(err, moveErr)
		}
		return err
	}))
}
