package appdata

import (
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"meshnode/node/portable/bundle"
	"meshnode/node/portable/text/foldername"
	"meshnode/node/workers/appdata/datascan"
	"meshnode/node/workers/supervisor"
	"meshnode/store/spec"
)

// maxNotes limits what a deploy is told about the files of one release.
const maxNotes = 10

// scanCache scans release folders for data, and remembers what it knows of each until the folder is gone.
type scanCache struct {
	layout *Layout

	startMu sync.Mutex // held while a start is recorded
	mu      sync.Mutex // guards folders
	folders map[string]*folderScan
}

type scanFunc func(dir string, b *datascan.Baseline) datascan.Result

type folderScan struct {
	baseline    *datascan.Baseline
	start       *startRecord
	isUnvisited bool // it is new, and no worker has listened there
	paths       []string
	scannedAt   time.Time
	notes       []string
	moreNotes   int
}

func (c *scanCache) withFolder(folder string, fn func(*folderScan)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.folders[folder] == nil {
		c.folders[folder] = &folderScan{}
	}
	fn(c.folders[folder])
}

func (c *scanCache) forgetRemoved() {
	c.removeOrphanedStarts()

	c.mu.Lock()
	defer c.mu.Unlock()
	maps.DeleteFunc(c.folders, func(folder string, _ *folderScan) bool { return isGone(folder) })
}

// loadBaseline returns nil if the release's files are no longer known.
func (c *scanCache) loadBaseline(f supervisor.Files) *datascan.Baseline {
	baseline := c.loadDeployed(f)
	if baseline == nil {
		return nil
	}
	return baseline.WithStarted(c.loadStart(f.Folder).Times).WithScratch(c.listScratch(filepath.Base(filepath.Dir(f.Folder))))
}

// describeKept returns the baseline of a project's shared folder.
func (c *scanCache) describeKept(project string, state sharedState) *datascan.Baseline {
	return datascan.NewKeptBaseline(state.seeded).WithScratch(c.listScratch(project))
}

// listScratch returns the paths that the apps of a project want left behind.
func (c *scanCache) listScratch(project string) (paths []string) {
	for _, app := range c.layout.ListDeployed(c.layout.opts.Config()) {
		if len(app.ScratchPaths) > 0 && foldername.Of(app.Bundle.Project) == project {
			paths = append(paths, app.ScratchPaths...)
		}
	}
	return paths
}

func (c *scanCache) loadDeployed(f supervisor.Files) (baseline *datascan.Baseline) {
	c.withFolder(f.Folder, func(s *folderScan) { baseline = s.baseline })
	name, err := bundle.ParseName(f.Bundle)
	if baseline != nil || err != nil {
		return baseline
	}
	times, err := c.layout.chunks.ModTimes(name, c.layout.ParallelPath(f.Folder, ManifestsFolder))
	if err != nil {
		return nil
	}
	baseline = datascan.NewBaseline(times, f.AppDir)
	c.withFolder(f.Folder, func(s *folderScan) { s.baseline = baseline })
	return baseline
}

func (c *scanCache) scan(f supervisor.Files) datascan.Result { return c.scanWith(datascan.Scan, f) }

func (c *scanCache) scanWith(scan scanFunc, f supervisor.Files) datascan.Result {
	baseline := c.loadBaseline(f)
	if baseline == nil {
		return datascan.Result{IsPartial: true}
	}
	return scan(f.Folder, baseline)
}

// listRecent returns the data that a folder had a moment ago. A rollout asks many times a second.
func (c *scanCache) listRecent(f supervisor.Files) []string {
	var known folderScan
	c.withFolder(f.Folder, func(s *folderScan) { known = *s })
	if time.Since(known.scannedAt) > 250*time.Millisecond {
		known.paths, _ = splitKeepable(c.scan(f).Data, f)
		c.withFolder(f.Folder, func(s *folderScan) { s.paths, s.scannedAt = known.paths, time.Now() })
	}
	return known.paths
}

// addNote records a line for the deploy of a release.
func (c *scanCache) addNote(folder, format string, paths ...string) {
	var args []any
	for _, path := range paths {
		args = append(args, spec.DescribePaths([]string{path}))
	}
	note := fmt.Sprintf(format, args...)
	c.withFolder(folder, func(s *folderScan) {
		if len(s.notes) == maxNotes {
			s.moreNotes++
		} else if !slices.Contains(s.notes, note) {
			s.notes = append(s.notes, note)
		}
	})
}

func (c *scanCache) listNotes(folder string) (notes []string) {
	c.withFolder(folder, func(s *folderScan) {
		notes = slices.Clone(s.notes)
		if s.moreNotes > 0 {
			notes = append(notes, fmt.Sprintf("the like holds for %d more files", s.moreNotes))
		}
	})
	return notes
}
