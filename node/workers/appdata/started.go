package appdata

import (
	"encoding/json"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"time"

	"meshnode/node/host/rights"
	"meshnode/node/workers/appdata/datascan"
	"meshnode/node/workers/supervisor"
	"meshnode/store/wholefile"
)

const (
	startedFolder = "starts"
	// maxStartedFiles limits a record. A start that writes more is a build, and all written code then counts as its output.
	maxStartedFiles = 20_000
)

// startRecord is what the apps of a release folder have written before they took visitors. The next release writes such code again.
type startRecord struct {
	Apps  []string         `json:"apps"`
	Times map[string]int64 `json:"times"` // in Unix milliseconds, by path; nil beyond the limit
	// IsLate is set for a folder that had visitors before the record began. Only the times of its files tell which start wrote them.
	IsLate bool `json:"late,omitzero"`
}

// period is the time that a worker took to start.
type period struct{ begun, listened time.Time }

// contains allows for the coarse clock of file times.
func (p period) contains(milliseconds int64) bool {
	const tick = 10
	return milliseconds >= p.begun.UnixMilli()-tick && milliseconds <= p.listened.UnixMilli()
}

func (c *scanCache) recordStart(app string, f supervisor.Files, start period) error {
	c.startMu.Lock()
	defer c.startMu.Unlock()

	baseline, old := c.loadBaseline(f), c.loadStart(f.Folder)
	if baseline == nil || (old.Times == nil && len(old.Apps) > 0) {
		return nil
	}
	var isUnvisited bool
	c.withFolder(f.Folder, func(s *folderScan) { isUnvisited, s.isUnvisited = s.isUnvisited, false })

	next := startRecord{Apps: withPath(old.Apps, app), Times: renewTimes(f.Folder, old.Times, start), IsLate: old.IsLate}
	if len(old.Apps) == 0 {
		next.IsLate = !isUnvisited
	}
	if next.IsLate || !slices.Contains(old.Apps, app) { // during a later start, the other workers' visitors write too
		for rel, mtime := range datascan.ListStarted(f.Folder, baseline) {
			if isUnvisited || start.contains(mtime) {
				next.Times[rel] = mtime
			}
		}
	}
	if len(next.Times) > maxStartedFiles {
		next.Times = nil
	}
	if len(old.Apps) == len(next.Apps) && maps.Equal(old.Times, next.Times) {
		return nil
	}

	c.withFolder(f.Folder, func(s *folderScan) { s.start = &next })
	return c.saveStart(f.Folder, next)
}

// renewTimes follows a start that has written its files again.
func renewTimes(folder string, times map[string]int64, start period) map[string]int64 {
	renewed := make(map[string]int64, len(times))
	for rel, mtime := range times {
		st, err := rights.Lstat(filepath.Join(folder, rel))
		if err == nil && start.contains(modTime(st).UnixMilli()) {
			mtime = modTime(st).UnixMilli()
		}
		renewed[rel] = mtime
	}
	return renewed
}

// loadStart returns the zero value for a folder in which no worker has listened.
func (c *scanCache) loadStart(folder string) (record startRecord) {
	c.withFolder(folder, func(s *folderScan) {
		if s.start == nil {
			s.start = new(startRecord)
			text, _ := os.ReadFile(c.layout.ParallelPath(folder, startedFolder))
			_ = json.Unmarshal(text, s.start) // without it, the start is not known
		}
		record = *s.start
	})
	return record
}

func (c *scanCache) saveStart(folder string, record startRecord) error {
	text, err := json.Marshal(record)
	if err != nil {
		return err
	}

	name := c.layout.ParallelPath(folder, startedFolder)
	err = os.MkdirAll(filepath.Dir(name), 0o700)
	if err != nil {
		return err
	}
	return wholefile.Write(name, text, 0o600)
}

func (c *scanCache) removeOrphanedStarts() {
	names, _ := filepath.Glob(filepath.Join(c.layout.opts.Folder, startedFolder, "*", "*")) // the pattern is valid
	for _, name := range names {
		if isGone(c.layout.ParallelPath(name, ReleasesFolder)) {
			_ = os.Remove(name) // the next clean-up tries again
		}
	}
}
