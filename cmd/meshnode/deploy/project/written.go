package project

import (
	"encoding/json"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"time"

	"meshnode/node/host/stat"
)

// writtenRecord is what the builds that deploy has run in a folder have written. An incremental build writes only what has changed, so
// a file counts until something else changes it.
type writtenRecord struct {
	Settings string           `json:"settings"` // the stage, and the env files that the last build could use
	Files    map[string]int64 `json:"files"`    // the ctime in nanoseconds, by absolute path
}

func (r BuildRecord) writtenPath() BuildRecord {
	if r == "" {
		return ""
	}
	return r + "-written"
}

// Written are the files that deploy's own builds on this machine have made, by absolute path.
type Written struct {
	files map[string]int64
	// IsWhole is false if the last of these builds had other settings, or something has changed one of its files since.
	IsWhole bool
}

// HasWritten reports whether deploy has built the folder on this machine.
func (r BuildRecord) HasWritten() bool { return stat.IsRegular(string(r.writtenPath())) }

// ReadWritten returns the recorded files that are unchanged.
func (r BuildRecord) ReadWritten(settings string) Written {
	var record writtenRecord
	err := json.Unmarshal([]byte(ReadText("/", string(r.writtenPath()))), &record)

	w := Written{files: make(map[string]int64), IsWhole: err == nil && record.Settings == settings}
	for name, ctime := range record.Files {
		if readFileTime(name).ctime.UnixNano() == ctime {
			w.files[name] = ctime
		} else {
			w.IsWhole = false
		}
	}
	return w
}

// RecordWritten adds the files below root that have changed since a build began, and returns all.
func (r BuildRecord) RecordWritten(root, settings string, begun time.Time) Written {
	w := r.ReadWritten(settings)
	w.IsWhole = true

	_ = fs.WalkDir(os.DirFS(root), ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil {
			return nil //nolint:nilerr // packing reports it
		}
		if entry.IsDir() && (entry.Name() == "node_modules" || entry.Name() == ".git") {
			return fs.SkipDir
		}

		full := filepath.Join(root, name)
		if changed := readFileTime(full).ctime; !entry.IsDir() && changed.After(begun.Add(-clockTick)) {
			w.files[full] = changed.UnixNano()
		}
		return nil
	})

	text, err := json.Marshal(writtenRecord{Settings: settings, Files: w.files})
	if err == nil {
		r.writtenPath().writeState(string(text))
	}
	return w
}

// Below returns the files as paths from root, and their folders with a final slash.
func (w Written) Below(root string) map[string]bool {
	paths := make(map[string]bool)
	for full := range w.files {
		name, err := filepath.Rel(root, full)
		if err != nil || !filepath.IsLocal(name) {
			continue
		}
		paths[name] = true
		for dir := path.Dir(name); dir != "."; dir = path.Dir(dir) {
			paths[dir+"/"] = true
		}
	}
	return paths
}
