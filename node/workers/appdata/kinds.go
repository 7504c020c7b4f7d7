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
	"meshnode/store/spec"
)

// ClassifyData returns the kind of each of these paths of a spec.DataMap, in an app's project.
func (d *Store) ClassifyData(app spec.App, paths []string) map[string]api.FileKind {
	project := foldername.Of(app.Bundle.Project)
	kinds := make(map[string]api.FileKind)
	if len(paths) == 0 {
		return kinds
	}
	state := d.readShared(project)
	for _, name := range paths {
		rel, isInHome := strings.CutPrefix(name, spec.FoundInHome+"/")
		if isInHome {
			kinds[name] = datascan.Classify(d.userHome(project), rel, datascan.NewHomeBaseline())
			continue
		}
		kinds[name] = d.classifyKept(d.SharedDir(app), strings.TrimPrefix(name, spec.FoundInRelease+"/"), state)
	}
	return kinds
}

// classifyKept looks in the release folders first, where data is until it has moved to the shared folder dir.
func (d *Store) classifyKept(dir, name string, state sharedState) api.FileKind {
	for _, f := range state.writable {
		rel, _ := findUnshared(f.Folder, name)
		baseline := d.scans.loadBaseline(f)
		if rel != "" && baseline != nil && datascan.HasData(f.Folder, rel, baseline) {
			return datascan.Classify(f.Folder, rel, baseline)
		}
	}
	return datascan.Classify(dir, name, d.scans.describeKept(filepath.Base(dir), state))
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
