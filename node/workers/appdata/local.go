package appdata

import (
	"cmp"
	"io/fs"
	"maps"
	"path/filepath"
	"slices"

	"meshnode/node/portable/api"
	"meshnode/node/portable/api/findings"
	"meshnode/node/workers/appdata/datascan"
	"meshnode/store/spec"
)

const (
	largeLocalBytes = 500 << 20
	// maxMeasuredFiles keeps a large cache from slowing the scan of its project.
	maxMeasuredFiles = 20_000
)

// localFiles are what a project has written that limits no app, such as logs.
type localFiles struct {
	sizes  map[string]int64 // by path of a spec.DataMap
	bytes  int64
	budget int
}

func (l *localFiles) add(place, root, rel string) {
	_ = filepath.WalkDir(filepath.Join(root, rel), func(_ string, entry fs.DirEntry, err error) error {
		l.budget--
		if err != nil || l.budget < 0 {
			return fs.SkipAll
		}

		info, err := entry.Info()
		if err == nil && info.Mode().IsRegular() {
			l.sizes[place+"/"+rel] += info.Size()
			l.bytes += info.Size()
		}
		return nil
	})
}

// listLocal returns those of a project's kept paths that have no data.
func (inv *Inventory) listLocal(project string, state sharedState) []string {
	dir, baseline := filepath.Join(inv.opts.Folder, sharedFolder, project), inv.scans.describeKept(project, state)
	return slices.DeleteFunc(slices.Clone(state.kept), func(name string) bool {
		return isDeclared(state.last, name) || datascan.HasData(dir, name, baseline)
	})
}

// HasLocalFiles reports whether the last WrittenPaths has seen logs or the like of a project.
func (inv *Inventory) HasLocalFiles(project string) bool {
	all := inv.local.Load()
	return all != nil && (*all)[project].bytes > 0
}

func (inv *Inventory) listLocalWarnings() (warnings []api.Warning) {
	all := inv.local.Load()
	if all == nil {
		return nil
	}

	for _, project := range slices.Sorted(maps.Keys(*all)) {
		local := (*all)[project]
		if local.bytes < largeLocalBytes {
			continue
		}
		largest := slices.MaxFunc(slices.Sorted(maps.Keys(local.sizes)), func(a, b string) int {
			return cmp.Compare(local.sizes[a], local.sizes[b])
		})
		warnings = append(warnings, findings.LargeLogs.New(findings.Subject(inv.opts.Node), project, local.bytes>>20,
			spec.DescribePaths([]string{largest})))
	}
	return warnings
}
