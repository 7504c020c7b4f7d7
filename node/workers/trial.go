package workers

import (
	"net/url"
	"slices"
	"strings"

	"meshnode/node/workers/supervisor"
	"meshnode/store/spec"
)

// planTrial returns how the workers of a release are tried before they get visitors.
func planTrial(c *spec.Cluster, app spec.App) supervisor.Trial {
	web := app.Web
	isSite := web.IsHTTP() || web.IsSite()
	if app.SkipsTrial() ||
		app.IsFileServer() ||
		app.UsesGRPC() ||
		!app.Service.IsZero() ||
		(!isSite && app.Bundle.IsZero()) {
		return supervisor.Trial{}
	}
	if !isRefusable(c, app) { // not even to warm it, because the request could crash it
		return supervisor.Trial{}
	}
	trial := supervisor.Trial{IfHTTP: !isSite}
	address := url.URL{Scheme: "http", Host: "localhost", Path: "/"}
	if len(web.Paths) > 0 {
		path, isExact := strings.CutPrefix(slices.Min(web.Paths), "=")
		trial.Mount = web.Mount()
		address.Path = trial.Mount + "/"
		if isExact {
			address.Path = path
		}
	}
	if web.Rules.StripPath {
		trial.Strip = trial.Mount
	}
	if len(web.Hosts) > 0 {
		address.Host = strings.Replace(web.Hosts[0], "*", "www", 1)
		if web.TLS != spec.TLSOff { // or an app that insists on HTTPS would only redirect
			address.Scheme = "https"
		}
	}
	trial.URL = address.String()
	return trial
}

// isRefusable reports whether the release is being rolled out, and is no rollback.
func isRefusable(c *spec.Cluster, app spec.App) bool {
	newest := c.Apps.Get(app.Name)
	if !newest.Rollout.Open() || newest.Release != app.Release {
		return false
	}
	deployment, isOpen := c.Deploying(app.Name)
	if isOpen {
		return !deployment.Rollback
	}
	// The rollback of one app leaves no record. It shows as a return to what has served before.
	stable, _ := c.Past(app.Name, newest.Rollout.Stable)
	return stable.App.SameProcess(app) || !slices.ContainsFunc(c.History[app.Name], func(past spec.Past) bool {
		return past.Refused == "" && past.App.SameProcess(app)
	})
}
