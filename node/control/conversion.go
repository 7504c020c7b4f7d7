package control

import (
	"context"
	"fmt"
	"time"

	"meshnode/node/cluster"
	"meshnode/node/cluster/deployment"
	"meshnode/node/host/isolation"
	"meshnode/node/portable/api"
	"meshnode/node/portable/text/foldername"
	"meshnode/store/spec"
)

const ownUserTimeout = 20 * time.Second

// convertProject gives the apps of a deploy their project's own user and closed ports, or refuses the deploy until the operator decides.
func (c *appController) convertProject(ctx context.Context, in api.DeployRequest, wanted []deployment.DesiredApp, state *spec.Cluster) (
	notes []string, err error,
) {
	if in.Source == nil { // a change of some setting, and no deploy of files
		return nil, nil
	}

	conversion := deployment.NewConversion(in, wanted, state)

	var servers api.OwnUserAnswer
	if query := conversion.Query(); query.Project != "" {
		servers = c.askForOwnUser(ctx, query)
	}
	return conversion.Apply(servers)
}

// askForOwnUser merges the servers' answers. One that does not answer counts for nothing: with an obstacle, it keeps root by itself.
func (c *appController) askForOwnUser(ctx context.Context, query api.OwnUserQuery) api.OwnUserAnswer {
	ctx, cancel := context.WithTimeout(ctx, ownUserTimeout)
	defer cancel()

	local := func(ctx context.Context) (api.OwnUserAnswer, error) {
		return c.view.self.handleLocalOwnUser(ctx, api.Request{}, query)
	}
	remote := func(ctx context.Context, peer *api.Client) (api.OwnUserAnswer, error) {
		return api.Ask(ctx, peer, api.OpLocalOwnUser, query)
	}

	var all api.OwnUserAnswer
	for _, answer := range cluster.FanOut(ctx, c.cluster, c.cluster.LivePeers(), local, remote) {
		all.IsAffected = all.IsAffected || answer.Value.IsAffected
		if answer.Value.Obstacle != "" {
			all.Obstacle = fmt.Sprintf("on %s %s", answer.Node, answer.Value.Obstacle)
		}
	}
	return all
}

func (c *localController) handleLocalOwnUser(_ context.Context, _ api.Request, in api.OwnUserQuery) (api.OwnUserAnswer, error) {
	users := c.workers.Data.Isolation()
	answer := api.OwnUserAnswer{IsAffected: users.IsolatesSingly()}
	if !answer.IsAffected {
		return answer, nil
	}

	obstacle := users.CheckProject(isolation.ProjectUser(foldername.Of(in.Project)), in.Programs)
	if obstacle != nil {
		answer.Obstacle = obstacle.Error()
	}
	return answer, nil
}
