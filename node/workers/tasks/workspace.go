package tasks

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"meshnode/node/host/isolation"
	"meshnode/node/host/rights"
	"meshnode/node/portable/api"
	"meshnode/node/portable/bundle"
	"meshnode/node/workers/delivery"
	"meshnode/store/spec"
	"meshnode/store/wholefile"
)

const buildsFolder = "builds"

// How long a workspace is kept after its last build.
const (
	workspaceTTL = 30 * 24 * time.Hour
	orphanTTL    = 24 * time.Hour // if the cluster has no such project
)

// workspace is the folder in which a project is built. Its path never changes, because caches embed it.
type workspace struct {
	dir        string // owned by the node
	project    string // sources and output; owned by the app's user
	home       string // tool caches; owned by the app's user
	chunkCache string // file that lets packing skip unchanged files
	state      workspaceState
}

// workspaceState is only a cache: without it, everything is uploaded and installed again.
type workspaceState struct {
	BuildKey  string              `json:"built"` // hash of the inputs that produced Result
	Result    api.BuildResult     `json:"result"`
	Sources   string              `json:"sources"`   // name of the last source bundle (uploaded files)
	Owner     [2]int              `json:"owner"`     // user and group
	Installed map[string]string   `json:"installed"` // by folder: hash of the last package install's inputs
	Generated map[string][]string `json:"made"`      // by folder: some files that the install created outside node_modules
}

const stateFile = "state.json"

func newWorkspace(dataFolder, name string) *workspace {
	dir := filepath.Join(dataFolder, buildsFolder, name)
	return &workspace{dir: dir, project: filepath.Join(dir, "project"), home: filepath.Join(dir, "home"),
		chunkCache: filepath.Join(dir, "chunks")}
}

func readState(dir string) (state workspaceState) {
	text, _ := os.ReadFile(filepath.Join(dir, stateFile))
	if json.Unmarshal(text, &state) != nil || state.Installed == nil || state.Generated == nil {
		return newState([2]int{})
	}
	return state
}

func newState(owner [2]int) workspaceState {
	return workspaceState{Owner: owner, Installed: make(map[string]string), Generated: make(map[string][]string)}
}

func (w *workspace) saveState() error {
	text, err := json.Marshal(w.state)
	if err != nil {
		return err
	}
	return wholefile.Write(filepath.Join(w.dir, stateFile), text, 0o600)
}

// ListSources returns the bundle from which each project was last built on this server.
func ListSources(dataFolder string) (names []bundle.Name) {
	entries, _ := os.ReadDir(filepath.Join(dataFolder, buildsFolder)) // it need not exist
	for _, e := range entries {
		if name, err := bundle.ParseName(readState(filepath.Join(dataFolder, buildsFolder, e.Name())).Sources); err == nil {
			names = append(names, name)
		}
	}
	return names
}

// unpackSources recreates the project folder, so that no earlier output leaks into this build. Only packages and caches carry over.
func (w *workspace) unpackSources(ctx context.Context, files *delivery.Delivery, sources bundle.Name,
	user *rights.User) (bundle.Root, error) {
	owner := [2]int{-1, -1}
	if user != nil {
		owner = [2]int{int(user.UID), int(user.GID)}
	}
	w.state = readState(w.dir)
	if w.state.Owner != owner && w.state.Sources != "" && strings.HasPrefix(filepath.Base(w.dir), previewsPrefix) {
		_ = w.handOver(owner) // otherwise the build begins afresh
	}
	if w.state.Owner != owner {
		if err := os.RemoveAll(w.dir); err != nil {
			return bundle.Root{}, err
		}
		w.state = newState(owner)
	}
	w.state.Sources = sources.String()
	err := cmp.Or(os.MkdirAll(w.dir, 0o711), os.MkdirAll(w.home, 0o700), os.Lchown(w.home, owner[0], owner[1]), w.saveState(),
		w.cleanUp(false), os.Remove(w.project))
	if err == nil && user != nil {
		err = isolation.MakeGroupFolder(w.dir, owner[1], 0o750)
	}
	if err != nil {
		return bundle.Root{}, err
	}
	root, err := files.UnpackSources(ctx, sources, bundle.Target{Dir: w.project, Owner: owner[0], Group: owner[1], Concurrency: 1})
	if err != nil {
		return root, err
	}
	return root, errors.Join(os.Chmod(w.project, 0o700), w.moveCaches(previousFolder, owner),
		os.RemoveAll(filepath.Join(w.dir, previousFolder)))
}

