package cli

import (
	"cmp"
	"context"

	"meshnode/node/api"
	"meshnode/node/appfile"
	"meshnode/store/spec"
)

const defaultSitePort = "80"

// appOrigin says how the apps of a command were given, which decides the remedy that a warning names.
type appOrigin struct {
	fromFile bool // an app file describes them, not flags
	deployed bool // their files are about to be uploaded
}

// warnOfApps prints every warning about apps that are about to run. All verbs that plan or start apps call it, so that they warn alike.
func warnOfApps(ctx context.Context, c *console, client *api.Client, apps []spec.App, origin appOrigin) error {
	once := "-total 1"
	if origin.fromFile {
		once = "total: 1 in the file"
	}
	if err := warnOfJobs(ctx, c, client, apps, once); err != nil {
		return err
	}
	warnOfExposures(c, apps)
	lookAhead(ctx, c, client, apps, origin.deployed)
	return warnOfOwnPorts(ctx, c, client, apps)
}

// warnOfOwnPorts names the sites whose guards do not hold at the app's own port.
func warnOfOwnPorts(ctx context.Context, c *console, client *api.Client, apps []spec.App) error {
	var guarded []string
	for _, app := range apps {
		if app.Bypass("", defaultSitePort, true) != "" {
			guarded = append(guarded, app.Name)
		}
	}
	if len(guarded) == 0 {
		return nil
	}
	have, err := client.Apps(ctx, guarded)
	if err != nil {
		return err
	}
	c.warnedOfOwnPort = make(map[string]bool)
	for _, app := range apps {
		old, runs := have[app.Name]
		app.Learned = old.Learned
		isNode := app.Mode == spec.ModeCluster || cmp.Or(app.Mode, spec.ModeAuto) == spec.ModeAuto && appfile.StartsNode(app.Command)
		if what := app.Bypass("", defaultSitePort, isNode && !runs); what != "" { // a Node.js app chooses its port when it starts
			c.say("warning: %s; %s", what, spec.CloseOwnPort)
			c.warnedOfOwnPort[app.Name] = true
		}
	}
	return nil
}

// warnOfExposures names the well-known service ports that the apps would open to the network.
func warnOfExposures(c *console, apps []spec.App) {
	for _, app := range apps {
		for _, e := range app.Exposures("") {
			c.say("warning: %s; %s", e.What, e.Remedy)
		}
	}
}
