package doctor

import (
	"context"
	"strings"

	"meshnode/node/api"
	"meshnode/node/cluster"
	"meshnode/node/supervisor"
	"meshnode/node/supervisor/nodeipc"
)

// look asks all servers whether an app could start there, before anything is changed. One that does not answer, or is of an older release, is left out.
func (d *Doctor) look(ctx context.Context, _ api.Request, in api.LookRequest) ([]api.Look, error) {
	c := d.o.Joiner.Cluster
	ctx, cancel := context.WithTimeout(ctx, versionTime+cluster.PeerTimeout)
	defer cancel()
	var out []api.Look
	for _, a := range cluster.Ask(ctx, c, c.Others(), func(ctx context.Context) (api.Look, error) { return d.lookHere(ctx, api.Request{}, in) },
		func(ctx context.Context, peer *api.Client) (api.Look, error) {
			return api.Ask(ctx, peer, api.OpLocalLook, in)
		}) {
		if a.Err == nil {
			out = append(out, a.Value)
		}
	}
	return out, nil
}

func (d *Doctor) lookHere(ctx context.Context, _ api.Request, in api.LookRequest) (api.Look, error) {
	out := api.Look{Node: d.o.Joiner.Cluster.Node}
	if len(in.App.Command) == 0 || d.o.Given(in.App.WithDefaults()) == 0 {
		return out, nil
	}
	path, err := supervisor.Find(in.App.Dir, in.App.Command)
	if err != nil {
		out.Error, _, _ = strings.Cut(err.Error(), "; ")
		return out, nil
	}
	if nodeipc.IsNode(path) {
		if answer, err := askVersion(ctx, path, d.o.Files.Isolation().IsOn()); err == nil && answer.Code == 0 {
			out.NodeJS = strings.TrimSpace(string(answer.Out))
		}
	}
	return out, nil
}