// previousFolder is the name of the project folder between builds.
const previousFolder = "former"

// cleanUp moves the project folder aside and puts a plain file at its path, or removes the whole workspace. Bundlers embed that path in
// their output; the file stops apps from saving data there, which the next build would delete.
func (w *workspace) cleanUp(remove bool) error {
	if remove {
		return os.RemoveAll(w.dir)
	}
	if info, err := os.Lstat(w.project); err == nil && info.IsDir() {
		previous := filepath.Join(w.dir, previousFolder)
		if err := cmp.Or(os.RemoveAll(previous), os.Rename(w.project, previous)); err != nil {
			return err
		}
	}
	return os.WriteFile(w.project, []byte("This is a folder only during a build.\n"), 0o644)
}

// cachedPaths returns the paths, relative to each package.json, that carry over between builds.
func cachedPaths() []string {
	return []string{"node_modules", ".next/cache", ".yarn/cache", ".yarn/unplugged", ".yarn/install-state.gz", ".pnp.cjs",
		".pnp.loader.mjs"}
}

// moveCaches carries cachedPaths over from the previous build. It uses os.Root, because the app's user may have put symlinks anywhere.
func (w *workspace) moveCaches(previous string, owner [2]int) error {
	root, err := os.OpenRoot(w.dir)
	if err != nil {
		return err
	}
	defer root.Close()
	files, err := listSourceFiles(w.project)
	for _, file := range files {
		if path.Base(file) != manifestName {
			continue
		}
		for _, cached := range cachedPaths() {
			from, to := path.Join(previous, path.Dir(file), cached), path.Join(filepath.Base(w.project), path.Dir(file), cached)
			_, statErr := root.Lstat(from)
			if _, err := root.Lstat(to); statErr != nil || err == nil {
				continue
			}
			if root.Mkdir(path.Dir(to), 0o755) == nil {
				_ = root.Lchown(path.Dir(to), owner[0], owner[1])
			}
			_ = root.Rename(from, to) // on failure, the cache is rebuilt
		}
		// What the last build has fetched may have been revalidated since. Next.js would put it into the new pages.
		_ = root.RemoveAll(path.Join(filepath.Base(w.project), path.Dir(file), ".next/cache/fetch-cache"))
	}
	return err
}

// listSourceFiles lists the files below a folder, without installed packages and caches.
func listSourceFiles(dir string) (files []string, err error) {
	root, err := os.OpenRoot(dir)
	if err != nil {
		return nil, err
	}
	defer root.Close()
	err = fs.WalkDir(root.FS(), ".", func(name string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.IsDir() && slices.Contains([]string{"node_modules", ".next", "unplugged", spec.ToolsFolder}, entry.Name()):
			return fs.SkipDir
		case entry.Type().IsRegular():
			files = append(files, name)
		}
		return nil
	})
	return files, err
}

func removeOldWorkspaces(dataFolder string, state *spec.Cluster, now time.Time) (err error) {
	inUse := make(map[string]bool)
	for _, app := range state.Apps.All() {
		inUse[nameWorkspace(app)] = true
	}
	inUse[nodeCacheFolder] = true
	entries, _ := os.ReadDir(filepath.Join(dataFolder, buildsFolder)) // it need not exist
	for _, e := range entries {
		info, statErr := e.Info()
		if statErr != nil || strings.HasPrefix(e.Name(), previewsPrefix) { // those have another lock, and end with their previews
			continue
		}
		if age := now.Sub(info.ModTime()); age > workspaceTTL || (age > orphanTTL && !inUse[e.Name()]) {
			err = errors.Join(err, os.RemoveAll(filepath.Join(dataFolder, buildsFolder, e.Name())))
		}
	}
	return err
}

func pathExists(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}
