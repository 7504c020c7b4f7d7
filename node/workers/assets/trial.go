package assets

import (
	"context"

	"meshnode/node/api"
	"meshnode/node/bundle/trial"
)

func (mgr *Manager) handleTrial(ctx context.Context, _ api.Request, request api.FilesTrial) (api.TrialResult, error) {
	b, err := newBundleReader(ctx, mgr.opts.Chunks, request.Bundle)
	if err != nil {
		return api.TrialResult{}, api.Errorf(api.CodeFailed, "deploy again", "the site's files cannot be read: %v", err)
	}
	return trial.TryFiles(request, b.index.Files, b.newFileReader(ctx))
}
