package control

import (
	"cmp"
	"context"
	"net/url"
	"strings"
	"time"

	"meshnode/node/portable/api"
	"meshnode/node/portable/bundle/trial"
	"meshnode/store/spec"
)

const trialTimeout = 10 * time.Second

func (c *overview) handleTrial(ctx context.Context, r api.Request, request api.WorkerTrial) (api.TrialResult, error) {
	member, isKnown := c.cluster.Members()[request.Node]
	if !isKnown || request.Node == c.cluster.Node {
		return c.handleLocalTrial(ctx, r, request)
	}
	return api.Ask(ctx, c.cluster.Client(member), api.OpLocalTryWorker, request, r.App)
}

func (c *overview) handleLocalTrial(ctx context.Context, r api.Request, request api.WorkerTrial) (api.TrialResult, error) {
	ctx, cancel := context.WithTimeout(ctx, trialTimeout)
	defer cancel()
	web, strip := c.cluster.State().Apps.Get(r.App).Web, ""
	if web.Rules.StripPath {
		strip = request.Mount
	}
	address := &url.URL{Scheme: "http", Host: "localhost", Path: cmp.Or(request.Mount, request.Base) + "/"}
	if len(web.Hosts) > 0 {
		address.Host = strings.Replace(web.Hosts[0], "*", "www", 1)
		if web.TLS != spec.TLSOff { // or an app that insists on HTTPS would only redirect
			address.Scheme = "https"
		}
	}
	fetch := c.sup.NewPageFetcher(ctx, r.App, request.Worker, request.Release, strip)
	if fetch == nil {
		return api.TrialResult{}, api.Errorf(api.CodeNotFound, "see: meshnode list", "the worker of %s has ended", r.App)
	}
	return trial.TryServer(ctx, address, request.Mount, fetch), nil
}

// TryWorker asks a worker on any server for its app's front page.
func (c *Control) TryWorker(ctx context.Context, app string, request api.WorkerTrial) (api.TrialResult, error) {
	return c.view.handleTrial(ctx, api.Request{App: app}, request)
}
