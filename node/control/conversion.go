package control

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"meshnode/mesh"
	"meshnode/node/api"
	"meshnode/node/api/feature"
	"meshnode/node/api/findings"
	"meshnode/node/cluster"
	"meshnode/node/cluster/deployment"
	"meshnode/node/workers/appdata"
	"meshnode/store/spec"
)

const obstacleTimeout = 20 * time.Second

// convertProject gives the apps of a deploy their project's own user, and closes their ports, wherever that takes nothing from them.
func (c base) convertProject(ctx context.Context, wanted []deployment.DesiredApp, renamed map[string]string, state *spec.Cluster) {
	query := newObstacleQuery(wanted, renamed, state)
	if query.Project == "" && len(query.OpenSites) == 0 || !c.cluster.Supports(feature.Protection) {
		return
	}
	found := c.gatherObstacles(ctx, query)
	for _, name := range query.RootApps {
		if hasFailedAsOwnUser(state, name) {
			found.Loss = cmp.Or(found.Loss, "its previous release has failed with its own user")
		}
	}
	for i, w := range wanted {
		p := w.App.Protection()
		if query.Project != "" && found.IsAffected && !w.App.Bundle.IsZero() {
			p.HasOwnUser, p.RootReason = found.Loss == "", spec.Clip(found.Loss, spec.MaxWhyBytes)
		}
		if site := cmp.Or(renamed[w.App.Name], w.App.Name); slices.Contains(query.OpenSites, site) {
			p.IsClosed, p.OutsideClient = found.Clients[site] == "", found.Clients[site]
		}
		wanted[i].App = w.App.WithProtection(p)
	}
}

func newObstacleQuery(wanted []deployment.DesiredApp, renamed map[string]string, state *spec.Cluster) (query api.ObstacleQuery) {
	hasNewFiles := true // only they replace every worker
	for _, w := range wanted {
		app, old := w.App, state.Apps.Get(cmp.Or(renamed[w.App.Name], w.App.Name))
		p := app.Protection()
		// A client that comes rarely may not have come since the node's last start.
		if state.HasUndecidedPort(app) && !app.Stopped && (p.OutsideClient == "" || p.OutsideClient == spec.UnknownClient) {
			query.OpenSites = append(query.OpenSites, old.Name)
		}
		if app.Bundle.IsZero() || app.Stopped {
			continue
		}
		hasNewFiles = hasNewFiles && app.Bundle.Name != old.Bundle.Name
		if !p.HasOwnUser && appdata.RunsAsNode(app) {
			query.Project = app.Bundle.Project
			query.Programs = append(query.Programs, app.Command[0])
			if old.Name != "" {
				query.RootApps = append(query.RootApps, old.Name)
			}
		}
	}
	if !hasNewFiles || state.Settings[spec.SettingIsolation] != "" {
		query.Project, query.RootApps = "", nil
	}
	return query
}

// hasFailedAsOwnUser reports whether the app's last change was a conversion that has been undone. The next deploy then gets through.
func hasFailedAsOwnUser(state *spec.Cluster, name string) bool {
	current := state.Apps.Get(name)
	var last spec.App
	for _, past := range state.History[name] {
		if past.App.Release > last.Release && past.App.Bundle.Name != current.Bundle.Name {
			last = past.App
		}
	}
	return last.HasOwnUser() && current.Protection().RootReason == ""
}

// gatherObstacles counts a server that cannot be asked as an obstacle to apps that have run before.
func (c base) gatherObstacles(ctx context.Context, query api.ObstacleQuery) api.Obstacles {
	ctx, cancel := context.WithTimeout(ctx, obstacleTimeout)
	defer cancel()
	answers := make(map[string]api.Obstacles)
	local := func(ctx context.Context) (api.Obstacles, error) {
		return c.handleLocalObstacles(ctx, api.Request{}, query)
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

func (c base) handleLocalObstacles(ctx context.Context, _ api.Request, in api.ObstacleQuery) (api.Obstacles, error) {
	data := c.opts.Workers.Data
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
		root := appdata.RootApp{App: app, IsBuilt: c.opts.Workers.Files.FetchRoot(ctx, app.Bundle).BuildOn != ""}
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

// listUnconverted says why an app's last deploy has left its user or its port as they were.
func listUnconverted(state *spec.Cluster, app spec.App) (out []api.Warning) {
	p := app.Protection()
	if p.RootReason != "" && appdata.RunsAsNode(app) && state.Settings[spec.SettingIsolation] == "" {
		out = append(out, findings.RootKept.New(findings.Subject(app.ProjectName()), p.RootReason))
	}
	switch {
	case p.OutsideClient == "" || app.Stopped || !state.HasUndecidedPort(app):
	case p.OutsideClient == spec.UnknownClient:
		out = append(out, findings.OwnPortUnknown.New(findings.App(app.Name)))
	default:
		out = append(out, findings.OwnPortKept.New(findings.About{App: app.Name, Subject: p.OutsideClient}))
	}
	return out
}

// checkTrustedProxies refuses settings that would let anybody claim an address.
func checkTrustedProxies(app, old spec.App) error {
	trustsAll := func(a spec.App) bool { return len(a.Clients.ProxyProtocol) > 0 && len(a.Clients.TrustedProxies) == 0 }
	if trustsAll(app) && !app.Stopped && (!trustsAll(old) || app.Bundle.Name != old.Bundle.Name) {
		return api.Errorf(api.CodeInvalid, "name the load balancer's network: trusted_proxies in the app file, or -trusted-proxy 10.0.0.0/8",
			"%s: with proxy_protocol alone, anybody who reaches the port could claim any address", app.Name)
	}
	return nil
}

// listConversionNotes says what a deploy changes about the users and ports of apps that have run before.
func listConversionNotes(wanted []deployment.DesiredApp, before *spec.Cluster) (notes []string) {
	for _, w := range wanted {
		app := w.App
		old, exists := before.Apps.Lookup(app.Name)
		if exists && app.HasOwnUser() && !old.HasOwnUser() && appdata.RunsAsNode(app) {
			notes = append(notes, app.Name+" gets its project's own user in place of root; user: root, or -user root, keeps that")
		}
		if exists && app.Protection().IsClosed && !old.Protection().IsClosed {
			notes = append(notes, app.Name+": its own port is closed to other machines now, as none has used it; own_port: true opens it")
		}
		for _, finding := range listUnconverted(before, app) {
			if note := finding.What + "; " + finding.Remedy; !slices.Contains(notes, note) {
				notes = append(notes, note)
			}
		}
	}
	return notes
}
