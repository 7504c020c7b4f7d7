package doctor

import (
	"context"
	"strings"

	"meshnode/node/cluster"
	"meshnode/node/portable/api"
	"meshnode/node/workers/supervisor"
	"meshnode/node/workers/supervisor/nodeipc"
)

// handlePreflight checks whether an app could start, and returns one result (api.Look) per server, except unresponsive and outdated ones.
func (d *Doctor) handlePreflight(ctx context.Context, _ api.Request, in api.LookRequest) ([]api.Look, error) {
	c := d.opts.Joiner.Cluster
	ctx, cancel := context.WithTimeout(ctx, versionTimeout+c.PeerTimeout())
	defer cancel()
	var out []api.Look
	for _, resp := range cluster.FanOut(ctx, c, c.LivePeers(), func(ctx context.Context) (api.Look, error) {
		return d.handleLocalPreflight(ctx, api.Request{}, in)
	},
		func(ctx context.Context, peer *api.Client) (api.Look, error) {
			return api.Ask(ctx, peer, api.OpLocalPreflight, in)
		}) {
		if resp.Err == nil {
			out = append(out, resp.Value)
		}
	}
	return out, nil
}

func (d *Doctor) handleLocalPreflight(ctx context.Context, _ api.Request, in api.LookRequest) (api.Look, error) {
	out := api.Look{Node: d.opts.Joiner.Cluster.Node}
	if len(in.App.Command) == 0 || d.opts.AssignedCount(in.App.WithDefaults()) == 0 {
		return out, nil
	}
	path, err := supervisor.FindProgram(in.App.Dir, in.App.Command)
	if err != nil {
		out.Error, _, _ = strings.Cut(err.Error(), "; ")
		return out, nil
	}
	if nodeipc.IsNode(path) {
		if result, err := queryNodeJSVersion(ctx, path, d.opts.Files.Data.Isolation().IsOn()); err == nil && result.Code == 0 {
			out.NodeJS = strings.TrimSpace(string(result.Out))
		}
	}
	return out, nil
}
