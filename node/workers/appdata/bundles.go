package appdata

import (
	"path"
	"path/filepath"
	"slices"

	"meshnode/node/portable/bundle"
	"meshnode/node/portable/text/foldername"
	"meshnode/store/spec"
)

// These functions tell what came with a release.

func (l *Layout) selectFiles(bundleName string, paths []string) ([]bundle.PackedFile, error) {
	name, err := bundle.ParseName(bundleName)
	if err != nil || len(paths) == 0 {
		return nil, err
	}
	sorted := slices.Sorted(slices.Values(paths))
	return l.chunks.SelectFiles(name, func(rel string) (isInside bool) {
		for ; rel != "." && !isInside; rel = path.Dir(rel) {
			_, isInside = slices.BinarySearch(sorted, rel)
		}
		return isInside
	})
}

func (l *Layout) isDeployed(bundleName, rel string) bool {
	files, _ := l.selectFiles(bundleName, []string{rel}) // in doubt, the app has made it
	return len(files) > 0
}

// findPreferred returns whose version of a project's file the operator wants, or "". The newest app has the latest answers.
func (l *Layout) findPreferred(project, rel string) spec.Side {
	var newest spec.App
	for _, app := range l.ListDeployed(l.opts.Config()) {
		if foldername.Of(app.Bundle.Project) == project && app.FindPreferred(rel) != "" && app.Modified >= newest.Modified {
			newest = app
		}
	}
	return newest.FindPreferred(rel)
}

// wasPassedOver reports whether the app's version of a file has ever prevailed over a release's, as in a rollback.
func (l *Layout) wasPassedOver(project, rel string) bool {
	folders, _ := filepath.Glob(filepath.Join(l.opts.Folder, leftoverFolder, project, "*"+unusedSuffix)) // the pattern is valid
	return slices.ContainsFunc(folders, func(folder string) bool { return pathExists(filepath.Join(folder, rel)) })
}
