package appdata

import (
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"meshnode/node/host/rights"
	"meshnode/node/portable/bundle"
	"meshnode/node/portable/bundle/backup"
	"meshnode/node/portable/text/foldername"
	"meshnode/node/workers/appdata/datascan"
	"meshnode/node/workers/supervisor"
	"meshnode/store/spec"
)

// maxSeeded limits the seeded files recorded per project; any more count as written by the app. A seeded file came from a release as the
// initial content of a shared path (a path that outlasts releases).
const maxSeeded = 20_000

// recordSeeded records the files under paths that are unchanged copies from release f. The caller holds mu.
func (h *Handovers) recordSeeded(u *usage, f supervisor.Files, paths ...string) {
	if len(paths) == 0 {
		return
	}
	name, _ := bundle.ParseName(f.Bundle) // on error, the folder's manifest of unpacked files suffices
	deployed, _ := h.chunks.ModTimes(name, h.ParallelPath(f.Folder, ManifestsFolder))
	seeded := make(map[string]int64)
	maps.Copy(seeded, u.Seeded)
	for rel, mtime := range deployed {
		if len(seeded) < maxSeeded && slices.ContainsFunc(paths, func(path string) bool { return spec.Within(rel, path) }) {
			if st, err := rights.Lstat(h.homePath(u, rel)); err == nil && modTime(st).UnixMilli() == mtime {
				seeded[rel] = mtime
			}
		}
	}
	u.Seeded = seeded
}

// forgetDroppedSeeds reclassifies seeded files that a new release lacks as app data, because no deploy would restore them.
func (h *Handovers) forgetDroppedSeeds(u *usage, f supervisor.Files) {
	if len(u.Seeded) == 0 {
		return
	}
	name, _ := bundle.ParseName(f.Bundle)
	deployed, _ := h.chunks.ModTimes(name, h.ParallelPath(f.Folder, ManifestsFolder))
	u.Seeded = maps.Clone(u.Seeded) // callers of readShared may still hold the old map
	maps.DeleteFunc(u.Seeded, func(rel string, _ int64) bool { _, has := deployed[rel]; return !has })
}

// Inventory says what the apps have written on this server, and what follows from that. It moves no data.
type Inventory struct {
	*Accounts
	handovers *Handovers
	scans     *scanCache

	ownData atomic.Pointer[map[string][]string]   // see OwnData
	local   atomic.Pointer[map[string]localFiles] // by project
}

type sharedState struct {
	seeded   map[string]int64            // mtime in Unix milliseconds, by path
	paths    []string                    // shared by any release folder
	last     map[string]supervisor.Files // the folder in which each app last ran
	kept     []string
	writable []supervisor.Files
	since    int64
	deployed map[string]deployedVersion
}

func (s sharedState) isSeeded(rel string, mtime time.Time) bool {
	deployed, known := s.seeded[rel]
	return known && deployed == mtime.UnixMilli()
}

func (inv *Inventory) readShared(projectFolder string) (s sharedState) {
	h := inv.handovers
	h.logError(h.withProject(projectFolder, func(u *usage) error {
		s = sharedState{seeded: u.Seeded, last: maps.Clone(u.Last), kept: u.Kept, since: u.Since, deployed: maps.Clone(u.Deployed)}
		for _, f := range h.listWritable(u) {
			s.writable = append(s.writable,
				supervisor.Files{Folder: f.Folder, Bundle: f.Bundle, AppDir: f.AppDir, Shared: slices.Clone(f.Shared)})
		}
		for _, f := range u.Folders {
			s.paths = append(s.paths, f.Shared...)
		}
		s.paths = slices.DeleteFunc(s.paths, u.isUndeclared)
		return nil
	}))
	return s
}

// hasUnsharedData reports whether an app's last release folder has written data at path that has yet to move to the shared folder.
func (inv *Inventory) hasUnsharedData(state sharedState, path string) bool {
	for _, f := range state.last {
		if rel, _ := findUnshared(f.Folder, path); rel != "" {
			isWritten := inv.newWrittenFunc(f)
			if backup.HasData(f.Folder, rel, func(rel string, mtime time.Time) bool { return !isWritten(rel, mtime) }) {
				return true
			}
		}
	}
	return false
}

// WrittenPaths returns this server's part of a spec.DataMap: the shared paths with files that did not come from a release, and the
// undeclared data. It never returns nil.
func (inv *Inventory) WrittenPaths() map[string][]string {
	written, own, local := make(map[string][]string), make(map[string][]string), make(map[string]localFiles)
	for project, declared := range inv.listProjects() {
		var paths, data []string
		paths, data, local[project] = inv.scanProject(project, declared)
		paths = append(paths, inv.findVanished(project, paths)...) // they count until their loss is recorded
		if len(paths) > 0 {
			written[project] = paths[:min(len(paths), spec.MaxShared)]
		}
		if len(data) > 0 {
			own[project] = data
		}
	}
	inv.ownData.Store(&own)
	inv.local.Store(&local)
	return written
}

// scanProject returns a project's part of WrittenPaths and of OwnData.
func (inv *Inventory) scanProject(project string, declared []string) (written, own []string, local localFiles) {
	folder := foldername.Of(project)
	state := inv.readShared(folder)
	dir := filepath.Join(inv.opts.Folder, sharedFolder, folder)
	seeds := inv.scans.describeKept(folder, state)
	found, local := inv.listFound(project, state, seeds)
	written = append(inv.listWrittenShared(project, state, declared), found...)
	written = written[:min(len(written), spec.MaxShared)]
	for _, path := range written {
		if spec.IsFound(path) || (!spec.IsEnvFile(path) && datascan.HasData(dir, path, seeds)) {
			own = append(own, path)
		}
	}
	return written, own, local
}

