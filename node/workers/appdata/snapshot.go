package appdata

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"path/filepath"
	"slices"

	"meshnode/node/portable/api"
	"meshnode/node/portable/bundle/backup"
	"meshnode/store/spec"
)

// AddShared adds the apps' shared folders (data kept across releases) to a snapshot, except paths with only seeded (deployed) files.
func (d *Store) AddShared(w *backup.Writer) error {
	paths, folders := make(map[string][]string), make(map[string]string) // by shared folder
	for _, app := range d.ListDeployed(d.opts.Config()) {
		if dir := d.SharedDir(app); !app.Bundle.IsZero() && !app.IsPreview() {
			paths[dir], folders[dir] = append(paths[dir], app.Bundle.SharedPaths...), d.ReleaseDir(app)
		}
	}
	for project := range d.opts.Config().Data {
		lost := d.FindVanished(project)
		if len(lost.Paths) > 0 && !spec.IsPreviewID(project) {
			w.AddMissing(fmt.Sprintf("data of %s: %s", project, lost))
		}
	}
	for _, dir := range slices.Sorted(maps.Keys(paths)) {
		if err := d.handovers.withUsage(folders[dir], d.handovers.syncToShared); err != nil {
			return err
		}
		if err := d.keepForExport(filepath.Base(dir)); err != nil {
			w.AddMissing(fmt.Sprintf("data of %s on %s: %v", filepath.Base(dir), d.opts.Node, err))
		}
		for _, path := range d.findUnmounted(filepath.Base(dir), paths[dir]) {
			w.AddMissing(fmt.Sprintf("%s on %s: its disk is not mounted; if you have moved the files off that disk, remove %s",
				filepath.Join(dir, path), d.opts.Node, d.disksFile(filepath.Base(dir))))
		}
		state := d.readShared(filepath.Base(dir))
		tree := backup.Tree{Dir: dir, Paths: slices.Concat(paths[dir], state.kept), Found: state.kept, IsSeeded: state.isSeeded}
		if err := d.addProject(w, d.describeProject(tree, state)); err != nil {
			return err
		}
	}
	return nil
}

// keepForExport moves all of a project's data to its shared folder, or says what stays behind.
func (d *Store) keepForExport(project string) error {
	if err := d.handovers.withProject(project, d.handovers.keepAllData); err != nil {
		return err
	}
	for _, f := range d.readShared(project).writable {
		lost := d.listLostPaths(f, nil)
		if len(lost) > 0 {
			return fmt.Errorf("%s cannot be kept; have the app write such files into a folder of their own", spec.DescribePaths(lost))
		}
	}
	return nil
}

// addProject archives a shared folder, and some paths in the home of its project's user.
func (d *Store) addProject(w *backup.Writer, m movableData) error {
	project := filepath.Base(m.shared.Dir)
	name := backup.SharedName(d.opts.Node, project)
	if err := w.AddTree(m.shared, name); err != nil || len(m.inHome) == 0 {
		return err
	}

	home := backup.Tree{Dir: d.userHome(project), Paths: m.inHome, Found: m.inHome, Local: m.localInHome, OnlyPaths: true}
	return w.AddTree(home, name+"/"+spec.FoundInHome)
}

// RestoreShared unpacks shared folders from a snapshot.
func (d *Store) RestoreShared(from io.Reader) (backup.Result, error) {
	if !d.restoreMu.TryLock() {
		return backup.Result{}, api.Errorf(api.CodeConflict, "wait for its end", "another restore is under way")
	}
	defer d.restoreMu.Unlock()
	seeds := make(map[string]backup.SeededFunc)
	seededFor := func(project string) backup.SeededFunc {
		if seeds[project] == nil {
			d.handovers.logError(d.handovers.withProject(project, d.handovers.keepAllData)) // so that no data is overlooked and replaced
			seeds[project] = d.readShared(project).isSeeded
		}
		return seeds[project]
	}
	result, err := backup.Extract(from, backup.Destination{Dir: filepath.Join(d.opts.Folder, sharedFolder), SeededFor: seededFor,
		MapOwner: d.mapRestoredOwner, HomeOf: d.prepareUserHome})
	for project := range seeds {
		paths := slices.DeleteFunc(slices.Clone(result.Paths), func(p backup.Path) bool {
			isInPlace := p.State == backup.Restored || p.State == backup.Present
			return p.Project != project || !isInPlace
		})
		err = errors.Join(err, d.keepImported(project, "", paths))
	}
	return result, err
}

// keepImported links the undeclared ones of the paths that have come from elsewhere. bundleName is the release that ran there, if known.
func (d *Store) keepImported(project, bundleName string, paths []backup.Path) error {
	var found []string
	for _, p := range paths {
		if p.IsFound && !spec.Within(p.Name, spec.FoundInHome) {
			found = append(found, p.Name)
		}
	}
	if len(found) == 0 {
		return nil
	}
	return d.handovers.withProject(project, func(u *usage) error {
		return errors.Join(d.handovers.addKept(u, bundleName, found), d.handovers.keepAllData(u))
	})
}
