package control

import (
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"meshnode/node/api"
	"meshnode/store/fsm"
	"meshnode/store/spec"
)

// compatibleApp returns app in a form that every server can read during a rolling upgrade. A server halts at a Raft log entry whose format
// version exceeds its Server.Frames. Dropped options return with the app's next release once all servers support them.
func (c *appController) compatibleApp(ctx context.Context, app spec.App) (spec.App, error) {
	if fsm.MinVersion(app) < fsm.VersionOfSites { // every version reads the formats from before sites were added
		return app, nil
	}
	reports, err := c.gatherAll(ctx, api.Brief())
	if err != nil {
		return app, err
	}
	return c.dropUnsupported(app, reports)
}

// dropUnsupported removes the optional features that some server lacks, and fails if a server lacks a required feature.
func (c *appController) dropUnsupported(app spec.App, servers map[string]api.LocalStatus) (spec.App, error) {
	names := slices.Sorted(maps.Keys(servers))
	for _, feature := range fsm.Features() {
		i := slices.IndexFunc(names,
			func(name string) bool {
				return servers[name].Server == nil || servers[name].Server.Frames < feature.Version
			})
		switch {
		case i < 0 || !feature.UsedBy(&app):
		case feature.Drop != nil:
			feature.Drop(&app)
			c.log.Warn("an option is left out until the app is started again when all servers are upgraded", "app", app.Name, "peer",
				names[i])
		case feature.Refusal != nil:
			return app, api.Errorf(api.CodeInvalid, strings.TrimSuffix("upgrade that server first, or "+feature.Remedy, ", or "),
				"the server %s runs an older version of meshnode, %s", names[i], feature.Refusal(&app))
		}
	}
	return app, nil
}

// gatherTimeout limits the wait for an unresponsive server. A server that has just died still counts as live for a second or two.
const gatherTimeout = 10 * time.Second

// gatherAll retries until every live server has reported its status. Servers that are down are ignored; they catch up on return.
func (c *appController) gatherAll(ctx context.Context, scope api.Scope) (map[string]api.LocalStatus, error) {
	for start := time.Now(); ; {
		reports := c.view.gather(ctx, scope)
		unresponsive := ""
		for name, m := range c.cluster.Members() {
			if _, ok := reports[name]; m.Status.Up() && !ok {
				unresponsive = name
			}
		}
		switch {
		case unresponsive == "":
			return reports, nil
		case time.Since(start) > gatherTimeout:
			return nil, api.Errorf(api.CodeFailed, "see: meshnode doctor; then try again",
				"the server %s is up and does not answer, so it is unknown whether it can run the app", unresponsive)
		}
		select {
		case <-time.After(100 * time.Millisecond):
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

// isListenerUnused reports whether no worker in the cluster holds that listener. It is false if a server is unresponsive or outdated.
func (c *appController) isListenerUnused(ctx context.Context, app, key string) bool {
	if len(c.listOutdated(ctx, fsm.VersionOfSites)) > 0 {
		return false
	}
	for _, s := range c.view.gather(ctx, api.Only(app)) {
		if slices.ContainsFunc(s.Listeners, func(l api.Listener) bool { return l.App == app && l.Key == key && l.Held }) {
			return false
		}
	}
	return true
}

// listOutdated returns the sorted names of the live servers not known to read that log format. It tries twice, in case one is slow.
func (c *appController) listOutdated(ctx context.Context, version int) []string {
	var out []string
	for range 2 {
		reports := c.view.gather(ctx, api.Brief())
		out = nil
		for name, m := range c.cluster.Members() {
			if l := reports[name]; m.Status.Up() && (l.Server == nil || l.Server.Frames < version) {
				out = append(out, name)
			}
		}
		if len(out) == 0 {
			return nil
		}
	}
	slices.Sort(out)
	return out
}
