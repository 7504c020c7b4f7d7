package control

import (
	"context"
	"slices"
	"time"

	"meshnode/node/portable/api"
)

// silenceTimeout limits the wait for an unresponsive server. A server that has just died still counts as up for a second or two.
const silenceTimeout = 10 * time.Second

// gatherAll retries until every live server has reported its status.
func (c *appController) gatherAll(ctx context.Context, scope api.Scope) (map[string]api.LocalStatus, error) {
	for deadline := time.Now().Add(silenceTimeout); ; {
		reports := c.view.gather(ctx, scope)
		silent := c.findSilent(reports)
		if silent == "" {
			return reports, nil
		}
		if time.Now().After(deadline) {
			return nil, api.Errorf(api.CodeFailed, "see: meshnode doctor; then try again",
				"the server %s is up and does not answer, so it is unknown whether it can take the change", silent)
		}
		select {
		case <-time.After(100 * time.Millisecond):
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

// findSilent returns a live server that has no report, or "".
func (c *appController) findSilent(reports map[string]api.LocalStatus) string {
	for name, m := range c.cluster.Members() {
		_, hasReported := reports[name]
		if m.Status.Up() && !hasReported {
			return name
		}
	}
	return ""
}

// isListenerUnused reports whether no worker in the cluster holds that listener. It is false if a server is unresponsive.
func (c *appController) isListenerUnused(ctx context.Context, app, key string) bool {
	reports := c.view.gather(ctx, api.Only(app))
	for _, s := range reports {
		if slices.ContainsFunc(s.Listeners, func(l api.Listener) bool { return l.App == app && l.Key == key && l.Held }) {
			return false
		}
	}
	return c.findSilent(reports) == ""
}
