package release

import (
	"context"
	"slices"

	"meshnode/balancer/stats"
	"meshnode/cmd/meshnode/deploy/kinds"
	"meshnode/cmd/meshnode/deploy/planning"
	"meshnode/cmd/meshnode/deploy/project"
	"meshnode/node/portable/api"
)

// Verify checks the release after its rollout, and reports what the operator should know.
func (r *Release) Verify(ctx context.Context) error {
	d := r.draft
	r.reportConclusions(ctx)
	d.id.warnOfSharedHosts(d.Caller, r.apps)
	reportKeptAssets(ctx, d.Caller, d.folder, r.apps)
	warnOfFailedRequests(ctx, d.Caller, r.Plan)
	d.showHints()
	if r.Plan.SkipTrial {
		return nil
	}
	return d.tryServer(ctx, r.apps)
}

// warnOfFailedRequests warns of routes that failed with the new release, but too rarely for the release to be refused.
func warnOfFailedRequests(ctx context.Context, c Caller, plan planning.Plan) {
	const maxWarnings = 3
	for _, change := range plan.Changes {
		if !change.Want.Web.IsHTTP() || change.Before.SameProcess(change.Want) {
			continue
		}
		routes, _ := api.Ask(ctx, c.Client, api.OpRoutes, api.RoutesQuery{App: change.App}) // on error, the deploy still succeeded
		routes = slices.DeleteFunc(routes, func(r api.SiteRoute) bool { return r.Release.Failed == 0 || r.Route == stats.OtherRoute })
		for _, r := range routes[:min(len(routes), maxWarnings)] {
			c.Logf("warning: %d of %d requests to %s have failed with this release, and %d of %d before; see: meshnode routes %s %s",
				r.Release.Failed, r.Release.Requests, r.Route, r.Before.Failed, r.Before.Requests, api.ShellQuote(r.App),
				api.ShellQuote(r.Route))
		}
		if len(routes) > maxWarnings {
			c.Logf("warning: requests to %d more routes have failed; see: meshnode routes %s -all", len(routes)-maxWarnings,
				api.ShellQuote(change.App))
		}
	}
}

func (d *draft) showHints() {
	for _, app := range d.folder.Apps {
		if app.IsFileServer() || (!app.Web.IsHTTP() && app.Name != project.MainApp(d.folder.Apps)) {
			continue
		}
		for _, hint := range kinds.ListHints(app.Dir, app) {
			d.Logf("%s: %s", app.Name, hint)
		}
	}
}
