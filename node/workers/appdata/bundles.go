package appdata

import (
	"path"
	"slices"

	"meshnode/node/portable/bundle"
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
