package delivery

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"meshnode/node/supervisor"
	"meshnode/store/spec"
	"meshnode/store/wholefile"
)

// usageFolder has a usage for each project, in the data folder.
const usageFolder = "usage"

// usage records where a project's workers have run on this server. The configuration cannot tell: a server may miss deploys.
type usage struct {
	// Folders are in the order of their first use. Their Shared are the paths that were made links.
	Folders []supervisor.Files `json:"folders"`
	// Last is where each app has run last.
	Last map[string]supervisor.Files `json:"last"`
	// Replaced are the shared paths whose link an app has ever replaced.
	Replaced []string `json:"replaced,omitempty"`
	// Seeded has the time of each file in the shared folder that came with a release, in milliseconds. The map is replaced, never changed.
	Seeded map[string]int64 `json:"seeded,omitzero"`

	project string // the name of the project's folders
}

func (u *usage) find(folder string) *supervisor.Files {
	if i := slices.IndexFunc(u.Folders, func(f supervisor.Files) bool { return f.Folder == folder }); i >= 0 {
		return &u.Folders[i]
	}
	return nil
}

// usageOf returns the usage of the project that has a folder. The caller holds the lock.
func (h *handOvers) usageOf(folder string) (*usage, error) {
	project := filepath.Base(filepath.Dir(folder))
	if u := h.usages[project]; u != nil {
		return u, nil
	}
	u := &usage{Last: make(map[string]supervisor.Files), project: project}
	text, err := os.ReadFile(h.usageFile(u))
	if errors.Is(err, fs.ErrNotExist) {
		h.inferUsage(u, h.d.o.Config())
	} else if err = errors.Join(err, json.Unmarshal(text, u)); err != nil {
		return nil, fmt.Errorf("read %s: %w", h.usageFile(u), err)
	}
	for i, f := range u.Folders { // the data folder may have moved
		u.Folders[i].Folder = filepath.Join(filepath.Dir(folder), filepath.Base(f.Folder))
	}
	for app, last := range u.Last {
		last.Folder = filepath.Join(filepath.Dir(folder), filepath.Base(last.Folder))
		u.Last[app] = last
	}
	if u.Seeded == nil { // an older version has kept no record
		for _, f := range u.Folders {
			h.noteSeeded(u, f, f.Shared...)
		}
	}
	h.usages[project] = u
	h.watch(u)
	h.report(h.collectReplaced(u))
	return u, nil
}

// inferUsage is for folders of versions that keep no usage, and link a folder when they unpack it. This version saves the usage first.
func (h *handOvers) inferUsage(u *usage, c *spec.Cluster) {
	for name, app := range h.d.deployedIn(c) {
		present, _ := c.For(app, h.d.o.Cluster.Node)
		for _, past := range append(slices.Clone(c.History[name]), spec.Past{App: app}) {
			f := h.d.Files(past.App)
			if filepath.Base(filepath.Dir(f.Folder)) != u.project || !exists(f.Folder) {
				continue
			}
			if u.find(f.Folder) == nil {
				u.Folders = append(u.Folders, f)
			}
			if past.Refused == "" && past.App.Release <= present.Release {
				u.Last[name] = h.d.Files(past.App) // not f: a hand-over changes its Shared in place
			}
		}
	}
}

func (h *handOvers) usageFile(u *usage) string {
	return filepath.Join(h.d.o.Folder, usageFolder, u.project)
}

func (h *handOvers) save(u *usage) error {
	text, err := json.Marshal(u)
	if err == nil {
		err = os.MkdirAll(filepath.Dir(h.usageFile(u)), 0o700)
	}
	if err == nil {
		err = wholefile.Write(h.usageFile(u), text, 0o600)
	}
	return err
}

// update calls change with the usage of the project that has a folder.
func (h *handOvers) update(folder string, change func(*usage) error) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	u, err := h.usageOf(folder)
	if err != nil {
		return err
	}
	return change(u)
}

// beginUnpacking forgets the folders that are gone, so that a new one of the same name does not count as linked. It returns the files
// on which the app ran last.
func (h *handOvers) beginUnpacking(app, folder string) (last supervisor.Files, err error) {
	err = h.update(folder, func(u *usage) error {
		u.Folders = slices.DeleteFunc(u.Folders, func(f supervisor.Files) bool { return !exists(f.Folder) })
		maps.DeleteFunc(u.Last, func(_ string, f supervisor.Files) bool { return u.find(f.Folder) == nil })
		maps.DeleteFunc(h.watched, func(_, folder string) bool { return !exists(folder) })
		if f := u.find(u.Last[app].Folder); f != nil {
			last = *f
		}
		return h.save(u)
	})
	return last, err
}

// stillUsed adds the folders in which a worker may still run, or from which an app has yet to take a path that it shares now.
func (h *handOvers) stillUsed(c *spec.Cluster, folders map[string]bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, runs := range h.running {
		for _, f := range runs {
			folders[f.Folder] = true
		}
	}
	for _, u := range h.usages {
		for app, last := range u.Last {
			f := u.find(last.Folder)
			if f != nil && slices.ContainsFunc(comingPaths(c, app), func(path string) bool { return !slices.Contains(f.Shared, path) }) {
				folders[f.Folder] = true
			}
		}
	}
}
