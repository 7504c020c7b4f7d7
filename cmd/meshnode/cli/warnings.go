package cli

import (
	"cmp"
	"context"

	"meshnode/node/portable/api"
	"meshnode/node/portable/appfile"
	"meshnode/store/spec"
)

const defaultSitePort = "80"

// appOrigin records how a command's apps were specified, so that warnings can suggest the right remedy.
type appOrigin struct {
	fromFile bool // from an app file rather than flags
	deployed bool // their files are about to be uploaded
}

// warnOfApps prints all warnings for apps that are about to run. Every command that plans or starts apps calls it, for consistency.
func warnOfApps(ctx context.Context, c *console, client *api.Client, apps []spec.App, origin appOrigin) error {
	runOnceHint := "-total 1"
	if origin.fromFile {
		runOnceHint = "total: 1 in the file"
	}
	if err := warnOfDuplicateJobs(ctx, c, client, apps, runOnceHint); err != nil {
		return err
	}
	warnOfExposedPorts(c, apps)
	runPreflight(ctx, c, client, apps, origin.deployed)
	return warnOfOwnPorts(ctx, c, client, apps)
}

// warnOfOwnPorts warns of sites whose access rules can be bypassed by connecting directly to the app's own port.
func warnOfOwnPorts(ctx context.Context, c *console, client *api.Client, apps []spec.App) error {
	var guarded []string
	for _, app := range apps {
		if app.DescribeBypass("", defaultSitePort, true) != "" {
			guarded = append(guarded, app.Name)
		}
	}
	if len(guarded) == 0 {
		return nil
	}
	current, err := client.Apps(ctx, guarded)
	if err != nil {
		return err
	}
	status, err := api.Ask(ctx, client, api.OpStatus, api.None{})
	if err != nil {
		return err
	}
	setting := status.Settings[spec.SettingOwnPorts]
	c.warnedOfOwnPort = make(map[string]bool)
	for _, app := range apps {
		old, exists := current[app.Name]
		if !exists && setting == "" {
			app = app.WithOwnPorts(spec.OwnPortsClosed)
		}
		app = app.WithOwnPorts(setting)
		app.Learned = old.Learned
		isNodeJS := app.Mode == spec.ModeCluster || (cmp.Or(app.Mode, spec.ModeAuto) == spec.ModeAuto && appfile.StartsNode(app.Command))
		// Learned holds the ports that the app has opened itself. A new Node.js app has none yet, so its port is unknown.
		if bypass := app.DescribeBypass("", defaultSitePort, isNodeJS && !exists); bypass != "" {
			c.say("warning: %s; %s", bypass, spec.CloseOwnPort)
			c.warnedOfOwnPort[app.Name] = true
		}
	}
	return nil
}

func warnOfExposedPorts(c *console, apps []spec.App) {
	for _, app := range apps {
		for _, e := range app.Exposures("") {
			c.say("warning: %s; %s", e.What, e.Remedy)
		}
	}
}
