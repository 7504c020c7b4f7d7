package control

import (
	"context"
	"slices"
	"time"

	"meshnode/node/cluster"
	"meshnode/node/portable/api"
	"meshnode/store/spec"
)

// maxContested limits an answer. A deploy that has answered for these is told of the next ones.
const maxContested = 1000

const contestedTimeout = 20 * time.Second

// handleContested merges the servers' answers. One that fails keeps the app's version, and the next deploy asks about that.
func (c *appController) handleContested(ctx context.Context, r api.Request, next spec.Bundle) ([]string, error) {
	app := c.cluster.State().Apps.Get(r.App)
	if app.Bundle.IsZero() {
		return nil, nil
	}
	next.Project = app.Bundle.Project

	ctx, cancel := context.WithTimeout(ctx, contestedTimeout)
	defer cancel()
	local := func(ctx context.Context) ([]string, error) {
		return c.view.self.handleLocalContested(ctx, api.Request{}, next)
	}
	remote := func(ctx context.Context, peer *api.Client) ([]string, error) {
		return api.Ask(ctx, peer, api.OpLocalContested, next)
	}
	var paths []string
	for _, answer := range cluster.FanOut(ctx, c.cluster, c.cluster.LivePeers(), local, remote) {
		paths = append(paths, answer.Value...)
	}
	return slices.Compact(slices.Sorted(slices.Values(paths))), nil
}

func (c *localController) handleLocalContested(ctx context.Context, _ api.Request, next spec.Bundle) ([]string, error) {
	written := c.workers.Data.ListWritten(next.Project)
	if len(written) == 0 {
		return nil, nil
	}

	err := c.workers.Files.FetchPacked(ctx, next)
	if err != nil {
		return nil, err
	}
	paths, err := c.workers.Data.FindContested(next, written)
	return paths[:min(len(paths), maxContested)], err
}
