package appdata

import (
	"maps"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"meshnode/node/host/rights"
	"meshnode/node/portable/api"
	"meshnode/node/portable/text/foldername"
	"meshnode/node/workers/appdata/datascan"
	"meshnode/node/workers/supervisor"
	"meshnode/store/spec"
)

// ClassifyData returns the kind of each of these paths of a spec.DataMap, in an app's project.
func (inv *Inventory) ClassifyData(app spec.App, paths []string) map[string]api.FileKind {
	project := foldername.Of(app.Bundle.Project)
	kinds := make(map[string]api.FileKind)
	if len(paths) == 0 {
		return kinds
	}
	state := inv.readShared(project)
	for _, name := range paths {
		rel, isInHome := strings.CutPrefix(name, spec.FoundInHome+"/")
		if isInHome {
			kinds[name] = datascan.Classify(inv.userHome(project), rel, datascan.NewHomeBaseline())
			continue
		}
		kinds[name] = inv.classifyKept(inv.SharedDir(app), strings.TrimPrefix(name, spec.FoundInRelease+"/"), state)
	}
	return kinds
}

// classifyKept looks in the release folders first, where data is until it has moved to the shared folder dir.
func (inv *Inventory) classifyKept(dir, name string, state sharedState) api.FileKind {
	for _, f := range state.writable {
		rel, _ := findUnshared(f.Folder, name)
		baseline := inv.scans.loadBaseline(f)
		if rel != "" && baseline != nil && datascan.HasData(f.Folder, rel, baseline) {
			return datascan.Classify(f.Folder, rel, baseline)
		}
	}
	return datascan.Classify(dir, name, inv.scans.describeKept(filepath.Base(dir), state))
}

var dataVariableRE = regexp.MustCompile(`(^|_)(UPLOADS?|MEDIA|STORAGE|DATA|FILES|DB|DATABASE|SQLITE)` +
	`(_(DIR|PATH|FOLDER|FILE|ROOT|URL|LOCATION))?$`)

// FindNamedData returns a file, or a folder with files, on this server's own disks that a variable of an app names for its data, or "".
func FindNamedData(app spec.App) string {
	for _, name := range slices.Sorted(maps.Keys(app.Env)) {
		value := strings.TrimPrefix(app.Env[name], "file:")
		if !dataVariableRE.MatchString(name) || !path.IsAbs(value) {
			continue
		}
		st, err := rights.Lstat(value)
		if err != nil {
			continue
		}
		holdsData := st.Mode&unix.S_IFMT == unix.S_IFREG || hasEntries(value)
		if holdsData && !datascan.IsOnNetworkDisk(value) {
			return value
		}
	}
	return ""
}

// ListData returns the data that a release's workers see, by path of a spec.DataMap, and an empty folder that they have made for it.
func (inv *Inventory) ListData(f supervisor.Files) (kinds map[string]api.FileKind, emptyFolder string) {
	project := filepath.Base(filepath.Dir(f.Folder))
	state, found := inv.readShared(project), inv.scans.scan(f)
	kinds = make(map[string]api.FileKind)
	for _, rel := range found.Data[:min(len(found.Data), spec.MaxShared)] {
		kinds[spec.FoundInRelease+"/"+rel] = datascan.Classify(f.Folder, rel, inv.scans.loadBaseline(f))
	}

	dir, kept := filepath.Join(inv.opts.Folder, sharedFolder, project), inv.scans.describeKept(project, state)
	for _, rel := range state.kept {
		if len(kinds) < spec.MaxShared && datascan.HasData(dir, rel, kept) {
			kinds[spec.FoundInRelease+"/"+rel] = datascan.Classify(dir, rel, kept)
		}
	}

	if found.EmptyFolder == "" || inv.isDeployed(f.Bundle, found.EmptyFolder) {
		return kinds, ""
	}
	emptyFolder = spec.FoundInRelease + "/" + found.EmptyFolder
	if datascan.HoldsUploads(found.EmptyFolder) {
		kinds[emptyFolder] = api.FileUploads
	}
	return kinds, emptyFolder
}
