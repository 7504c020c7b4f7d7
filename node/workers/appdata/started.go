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
	startedFolder = usageFolder + "/.started"
	// maxStartedFiles limits a record. A start that writes more is a build, and all written code then counts as its output.
	maxStartedFiles = 20_000
)

// startRecord is what the apps of a release folder have written before they took visitors. The next release writes such code again.
type startRecord struct {
	Apps  []string         `json:"apps"`
	Times map[string]int64 `json:"times"` // in Unix milliseconds, by path; nil beyond the limit
}

func (c *scanCache) recordStart(app string, f supervisor.Files, begun time.Time) error {
	c.startMu.Lock()
	defer c.startMu.Unlock()

	baseline, old := c.loadBaseline(f), c.loadStart(f.Folder)
	isFirst := !slices.Contains(old.Apps, app)
	if baseline == nil || (old.Times == nil && len(old.Apps) > 0) {
		return nil
	}

	next := startRecord{Apps: old.Apps, Times: renewTimes(f.Folder, old.Times, begun)}
	if isFirst { // later, the other workers' visitors write too
		next.Apps = append(slices.Clone(old.Apps), app)
		for rel, mtime := range datascan.ListStarted(f.Folder, baseline) {
			if len(old.Apps) == 0 || mtime >= begun.UnixMilli() {
				next.Times[rel] = mtime
			}
		}
	}
	if len(next.Times) > maxStartedFiles {
		next.Times = nil
	}
	if !isFirst && maps.Equal(old.Times, next.Times) {
		return nil
	}

	c.withFolder(f.Folder, func(s *folderScan) { s.start = &next })
	return c.saveStart(f.Folder, next)
}

// renewTimes follows a start that has written its files again.
func renewTimes(folder string, times map[string]int64, begun time.Time) map[string]int64 {
	renewed := make(map[string]int64, len(times))
	for rel, mtime := range times {
		st, err := rights.Lstat(filepath.Join(folder, rel))
		if err == nil && !modTime(st).Before(begun) {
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
