package assets

import (
	"context"
	"path"
	"slices"

	"meshnode/node/portable/api"
	"meshnode/node/portable/bundle/trial"
)

func (mgr *Manager) handleTrial(ctx context.Context, _ api.Request, request api.FilesTrial) (api.TrialResult, error) {
	b, err := newBundleReader(ctx, mgr.opts.Chunks, request.Bundle)
	if err != nil {
		return api.TrialResult{}, api.Errorf(api.CodeFailed, "deploy again", "the site's files cannot be read: %v", err)
	}
	return trial.TryFiles(request, b.index.Files, b.newFileReader(ctx))
}

func (mgr *Manager) handleFindFiles(ctx context.Context, _ api.Request, query api.FilesQuery) ([]string, error) {
	b, err := newBundleReader(ctx, mgr.opts.Chunks, query.Bundle)
	if err != nil {
		return nil, api.Errorf(api.CodeFailed, "deploy again", "the release's files cannot be read: %v", err)
	}
	found := make(map[string]bool)
	for name := range b.regularFiles() {
		found[name] = true
		for dir := path.Dir(name); dir != "." && !found[dir+"/"]; dir = path.Dir(dir) {
			found[dir+"/"] = true
		}
	}
	return slices.DeleteFunc(query.Paths, func(name string) bool { return !found[name] }), nil
}
