package appdata

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"meshnode/node/workers/supervisor"
	"meshnode/store/spec"
	"meshnode/store/wholefile"
)

const usageFolder = "usage"

// usage records the release folders in which a project's workers have run on this server, and their shared paths (symlinks to data that
// outlasts releases). The configuration cannot supply this, because a server may miss deploys.
type usage struct {
	// Folders is in order of first use. Each entry's Shared lists the paths that were linked.
	Folders []supervisor.Files `json:"folders"`
	// Last is the folder in which each app last ran.
	Last map[string]supervisor.Files `json:"last"`
	// Replaced lists the shared paths whose symlink an app has ever overwritten with a real file or folder.
	Replaced []string `json:"replaced,omitempty"`
	// Seeded holds the mtime, in milliseconds, of each shared file that came from a release. The map is copy-on-write.
	Seeded map[string]int64 `json:"seeded,omitzero"`
	// Kept lists the paths at which undeclared data has moved to the shared folder. They are linked like shared paths.
	Kept []string `json:"kept,omitempty"`
	// Unscanned names the release folders in which workers may have written since their data was last kept, in order of use.
	Unscanned []string `json:"unscanned,omitempty"`
	// Deployed records the files that the bundle DeployedFrom has inside the kept paths.
	Deployed     map[string]deployedVersion `json:"deployed,omitempty"`
	DeployedFrom string                     `json:"deployed_from,omitempty"`
	// MovedInUse names the release folder from which each of these databases moved while a worker had it open.
	MovedInUse map[string]string `json:"moved_in_use,omitempty"`
	// Restored lists the kept paths from a snapshot, until it is known which of their files are deployed ones.
	Restored []string `json:"restored,omitempty"`
	// Since is when this copy of the project's data began, in Unix seconds; 0 if an older version started it.
	Since int64 `json:"since,omitempty"`

	project  string // folder name of the project
	movesFor string // the app before whose next start all data moves
	unlinked string // a new release folder to which the kept paths could not be handed over
}

func (u *usage) findFolder(folder string) *supervisor.Files {
	if i := slices.IndexFunc(u.Folders, func(f supervisor.Files) bool { return f.Folder == folder }); i >= 0 {
		return &u.Folders[i]
	}
	return nil
}

// loadUsage returns the usage of the project that owns a release folder, reading it on first use. The caller holds mu.
func (h *Handovers) loadUsage(folder string) (*usage, error) {
	project := filepath.Base(filepath.Dir(folder))
	if u := h.usages[project]; u != nil {
		return u, nil
	}
	u := &usage{Last: make(map[string]supervisor.Files), project: project}
	text, err := os.ReadFile(h.usageFile(u))
	if errors.Is(err, fs.ErrNotExist) {
		h.inferUsage(u, h.opts.Config())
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
	for name, from := range u.MovedInUse {
		u.MovedInUse[name] = filepath.Join(filepath.Dir(folder), filepath.Base(from))
	}
	if u.Seeded == nil { // not recorded by older meshnode versions
		for _, f := range u.Folders {
			h.recordSeeded(u, f, f.Shared...)
		}
	}
	h.usages[project] = u
	h.watchShared(u)
	h.logError(h.syncToShared(u))
	return u, nil
}

// inferUsage reconstructs the usage for folders from older meshnode versions, which kept none and linked shared paths while unpacking. This
// version always saves the usage before unpacking.
func (h *Handovers) inferUsage(u *usage, c *spec.Cluster) {
	for name, app := range h.ListDeployed(c) {
		current, _ := c.For(app, h.opts.Node)
		for _, past := range append(slices.Clone(c.History[name]), spec.Past{App: app}) {
			f := h.Files(past.App)
			if filepath.Base(filepath.Dir(f.Folder)) != u.project || !pathExists(f.Folder) {
				continue
			}
			if u.findFolder(f.Folder) == nil {
				u.Folders = append(u.Folders, f)
			}
			if past.Refused == "" && past.App.Release <= current.Release {
				u.Last[name] = h.Files(past.App)
			}
		}
	}
}

func (h *Handovers) usageFile(u *usage) string {
	return filepath.Join(h.opts.Folder, usageFolder, u.project)
}

func (h *Handovers) saveUsage(u *usage) error {
	text, err := json.Marshal(u)
	if err == nil {
		err = os.MkdirAll(filepath.Dir(h.usageFile(u)), 0o700)
	}
	if err == nil {
		err = wholefile.Write(h.usageFile(u), text, 0o600)
	}
	return err
}

// withUsage calls fn under mu with the usage of the project that owns a release folder.
func (h *Handovers) withUsage(folder string, fn func(*usage) error) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	u, err := h.loadUsage(folder)
	if err != nil {
		return err
	}
	return fn(u)
}

// beginUnpacking forgets removed folders, so that a new one of the same name does not count as linked. It returns the app's last folder.
func (h *Handovers) beginUnpacking(app, folder string) (last supervisor.Files, err error) {
	err = h.withUsage(folder, func(u *usage) error {
		u.Folders = slices.DeleteFunc(u.Folders, func(f supervisor.Files) bool { return !pathExists(f.Folder) })
		maps.DeleteFunc(u.Last, func(_ string, f supervisor.Files) bool { return u.findFolder(f.Folder) == nil })
		maps.DeleteFunc(h.watched, func(_, folder string) bool { return !pathExists(folder) })
		if f := u.findFolder(u.Last[app].Folder); f != nil {
			last = *f
			last.Shared = slices.Clone(f.Shared)
		}
		return h.saveUsage(u)
	})
	return last, err
}

// addUsedFolders adds the folders that may still have a worker, or that still hold the data of a newly shared path.
func (h *Handovers) addUsedFolders(c *spec.Cluster, folders map[string]bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, runs := range h.running {
		for _, f := range runs {
			folders[f.Folder] = true
		}
	}
	for _, u := range h.usages {
		for app, last := range u.Last {
			f := u.findFolder(last.Folder)
			if f != nil &&
				slices.ContainsFunc(nextSharedPaths(c, app), func(path string) bool { return !slices.Contains(f.Shared, path) }) {
				folders[f.Folder] = true
			}
		}
	}
}

// withProject is withUsage by the name of the project's folder.
func (h *Handovers) withProject(project string, fn func(*usage) error) error {
	return h.withUsage(filepath.Join(h.opts.Folder, ReleasesFolder, project, "any"), fn)
}
