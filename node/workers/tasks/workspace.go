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
	"time"

	"meshnode/node/api"
	"meshnode/node/bundle"
	"meshnode/node/host/isolation"
	"meshnode/node/host/rights"
	"meshnode/node/text/foldername"
	"meshnode/node/workers/delivery"
	"meshnode/store/spec"
	"meshnode/store/wholefile"
)

// buildsFolder has a workspace for each project, in the data folder.
const buildsFolder = "builds"

// How long a workspace stays after its last build.
const (
	workspaceKept = 30 * 24 * time.Hour
	orphanKept    = 24 * time.Hour // if the cluster has no such project
)

// workspace is where a project is built. Its path never changes, because caches hold it.
type workspace struct {
	dir     string // the node's
	project string // sources and results; the user's
	home    string // caches of tools; the user's
	chunks  string // see bundle.Source.Cache
	state   workspaceState
}

// workspaceState only saves work: without it, all is sent and installed again.
type workspaceState struct {
	Built     string              `json:"built"` // see build.identify
	Result    api.BuildResult     `json:"result"`
	Sources   string              `json:"sources"`
	Owner     [2]int              `json:"owner"`     // user and group
	Installed map[string]string   `json:"installed"` // by folder: see installKey
	Made      map[string][]string `json:"made"`      // by folder: some files that its install has made outside node_modules
}

const stateFile = "state.json"

func newWorkspace(dataFolder, project string) *workspace {
	dir := filepath.Join(dataFolder, buildsFolder, foldername.Of(project))
	return &workspace{dir: dir, project: filepath.Join(dir, "project"), home: filepath.Join(dir, "home"),
		chunks: filepath.Join(dir, "chunks")}
}

func readState(dir string) (state workspaceState) {
	text, _ := os.ReadFile(filepath.Join(dir, stateFile))
	if json.Unmarshal(text, &state) != nil || state.Installed == nil || state.Made == nil {
		return newState([2]int{})
	}
	return state
}

func newState(owner [2]int) workspaceState {
	return workspaceState{Owner: owner, Installed: make(map[string]string), Made: make(map[string][]string)}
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

// unpack makes the project's folder anew, so that no result of a former build gets into this one. Only packages and caches move over.
func (w *workspace) unpack(ctx context.Context, files *delivery.Delivery, sources bundle.Name, user *rights.User) (bundle.Root, error) {
	owner := [2]int{-1, -1}
	if user != nil {
		owner = [2]int{int(user.UID), int(user.GID)}
	}
	if w.state = readState(w.dir); w.state.Owner != owner {
		if err := os.RemoveAll(w.dir); err != nil {
			return bundle.Root{}, err
		}
		w.state = newState(owner)
	}
	w.state.Sources = sources.String()
	err := cmp.Or(os.MkdirAll(w.dir, 0o711), os.MkdirAll(w.home, 0o700), os.Lchown(w.home, owner[0], owner[1]), w.saveState(),
		w.putAway(false), os.Remove(w.project))
	if err == nil && user != nil {
		err = isolation.OpenToGroup(w.dir, owner[1], 0o750)
	}
	if err != nil {
		return bundle.Root{}, err
	}
	root, err := files.UnpackSources(ctx, sources, bundle.Target{Dir: w.project, Owner: owner[0], Group: owner[1], Processors: 1})
	if err != nil {
		return root, err
	}
	return root, errors.Join(os.Chmod(w.project, 0o700), w.moveCaches(formerFolder, owner),
		os.RemoveAll(filepath.Join(w.dir, formerFolder)))
}

// formerFolder is where the project's folder waits for the next build.
const formerFolder = "former"

// putAway leaves a file where the project's folder was, or removes the whole workspace. Bundlers write that path into their results, and
// what an app saved there would be lost with the next build.
func (w *workspace) putAway(remove bool) error {
	if remove {
		return os.RemoveAll(w.dir)
	}
	if info, err := os.Lstat(w.project); err == nil && info.IsDir() {
		former := filepath.Join(w.dir, formerFolder)
		if err := cmp.Or(os.RemoveAll(former), os.Rename(w.project, former)); err != nil {
			return err
		}
	}
	return os.WriteFile(w.project, []byte("This is a folder only during a build.\n"), 0o644)
}

// keptPaths are what stays from build to build, beside each package.json.
func keptPaths() []string {
	return []string{"node_modules", ".next/cache", ".yarn/cache", ".yarn/unplugged", ".yarn/install-state.gz", ".pnp.cjs",
		".pnp.loader.mjs"}
}

// moveCaches works below an os.Root, because the app's user may have put links anywhere.
func (w *workspace) moveCaches(former string, owner [2]int) error {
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
		for _, kept := range keptPaths() {
			from, to := path.Join(former, path.Dir(file), kept), path.Join(filepath.Base(w.project), path.Dir(file), kept)
			_, absent := root.Lstat(from)
			if _, err := root.Lstat(to); absent != nil || err == nil {
				continue
			}
			if root.Mkdir(path.Dir(to), 0o755) == nil {
				_ = root.Lchown(path.Dir(to), owner[0], owner[1])
			}
			_ = root.Rename(from, to) // what does not move is made again
		}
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
		inUse[foldername.Of(app.Bundle.Project)] = true
	}
	inUse[nodeArchives] = true
	entries, _ := os.ReadDir(filepath.Join(dataFolder, buildsFolder)) // it need not exist
	for _, e := range entries {
		info, gone := e.Info()
		if gone != nil {
			continue
		}
		if age := now.Sub(info.ModTime()); age > workspaceKept || age > orphanKept && !inUse[e.Name()] {
			err = errors.Join(err, os.RemoveAll(filepath.Join(dataFolder, buildsFolder, e.Name())))
		}
	}
	return err
}

func exists(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}
