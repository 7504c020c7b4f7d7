package tasks

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"meshnode/node/host/isolation"
	"meshnode/node/portable/text/foldername"
	"meshnode/store/spec"
)

// The previews of a project build in one workspace, so each gets the packages and caches of the last. Production has no part in it: its
// caches may hold its secrets, and a pull request must not reach its next build.

// previewsPrefix begins the name of such a workspace. The folder of no project has an "@".
const previewsPrefix = "@previews-"

func namePreviewsWorkspace(of string) string { return previewsPrefix + foldername.Of(of) }

// nameWorkspace returns the folder in which an app is built.
func nameWorkspace(app spec.App) string {
	if app.IsPreview() {
		return namePreviewsWorkspace(app.Original)
	}
	return foldername.Of(app.Bundle.Project)
}

// handOver gives what the last build has left to another preview's user.
func (w *workspace) handOver(owner [2]int) error {
	err := w.cleanUp(false)
	if err != nil {
		return err
	}
	for _, dir := range []string{w.home, filepath.Join(w.dir, previousFolder)} {
		err = isolation.ChownFolder(dir, isolation.User{UID: owner[0], GID: owner[1]})
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	w.state.Owner = owner
	return nil
}

// RemovePreviewBuilds removes the workspaces of the projects that have no preview left, and closes the others until their next build.
// It does nothing while a preview is being built.
func (r *Runner) RemovePreviewBuilds(previews []spec.Preview) error {
	select {
	case r.previewQueue.lock <- struct{}{}:
		defer func() { <-r.previewQueue.lock }()
	default:
		return nil
	}
	builds := filepath.Join(r.opts.Folder, buildsFolder)
	names, _ := fs.Glob(os.DirFS(builds), previewsPrefix+"*") // the pattern is valid
	var problems []error
	for _, name := range names {
		dir := filepath.Join(builds, name)
		if slices.ContainsFunc(previews, func(p spec.Preview) bool { return namePreviewsWorkspace(p.Of) == name }) {
			problems = append(problems, isolation.MakeGroupFolder(dir, 0, 0o700))
		} else {
			problems = append(problems, os.RemoveAll(dir))
		}
	}
	return errors.Join(problems...)
}
