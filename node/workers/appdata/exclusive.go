package appdata

import (
	"os"
	"path/filepath"
	"slices"

	"meshnode/node/bundle/backup"
	"meshnode/node/host/rights"
	"meshnode/node/supervisor"
	"meshnode/store/spec"
)

// NeedsStopFirst reports whether an old worker must exit before a new one starts, because both would use the same shared file (a file that
// outlasts releases). changesFolder means that the new worker uses another release folder, so all old workers must exit first.
func (d *Store) NeedsStopFirst(app spec.App) (stopFirst, changesFolder bool) {
	if app.Bundle.IsZero() {
		return false, false
	}
	var last supervisor.Files
	var kept, replaced []string
	shared := app.Bundle.SharedPaths
	_ = d.handovers.withUsage(d.ReleaseDir(app), func(u *usage) error { // BeforeStart reports load errors
		last, replaced = u.Last[app.Name], slices.Clone(u.Replaced)
		kept = slices.DeleteFunc(d.handovers.listLinks(u, d.Files(app)), u.isDeclared)
		if f := u.findFolder(d.ReleaseDir(app)); f != nil { // a rolled-back release may have shared more paths in this folder
			shared = slices.Concat(shared, f.Shared)
		}
		return nil
	})
	lastFolder := last.Folder
	if !app.IsFileServer() {
		kept = append(kept, d.scans.listRecent(last)...)
	}
	// An app with one worker has never shown that it can share a folder: it may lock it, or hold its contents in memory.
	stopFirst = len(kept) > 0 && d.opts.AssignedCount(app) == 1 && slices.ContainsFunc(kept, func(name string) bool {
		return !HoldsUploads(name) && !isInAny(name, app.Bundle.SharedPaths)
	})
	stopFirst = stopFirst || slices.ContainsFunc(slices.Concat(shared, kept), func(name string) bool {
		target := filepath.Join(d.SharedDir(app), name)
		if slices.Contains(kept, name) && !isInAny(name, app.Bundle.SharedPaths) && !slices.Contains(replaced, name) {
			// Several workers overlap anyway. Only a database that has yet to move, or a move to another disk, needs them gone.
			rel, _ := findUnshared(lastFolder, name)
			return lastFolder != "" && rel != "" &&
				(isSQLite(filepath.Join(lastFolder, rel)) || !areOnSameDisk(lastFolder, d.SharedDir(app)))
		}
		if rel, mode := findUnshared(lastFolder, name); lastFolder != "" && rel != "" { // only whole folders can move while in use
			return mode.IsRegular() || pathExists(target)
		}
		info, err := os.Stat(target)
		if err == nil && info.IsDir() || err != nil && !spec.LooksLikeFile(name) {
			return false
		}
		// Env files and SQLite databases (which lock themselves) allow overlap, unless the app has ever replaced their symlink.
		return slices.Contains(replaced, name) || !spec.IsEnvFile(name) && !isSQLite(target)
	})
	return stopFirst, stopFirst && lastFolder != d.ReleaseDir(app)
}

func isSQLite(path string) bool {
	file, err := rights.Open(path)
	if err != nil {
		return false
	}
	defer file.Close()
	return backup.IsSQLite(file)
}
