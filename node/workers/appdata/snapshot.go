package appdata

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"path/filepath"
	"slices"
	"sync"

	"meshnode/node/portable/api"
	"meshnode/node/portable/bundle/backup"
	"meshnode/store/spec"
)

// Transfers takes data to and from snapshots, hourly copies and other servers.
type Transfers struct {
	*Inventory
	leftovers *leftoverStore
	restoreMu sync.Mutex // held while data arrives from elsewhere
}

// AddShared adds the apps' shared folders (data kept across releases) to a snapshot, except paths with only seeded (deployed) files.
func (t *Transfers) AddShared(w *backup.Writer) error {
	paths, folders := make(map[string][]string), make(map[string]string) // by shared folder
	for _, app := range t.ListDeployed(t.opts.Config()) {
		if dir := t.SharedDir(app); !app.Bundle.IsZero() && !app.IsPreview() {
			paths[dir], folders[dir] = append(paths[dir], app.Bundle.SharedPaths...), t.ReleaseDir(app)
		}
	}
	for project := range t.opts.Config().Data {
		lost := t.FindVanished(project)
		if len(lost.Paths) > 0 && !spec.IsPreviewID(project) {
			w.AddMissing(fmt.Sprintf("data of %s: %s", project, lost))
		}
	}
	for _, dir := range slices.Sorted(maps.Keys(paths)) {
		if err := t.handovers.withUsage(folders[dir], t.handovers.syncToShared); err != nil {
			return err
		}
		if err := t.keepForExport(filepath.Base(dir)); err != nil {
			w.AddMissing(fmt.Sprintf("data of %s on %s: %v", filepath.Base(dir), t.opts.Node, err))
		}
		for _, path := range t.findUnmounted(filepath.Base(dir), paths[dir]) {
			w.AddMissing(fmt.Sprintf("%s on %s: its disk is not mounted; if you have moved the files off that disk, remove %s",
				filepath.Join(dir, path), t.opts.Node, t.disksFile(filepath.Base(dir))))
		}
		state := t.readShared(filepath.Base(dir))
		tree := backup.Tree{Dir: dir, Paths: slices.Concat(paths[dir], state.kept), Found: state.kept, IsSeeded: state.isSeeded}
		if err := t.addProject(w, t.describeProject(tree, state)); err != nil {
			return err
		}
	}
	return nil
}

// keepForExport moves all of a project's data to its shared folder, or says what stays behind.
func (t *Transfers) keepForExport(project string) error {
	if err := t.handovers.withProject(project, t.handovers.keepAllData); err != nil {
		return err
	}
	for _, f := range t.readShared(project).writable {
		lost := t.listLostPaths(f, nil)
		if len(lost) > 0 {
			return fmt.Errorf("%s cannot be kept; have the app write such files into a folder of their own", spec.DescribePaths(lost))
		}
	}
	return nil
}

// addProject archives a shared folder, and some paths in the home of its project's user.
func (t *Transfers) addProject(w *backup.Writer, m movableData) error {
	project := filepath.Base(m.shared.Dir)
	name := backup.SharedName(t.opts.Node, project)
	if err := w.AddTree(m.shared, name); err != nil || len(m.inHome) == 0 {
		return err
	}

	home := backup.Tree{Dir: t.userHome(project), Paths: m.inHome, Found: m.inHome, Local: m.localInHome, OnlyPaths: true}
	return w.AddTree(home, name+"/"+spec.FoundInHome)
}

// RestoreShared unpacks shared folders from a snapshot.
func (t *Transfers) RestoreShared(from io.Reader) (backup.Result, error) {
	if !t.restoreMu.TryLock() {
		return backup.Result{}, api.Errorf(api.CodeConflict, "wait for its end", "another restore is under way")
	}
	defer t.restoreMu.Unlock()
	seeds := make(map[string]backup.SeededFunc)
	seededFor := func(project string) backup.SeededFunc {
		if seeds[project] == nil {
			t.handovers.logError(t.handovers.withProject(project, t.handovers.keepAllData)) // so that no data is overlooked and replaced
			seeds[project] = t.readShared(project).isSeeded
		}
		return seeds[project]
	}
	result, err := backup.Extract(from, backup.Destination{Dir: filepath.Join(t.opts.Folder, sharedFolder), SeededFor: seededFor,
		MapOwner: t.mapRestoredOwner, HomeOf: t.prepareUserHome})
	for project := range seeds {
		paths := slices.DeleteFunc(slices.Clone(result.Paths), func(p backup.Path) bool {
			isInPlace := p.State == backup.Restored || p.State == backup.Present
			return p.Project != project || !isInPlace
		})
		err = errors.Join(err, t.keepImported(project, "", paths))
	}
	return result, err
}

// keepImported links the undeclared ones of the paths that have come from elsewhere. bundleName is the release that ran there, if known.
func (t *Transfers) keepImported(project, bundleName string, paths []backup.Path) error {
	var found []string
	for _, p := range paths {
		if p.IsFound && !spec.Within(p.Name, spec.FoundInHome) {
			found = append(found, p.Name)
		}
	}
	if len(found) == 0 {
		return nil
	}
	return t.handovers.withProject(project, func(u *usage) error {
		return errors.Join(t.handovers.addKept(u, bundleName, found), t.handovers.keepAllData(u))
	})
}
