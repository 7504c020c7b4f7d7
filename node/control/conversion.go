package control

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"meshnode/mesh"
	"meshnode/node/cluster"
	"meshnode/node/cluster/deployment"
	"meshnode/node/portable/api"
	"meshnode/node/portable/api/feature"
	"meshnode/node/workers/appdata"
	"meshnode/store/spec"
)

const obstacleTimeout = 20 * time.Second

// convertProject gives the apps of a deploy their project's own user, and closes their ports, wherever that takes nothing from them.
func (c *appController) convertProject(ctx context.Context, wanted []deployment.DesiredApp, renamed map[string]string,
	state *spec.Cluster) {
	query := deployment.NewObstacleQuery(wanted, renamed, state)
	if (query.Project == "" && len(query.OpenSites) == 0) || !c.cluster.Supports(feature.Protection) {
		return
	}
	deployment.Convert(wanted, renamed, state, query, c.gatherObstacles(ctx, query))
}

// gatherObstacles counts a server that cannot be asked as an obstacle to apps that have run before.
func (c *appController) gatherObstacles(ctx context.Context, query api.ObstacleQuery) api.Obstacles {
	ctx, cancel := context.WithTimeout(ctx, obstacleTimeout)
	defer cancel()
	answers := make(map[string]api.Obstacles)
	local := func(ctx context.Context) (api.Obstacles, error) {
		return c.view.self.handleLocalObstacles(ctx, api.Request{}, query)
	}
	remote := func(ctx context.Context, peer *api.Client) (api.Obstacles, error) {
		return api.Ask(ctx, peer, api.OpLocalObstacles, query)
	}
	for _, answer := range cluster.FanOut(ctx, c.cluster, c.cluster.LivePeers(), local, remote) {
		if answer.Err == nil {
			answers[answer.Node] = answer.Value
		}
	}
	all, members := api.Obstacles{Clients: make(map[string]string)}, c.cluster.Members()
	for _, node := range slices.Sorted(maps.Keys(members)) {
		answer, hasAnswered := answers[node]
		isMissing := !hasAnswered && members[node].Status != mesh.Left
		if isMissing && len(query.RootApps) > 0 {
			answer.Loss = "the node did not answer"
		}
		all.IsAffected = all.IsAffected || answer.IsAffected
		if answer.Loss != "" && all.Loss == "" {
			all.Loss = fmt.Sprintf("on %s %s", node, answer.Loss)
		}
		for _, site := range query.OpenSites {
			client := answer.Clients[site]
			if isMissing {
				client = spec.UnknownClient
			}
			if client != "" && (all.Clients[site] == "" || all.Clients[site] == spec.UnknownClient) {
				all.Clients[site] = client
			}
		}
	}
	return all
}

func (c *localController) handleLocalObstacles(ctx context.Context, _ api.Request, in api.ObstacleQuery) (api.Obstacles, error) {
	data := c.workers.Data
	out := api.Obstacles{IsAffected: data.Isolation().IsolatesSingly(), Clients: make(map[string]string)}
	for _, site := range in.OpenSites {
		out.Clients[site] = c.plane.FindOutsideClient(site)
	}
	if in.Project == "" || !out.IsAffected {
		return out, nil
	}
	var apps []appdata.RootApp
	for _, name := range in.RootApps {
		app, exists := c.cluster.State().Apps.Lookup(name)
		if !exists || app.Bundle.IsZero() {
			continue
		}
		root := appdata.RootApp{App: app, IsBuilt: c.workers.Files.FetchRoot(ctx, app.Bundle).BuildOn != ""}
		root.Secrets, _ = c.keys.Secrets(app) // one that does not open names no file
		for _, slot := range c.sup.StatusOf(name) {
			if slot.PID > 0 {
				root.PIDs = append(root.PIDs, slot.PID)
			}
		}
		apps = append(apps, root)
	}
	out.Loss = data.FindLoss(in.Project, apps, in.Programs)
	return out, nil
}

// checkTrustedProxies refuses settings that would let any client claim an address.
func checkTrustedProxies(app, old spec.App) error {
	trustsAll := func(a spec.App) bool { return len(a.Clients.ProxyProtocol) > 0 && len(a.Clients.TrustedProxies) == 0 }
	if trustsAll(app) &&
		!app.Stopped &&
		(!trustsAll(old) || app.Bundle.Name != old.Bundle.Name) {
		return api.Errorf(api.CodeInvalid,
			"name the load balancer's network: trusted_proxies in the app file, or -trusted-proxy 10.0.0.0/8",
			"%s: with proxy_protocol alone, anybody who reaches the port could claim any address", app.Name)
	}
	return nil
}
