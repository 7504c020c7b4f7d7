package appdata

import (
	"maps"
	"path/filepath"
	"slices"

	"meshnode/node/host/rights"
	"meshnode/node/portable/bundle"
	"meshnode/node/portable/text/foldername"
	"meshnode/node/workers/appdata/datascan"
	"meshnode/store/spec"
)

// A file is contested if the app has changed it, and a new release changes it too.

// ListWritten returns the paths of a project's releases at which this server has undeclared files that an app has written.
func (inv *Inventory) ListWritten(project string) (paths []string) {
	state := inv.readShared(foldername.Of(project))
	paths = slices.Clone(state.kept)
	for _, f := range state.writable {
		paths = append(paths, inv.scans.scan(f).ListKept()...)
	}
	return slices.DeleteFunc(paths, func(name string) bool { return isDeclared(state.last, name) })
}

// FindContested returns the files that a release would contest among these paths. A database or a program is none, as its fate is fixed.
func (inv *Inventory) FindContested(next spec.Bundle, paths []string) (contested []string, _ error) {
	files, err := inv.selectFiles(next.Name, paths)
	if err != nil {
		return nil, err
	}

	project := foldername.Of(next.Project)
	state := inv.readShared(project)
	bases := inv.listBases(state, paths)
	for _, f := range files {
		isFixed := datascan.IsProgram(f.Path) || datascan.TrimJournal(f.Path) != f.Path || isInAny(f.Path, next.SharedPaths)
		root := inv.findWritten(project, state, f.Path)
		if !f.Mode.IsRegular() ||
			isFixed ||
			root == "" ||
			isDatabase(root, f.Path) {
			continue
		}

		base, isKnown := bases[f.Path]
		isHidden := base.IsData && inv.wasPassedOver(project, f.Path)
		if isKnown && base.ID == f.ID() && !isHidden {
			continue
		}
		sum, err := f.Sum()
		if err != nil {
			return nil, err
		}

		name := filepath.Join(root, f.Path)
		own, err := sumFile(name)
		isChangedByBoth := sum != base.Sum &&
			own != base.Sum &&
			(isKnown || !isEmptyFile(name))
		if err == nil &&
			own != sum &&
			(isChangedByBoth || isHidden) {
			contested = append(contested, f.Path)
		}
	}
	return contested, nil
}

// listBases returns the versions with which the app's files began.
func (inv *Inventory) listBases(state sharedState, paths []string) map[string]deployedVersion {
	bases := make(map[string]deployedVersion)
	for _, release := range slices.Backward(state.writable) {
		files, _ := inv.selectFiles(release.Bundle, paths) // without the bundle, every file counts as the app's
		for _, f := range slices.DeleteFunc(files, func(f bundle.PackedFile) bool { return isInAny(f.Path, release.Shared) }) {
			if sum, err := f.Sum(); err == nil && f.Mode.IsRegular() {
				bases[f.Path] = deployedVersion{ID: f.ID(), Sum: sum}
			}
		}
	}
	maps.Copy(bases, state.deployed)
	return bases
}

// findWritten returns the folder in which the app has written a file, or "".
func (inv *Inventory) findWritten(project string, state sharedState, rel string) string {
	for _, f := range state.writable {
		st, err := rights.Lstat(filepath.Join(f.Folder, rel))
		baseline := inv.scans.loadBaseline(f)
		if err == nil &&
			!isInAny(rel, f.Shared) &&
			baseline != nil &&
			baseline.IsWritten(rel, modTime(st)) {
			return f.Folder
		}
	}

	dir := filepath.Join(inv.opts.Folder, sharedFolder, project)
	st, err := rights.Lstat(filepath.Join(dir, rel))
	if err != nil || state.isSeeded(rel, modTime(st)) {
		return ""
	}
	return dir
}

func isDatabase(root, rel string) bool {
	return datascan.IsSQLite(filepath.Join(root, rel)) || isInDatabaseFolder(root, rel)
}
