package appdata

import (
	"maps"
	"os"
	"path/filepath"
	"slices"

	"meshnode/node/portable/api"
	"meshnode/node/workers/appdata/datascan"
	"meshnode/node/workers/supervisor"
	"meshnode/store/spec"
)

// Overlap says what an app's files allow when a worker of another release is to start.
type Overlap struct {
	StopsFirst bool // both would use the same file
	// ChangesFolder means that the new worker also uses another release folder, so all old workers must exit first.
	ChangesFolder bool
	// AwaitsMove means that the only obstacle is data that cannot move while it is in use. See RequestMove.
	AwaitsMove bool
}

// CheckOverlap reports whether an old worker may go on while one of this release starts.
func (inv *Inventory) CheckOverlap(app spec.App) Overlap {
	if app.Bundle.IsZero() {
		return Overlap{}
	}
	var last supervisor.Files
	var kept, replaced []string
	shared := app.Bundle.SharedPaths
	_ = inv.handovers.withUsage(inv.ReleaseDir(app), func(u *usage) error { // BeforeStart reports load errors
		last = u.Last[app.Name]
		replaced = slices.Clone(u.Replaced)
		kept = slices.DeleteFunc(inv.handovers.listLinks(u, inv.Files(app)), u.isDeclared)
		kept = slices.DeleteFunc(kept, inv.isLocalFile(app))
		f := u.findFolder(inv.ReleaseDir(app))
		if f != nil { // a rolled-back release may have shared more paths in this folder
			shared = slices.Concat(shared, f.Shared)
		}
		return nil
	})
	if !app.IsFileServer() {
		kept = append(kept, inv.scans.listRecent(last)...)
	}
	isExclusive := len(kept) > 0 && inv.opts.AssignedCount(app) == 1 && inv.hasPrivateData(app, kept)
	if !isExclusive && app.IsLimited() {
		isExclusive = inv.hasOtherPrivateData(app)
	}
	awaitsMove := false
	for _, name := range slices.Concat(shared, kept) {
		if slices.Contains(kept, name) && !isInAny(name, app.Bundle.SharedPaths) && !slices.Contains(replaced, name) {
			awaitsMove = awaitsMove || inv.needsRest(app, last.Folder, name)
		} else {
			isExclusive = isExclusive || inv.isExclusiveFile(app, last.Folder, name, slices.Contains(replaced, name))
		}
	}
	stopsFirst := isExclusive || awaitsMove
	return Overlap{StopsFirst: stopsFirst, ChangesFolder: stopsFirst && last.Folder != inv.ReleaseDir(app),
		AwaitsMove: awaitsMove && !isExclusive}
}

// isLocalFile tells a log, which two releases may write at once, from a kept path that is only named like one.
func (inv *Inventory) isLocalFile(app spec.App) func(name string) bool {
	return func(name string) bool {
		return datascan.IsNamedLocal(name) && !datascan.HasData(inv.SharedDir(app), name, datascan.NewKeptBaseline(nil))
	}
}

// hasPrivateData is for an app with one worker, which has never shown that it can share a file: it may lock it, or hold it in memory.
func (inv *Inventory) hasPrivateData(app spec.App, kept []string) bool {
	kept = slices.DeleteFunc(slices.Clone(kept), func(name string) bool { return isInAny(name, app.Bundle.SharedPaths) })
	return slices.Contains(slices.Collect(maps.Values(inv.ClassifyData(app, kept))), api.FileOther)
}

// hasOtherPrivateData looks at declared paths and beyond the release, for an app whose operator has not said that it can run twice.
func (inv *Inventory) hasOtherPrivateData(app spec.App) bool {
	paths := slices.DeleteFunc(SelectValuable(app.Bundle.SharedPaths), spec.IsEnvFile)
	for _, name := range inv.OwnData()[app.Bundle.Project] {
		if spec.Within(name, spec.FoundInHome) {
			paths = append(paths, name)
		}
	}
	named := FindNamedData(app)
	if named != "" && datascan.Classify(filepath.Dir(named), filepath.Base(named), datascan.NewBaseline(nil, "")) == api.FileOther {
		return true
	}
	return slices.Contains(slices.Collect(maps.Values(inv.ClassifyData(app, paths))), api.FileOther)
}

// needsRest reports whether a kept path can move only while no worker runs. Two processes that know a SQLite file by different paths would
// miss each other's journal after a crash.
func (inv *Inventory) needsRest(app spec.App, lastFolder, name string) bool {
	rel, _ := findUnshared(lastFolder, name)
	if lastFolder == "" || rel == "" {
		return false
	}
	return datascan.IsSQLite(filepath.Join(lastFolder, rel)) || !areOnSameDisk(lastFolder, inv.SharedDir(app))
}

// isExclusiveFile is for a declared path, or one whose link the app has ever replaced.
func (inv *Inventory) isExclusiveFile(app spec.App, lastFolder, name string, isReplaced bool) bool {
	target := filepath.Join(inv.SharedDir(app), name)
	rel, mode := findUnshared(lastFolder, name)
	if lastFolder != "" && rel != "" { // only whole folders can move while in use
		return mode.IsRegular() || pathExists(target)
	}
	info, err := os.Stat(target)
	if err == nil && info.IsDir() {
		return false
	}
	if err != nil && !spec.LooksLikeFile(name) {
		return false
	}
	if isReplaced {
		return true
	}
	return !spec.IsEnvFile(name) && !datascan.IsSQLite(target) // SQLite locks itself
}