// OwnData returns the last result of WrittenPaths, without the shared paths that hold only caches or logs, or are on a network disk.
func (inv *Inventory) OwnData() map[string][]string {
	own := inv.ownData.Load()
	if own == nil {
		return nil
	}
	return *own
}

// MayWriteData reports whether WrittenPaths has to look at an app.
func MayWriteData(app spec.App) bool {
	isDeployedProgram := !app.Bundle.IsZero() && !app.IsFileServer()
	return len(app.Bundle.SharedPaths) > 0 || isDeployedProgram
}

// listProjects returns the projects that may have data here, with the shared paths that they declare or are known to have data in.
func (inv *Inventory) listProjects() map[string][]string {
	c, projects := inv.opts.Config(), make(map[string][]string)
	for _, name := range inv.SharedFolders() { // includes deleted projects whose folder name is the project name
		if name == foldername.Of(name) && spec.ValidateName(name) == nil {
			projects[name] = nil
		}
	}
	for project, servers := range c.Data {
		projects[project] = slices.DeleteFunc(slices.Clone(servers[inv.opts.Node]), spec.IsFound)
	}
	for _, app := range inv.ListDeployed(c) {
		if MayWriteData(app) {
			projects[app.Bundle.Project] = append(projects[app.Bundle.Project], app.Bundle.SharedPaths...)
		}
	}
	// A project may have been deleted before its data was recorded.
	names, _ := rights.Names(filepath.Join(inv.opts.Folder, ReleasesFolder))
	for _, name := range names {
		_, hasSource := c.Sources[name]
		if projects[name] == nil && hasSource && len(c.AppsOf(name)) == 0 {
			projects[name] = nil
		}
	}
	return projects
}

func (inv *Inventory) listWrittenShared(project string, state sharedState, paths []string) []string {
	dir, unmounted := filepath.Join(inv.opts.Folder, sharedFolder, foldername.Of(project)), inv.findUnmounted(foldername.Of(project), paths)
	return slices.DeleteFunc(slices.Compact(slices.Sorted(slices.Values(slices.Concat(paths, state.paths)))), func(path string) bool {
		isOffline := slices.Contains(unmounted, path) && slices.Contains(inv.opts.Config().Data[project][inv.opts.Node], path)
		return !isOffline && !backup.HasData(dir, path, state.isSeeded) && !inv.hasUnsharedData(state, path)
	})
}

// listFound returns a project's undeclared data and its local files, whether they are kept already or still in a release folder.
func (inv *Inventory) listFound(project string, state sharedState, seeds *datascan.Baseline) (found []string, local localFiles) {
	folder := foldername.Of(project)
	local = localFiles{sizes: make(map[string]int64), budget: maxMeasuredFiles}
	add := func(place, root string, scanned datascan.Result) {
		for _, path := range scanned.Data {
			isUndeclared := place == spec.FoundInHome || !isDeclared(state.last, path)
			if len(found) < spec.MaxShared && spec.ValidateShared(path) == nil && isUndeclared {
				found = withPath(found, place+"/"+path)
			}
		}
		for _, path := range scanned.Local {
			local.add(place, root, path)
		}
	}

	add(spec.FoundInHome, inv.userHome(folder), inv.scanHome(folder))

	dir := filepath.Join(inv.opts.Folder, sharedFolder, folder)
	for _, path := range state.kept {
		switch {
		case len(found) >= spec.MaxShared:
		case datascan.HasData(dir, path, seeds):
			add(spec.FoundInRelease, dir, datascan.Result{Data: []string{path}})
		case backup.HasData(dir, path, state.isSeeded):
			local.add(spec.FoundInRelease, dir, path)
		}
	}

	for _, f := range state.writable {
		add(spec.FoundInRelease, f.Folder, inv.scans.scan(f))
	}
	slices.Sort(found)
	return found, local
}

func (inv *Inventory) scanHome(folder string) datascan.Result {
	if inv.userHome(folder) == "" {
		return datascan.Result{}
	}
	return datascan.Scan(inv.userHome(folder), datascan.NewHomeBaseline())
}

// FindEmptyDataFolder returns a folder that an app has made for its data and not filled yet, as a path of a spec.DataMap, or "".
func (inv *Inventory) FindEmptyDataFolder(app spec.App) string {
	folder := inv.scans.scan(inv.Files(app)).EmptyFolder
	if folder != "" && !inv.isDeployed(app.Bundle.Name, folder) {
		return spec.FoundInRelease + "/" + folder
	}
	folder = inv.scanHome(foldername.Of(app.Bundle.Project)).EmptyFolder
	if folder == "" {
		return ""
	}
	return spec.FoundInHome + "/" + folder
}

// listLostPaths returns, for a deploy's warning, some of the old release's data that is neither shared with the next nor can be kept.
func (inv *Inventory) listLostPaths(old supervisor.Files, shared []string) []string {
	old.Shared = slices.Concat(old.Shared, shared)
	found := inv.scans.scan(old)
	keepable, lost := splitKeepable(found.Data, old)
	for _, name := range keepable {
		if strings.HasSuffix(old.Folder, managerSuffix) || inv.isOtherUsers(old, name) {
			lost = append(lost, name)
		}
	}
	if found.IsPartial {
		lost = slices.Insert(lost, 0, "files that could not be searched")
	}
	return lost[:min(len(lost), maxLostPaths)]
}
