package control

import (
	"context"
	"slices"
	"strings"
	"time"

	"meshnode/node/api"
	"meshnode/store/fsm"
	"meshnode/store/spec"
)

// readable is the app as every server of the cluster can read it, while the cluster is being upgraded. A server of an older release would stop
// at a frame that it does not know. What is left out comes with the next release of the app, when all servers know it.
func (c *apps) readable(ctx context.Context, app spec.App) (spec.App, error) {
	if !app.Recent() && !app.Latest() && !app.Noted() && app.Wave == (spec.Wave{}) {
		return app, nil
	}
	if _, err := c.reports(ctx, api.Brief()); err != nil {
		return app, err
	}
	if app.Wave != (spec.Wave{}) {
		if older := c.older(ctx, fsm.VersionOfDeployments); len(older) > 0 {
			return app, api.Errorf(api.CodeInvalid, "upgrade that server first",
				"the server %s runs an older release of meshnode, which does not know rollout.wave", older[0])
		}
	}
	if app.Web.OwnPortClosed {
		if older := c.older(ctx, fsm.VersionOfOwnPorts); len(older) > 0 {
			return app, api.Errorf(api.CodeInvalid, "upgrade that server first",
				"the server %s runs an older release of meshnode, which does not know own_port", older[0])
		}
	}
	if older := c.older(ctx, fsm.VersionOfRules); app.Noted() && len(older) > 0 {
		if app.Web.Ruled() { // a guard that one server does not know guards nothing
			return app, api.Errorf(api.CodeInvalid, "upgrade that server first", "the server %s runs an older release of meshnode, which does not know %s", older[0], strings.Join(app.Web.RuleKeys(), ", "))
		}
		if !app.Service.IsZero() {
			return app, api.Errorf(api.CodeInvalid, "upgrade that server first",
				"the server %s runs an older release of meshnode, which does not know serves and connect", older[0])
		}
		if app.UsesGRPC() {
			return app, api.Errorf(api.CodeInvalid, "upgrade that server first", "the server %s runs an older release of meshnode, which does not know gRPC", older[0])
		}
		app.Process.Typed = nil // a comfort that can wait
	}
	if older := c.older(ctx, fsm.VersionOfBundles); app.Latest() && len(older) > 0 {
		return app, api.Errorf(api.CodeInvalid, "upgrade that server first, or copy the files to all servers and use: meshnode start", "the server %s runs an older release of meshnode, to which nothing can be deployed", older[0])
	}
	older := c.older(ctx, fsm.VersionOfSites)
	if len(older) == 0 {
		return app, nil
	}
	if app.Process.Fork {
		app.Process.Fork = false
		c.log.Warn("the app runs as a worker of Node's cluster until it is started again when all servers are upgraded", "app", app.Name, "peer", older[0])
	}
	app.Process.PM2, app.Process.Environment, app.Logs.Exact = false, "", false // comforts that can wait
	if !app.Placement.IsZero() {
		return app, api.Errorf(api.CodeInvalid, "upgrade that server first", "the server %s runs an older release of meshnode, which runs every app on every server", older[0])
	}
	if !app.Web.IsZero() || app.Command[0] == spec.Self {
		return app, api.Errorf(api.CodeInvalid, "upgrade that server first", "the server %s runs an older release of meshnode, which knows no sites and serves no folders", older[0])
	}
	if app.Recent() {
		return app, api.Errorf(api.CodeInvalid, "upgrade that server, or use letters, digits, dots, dashes and underscores",
			"the server %s runs an older release of meshnode, which cannot read the name %q", older[0], app.Name)
	}
	return app, nil
}

// silence is how long a server that counts as living may say nothing: one that has just died does for a second or two.
const silence = 10 * time.Second

// reports waits until every living server has answered. A server that is down has no say: it gets what is new when it is back.
func (c *apps) reports(ctx context.Context, scope api.Scope) (map[string]api.LocalStatus, error) {
	for begun := time.Now(); ; {
		all := c.all.gather(ctx, scope)
		silent := ""
		for name, m := range c.cluster.Members() {
			if _, said := all[name]; m.Status.Up() && !said {
				silent = name
			}
		}
		switch {
		case silent == "":
			return all, nil
		case time.Since(begun) > silence:
			return nil, api.Errorf(api.CodeFailed, "see: meshnode doctor; then try again",
				"the server %s is up and does not answer, so it cannot be told whether it could run the app", silent)
		}
		select {
		case <-time.After(100 * time.Millisecond):
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

// vacant reports whether no worker of any server listens on a key of an app; false as well where a server does not tell, or one of an older release could not
// read that the address is gone.
func (c *apps) vacant(ctx context.Context, app, key string) bool {
	if len(c.older(ctx, fsm.VersionOfSites)) > 0 {
		return false
	}
	for _, s := range c.all.gather(ctx, api.Only(app)) {
		if slices.ContainsFunc(s.Listeners, func(l api.Listener) bool { return l.App == app && l.Key == key && l.Held }) {
			return false
		}
	}
	return true
}

// older are the names of the living members that are not known to read frames of a version. One that does not answer is asked a second time.
func (c *apps) older(ctx context.Context, frames int) []string {
	var out []string
	for range 2 {
		all := c.all.gather(ctx, api.Brief())
		out = nil
		for name, m := range c.cluster.Members() {
			if l := all[name]; m.Status.Up() && (l.Server == nil || l.Server.Frames < frames) {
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
