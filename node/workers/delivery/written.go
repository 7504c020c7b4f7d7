package delivery

import (
	"maps"
	"path/filepath"
	"slices"
	"time"

	"meshnode/node/bundle"
	"meshnode/node/bundle/backup"
	"meshnode/node/host/rights"
	"meshnode/node/supervisor"
	"meshnode/node/text/foldername"
	"meshnode/store/spec"
)

// maxSeeded limits the seeded files recorded per project; any more count as written by the app. A seeded file came from a release as the
// initial content of a shared path (a path that outlasts releases).
const maxSeeded = 20_000

// recordSeeded records the files under paths that are unchanged copies from release f. The caller holds mu.
func (h *handoverManager) recordSeeded(u *usage, f supervisor.Files, paths ...string) {
	if len(paths) == 0 {
		return
	}
	name, _ := bundle.ParseName(f.Bundle) // on error, the folder's manifest of unpacked files suffices
	deployed, _ := h.delivery.chunks.ModTimes(name, h.delivery.parallelPath(f.Folder, manifestsFolder))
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
func (h *handoverManager) forgetDroppedSeeds(u *usage, f supervisor.Files) {
	if len(u.Seeded) == 0 {
		return
	}
	name, _ := bundle.ParseName(f.Bundle)
	deployed, _ := h.delivery.chunks.ModTimes(name, h.delivery.parallelPath(f.Folder, manifestsFolder))
	u.Seeded = maps.Clone(u.Seeded) // callers of readShared may still hold the old map
	maps.DeleteFunc(u.Seeded, func(rel string, _ int64) bool { _, has := deployed[rel]; return !has })
}

type sharedState struct {
	seeded map[string]int64            // mtime in Unix milliseconds, by path
	paths  []string                    // shared by any release folder
	last   map[string]supervisor.Files // the folder in which each app last ran
}

func (s sharedState) isSeeded(rel string, mtime time.Time) bool {
	deployed, known := s.seeded[rel]
	return known && deployed == mtime.UnixMilli()
}

func (d *Delivery) readShared(projectFolder string) (s sharedState) {
	h := d.handovers
	// withUsage finds the project's record by the parent of a release folder, so any name will do.
	h.logError(h.withUsage(filepath.Join(d.opts.Folder, releasesFolder, projectFolder, "any"), func(u *usage) error {
		s = sharedState{seeded: u.Seeded, last: maps.Clone(u.Last)}
		for _, f := range u.Folders {
			s.paths = append(s.paths, f.Shared...)
		}
		return nil
	}))
	return s
}

// WrittenPaths returns, by Bundle.Project, the shared paths with local files that did not come from a release. It never returns nil.
func (d *Delivery) WrittenPaths() map[string][]string {
	c, out := d.opts.Config(), make(map[string][]string)
	candidates := make(map[string][]string) // by project
	names, _ := rights.Names(filepath.Join(d.opts.Folder, sharedFolder))
	for _, name := range names { // includes deleted projects whose folder name is the project name
		if name == foldername.Of(name) && spec.ValidateName(name) == nil {
			candidates[name] = nil
		}
	}
	// c.Data lists the paths that each server is already known to have data in.
	for project, servers := range c.Data {
		candidates[project] = slices.Clone(servers[d.opts.Cluster.Node])
	}
	for _, app := range d.deployedApps(c) {
		if len(app.Bundle.SharedPaths) > 0 {
			candidates[app.Bundle.Project] = append(candidates[app.Bundle.Project], app.Bundle.SharedPaths...)
		}
	}
	for project, paths := range candidates {
		state, dir := d.readShared(foldername.Of(project)), filepath.Join(d.opts.Folder, sharedFolder, foldername.Of(project))
		unmounted := d.findUnmounted(foldername.Of(project), paths)
		for _, path := range slices.Compact(slices.Sorted(slices.Values(slices.Concat(paths, state.paths)))) {
			isOffline := slices.Contains(unmounted, path) && slices.Contains(c.Data[project][d.opts.Cluster.Node], path)
			if len(out[project]) < spec.MaxShared &&
				(isOffline || backup.HasData(dir, path, state.isSeeded) || d.hasUnsharedData(state, path)) {
				out[project] = append(out[project], path)
			}
		}
	}
	return out
}

// hasUnsharedData reports whether an app's last release folder has written data at path that has yet to move to the shared folder.
func (d *Delivery) hasUnsharedData(state sharedState, path string) bool {
	for _, f := range state.last {
		if rel, _ := findUnshared(f.Folder, path); rel != "" {
			isWritten := d.newWrittenFunc(f)
			if backup.HasData(f.Folder, rel, func(rel string, mtime time.Time) bool { return !isWritten(rel, mtime) }) {
				return true
			}
		}
	}
	return false
}
