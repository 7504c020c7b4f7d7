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

// maxSeeded is how many deployed files a project's usage remembers. Further ones count as written.
const maxSeeded = 20_000

// noteSeeded remembers the files of a release that have become the first contents of a shared path. The caller holds the lock.
func (h *handOvers) noteSeeded(u *usage, f supervisor.Files, paths ...string) {
	if len(paths) == 0 {
		return
	}
	name, _ := bundle.ParseName(f.Bundle) // the ledger is enough without it
	deployed, _ := h.d.depot.Times(name, h.d.beside(f.Folder, ledgersFolder))
	seeded := make(map[string]int64)
	maps.Copy(seeded, u.Seeded)
	for rel, at := range deployed {
		if len(seeded) < maxSeeded && slices.ContainsFunc(paths, func(path string) bool { return spec.Within(rel, path) }) {
			if st, err := rights.Lstat(h.home(u, rel)); err == nil && modified(st).UnixMilli() == at {
				seeded[rel] = at
			}
		}
	}
	u.Seeded = seeded
}

// forgetDroppedSeeds lets the files that a new release lacks count as data, because no deploy would bring them back.
func (h *handOvers) forgetDroppedSeeds(u *usage, f supervisor.Files) {
	if len(u.Seeded) == 0 {
		return
	}
	name, _ := bundle.ParseName(f.Bundle)
	deployed, _ := h.d.depot.Times(name, h.d.beside(f.Folder, ledgersFolder))
	u.Seeded = maps.Clone(u.Seeded) // readShared has handed it out
	maps.DeleteFunc(u.Seeded, func(rel string, _ int64) bool { _, has := deployed[rel]; return !has })
}

// sharedState is what a project's usage says at one moment.
type sharedState struct {
	seeded map[string]int64
	paths  []string                    // that any folder has shared
	last   map[string]supervisor.Files // as in usage
}

func (s sharedState) isSeeded(rel string, at time.Time) bool {
	deployed, known := s.seeded[rel]
	return known && deployed == at.UnixMilli()
}

// readShared returns the state of a project, by the name of its folders.
func (d *Delivery) readShared(folder string) (s sharedState) {
	h := d.handOvers
	h.report(h.update(filepath.Join(d.o.Folder, releasesFolder, folder, "any"), func(u *usage) error {
		s = sharedState{seeded: u.Seeded, last: maps.Clone(u.Last)}
		for _, f := range u.Folders {
			s.paths = append(s.paths, f.Shared...)
		}
		return nil
	}))
	return s
}

// WrittenPaths returns the shared paths in which this server has files that no release has brought, by Bundle.Project. It is never nil.
func (d *Delivery) WrittenPaths() map[string][]string {
	c, out := d.o.Config(), make(map[string][]string)
	candidates := make(map[string][]string) // by project
	names, _ := rights.Names(filepath.Join(d.o.Folder, sharedFolder))
	for _, name := range names { // deleted projects too, if the folder has their name
		if name == foldername.Of(name) && spec.ValidateName(name) == nil {
			candidates[name] = nil
		}
	}
	for project, servers := range c.Data {
		candidates[project] = slices.Clone(servers[d.o.Cluster.Node])
	}
	for _, app := range d.deployedIn(c) {
		if len(app.Bundle.SharedPaths) > 0 {
			candidates[app.Bundle.Project] = append(candidates[app.Bundle.Project], app.Bundle.SharedPaths...)
		}
	}
	for project, paths := range candidates {
		state, dir := d.readShared(foldername.Of(project)), filepath.Join(d.o.Folder, sharedFolder, foldername.Of(project))
		unmounted := d.findUnmounted(foldername.Of(project), paths)
		for _, path := range slices.Compact(slices.Sorted(slices.Values(slices.Concat(paths, state.paths)))) {
			isAway := slices.Contains(unmounted, path) && slices.Contains(c.Data[project][d.o.Cluster.Node], path)
			if len(out[project]) < spec.MaxShared && (isAway || backup.HasData(dir, path, state.isSeeded) || d.hasUnsharedData(state, path)) {
				out[project] = append(out[project], path)
			}
		}
	}
	return out
}

// hasUnsharedData reports whether an app has written to a path in its last folder, from where the next release takes it home.
func (d *Delivery) hasUnsharedData(state sharedState, path string) bool {
	for _, f := range state.last {
		if inside, _ := findOwn(f.Folder, path); inside != "" {
			isWritten := d.writtenIn(f)
			if backup.HasData(f.Folder, inside, func(rel string, at time.Time) bool { return !isWritten(rel, at) }) {
				return true
			}
		}
	}
	return false
}
