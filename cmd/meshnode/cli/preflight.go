package cli

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"meshnode/cmd/meshnode/deploy/planning"
	"meshnode/node/portable/api"
	"meshnode/node/workers/reconcile"
	"meshnode/store/spec"
)

// runPreflight warns of servers that could not start an app, before it starts anywhere. isDeploy means its files are being uploaded.
func runPreflight(ctx context.Context, c *console, client *api.Client, apps []spec.App, isDeploy bool) {
	remedy := "To bring its files to every server: meshnode deploy"
	if isDeploy {
		remedy = "Install the program there"
	}
	for _, app := range apps {
		if app.Stopped || !app.Bundle.IsZero() {
			continue
		}
		if isDeploy { // the files are not on the servers yet, so only a program in PATH can be checked
			if len(app.Command) == 0 || strings.Contains(app.Command[0], "/") {
				continue
			}
			app.Dir, app.Command = "/", app.Command[:1]
		}
		results, err := api.Ask(ctx, client, api.OpPreflight, api.LookRequest{App: app})
		if err != nil {
			return // the start itself reports an error
		}
		results = keepHostsOf(ctx, client, app, results)
		for _, line := range listPreflightWarnings(app.Name, results, remedy) {
			c.say("warning: %s", line)
		}
	}
}

// keepHostsOf drops the results of servers that may not run the app. They check nothing, and would pass for having its program.
func keepHostsOf(ctx context.Context, client *api.Client, app spec.App, results []api.Look) []api.Look {
	if !slices.ContainsFunc(results, func(r api.Look) bool { return r.Error != "" }) {
		return results
	}
	status, err := api.Ask(ctx, client, api.OpStatus, api.None{})
	if err != nil {
		return results
	}
	hosts := planning.FindHosts(status.Members, app)
	return slices.DeleteFunc(results, func(r api.Look) bool {
		return !slices.ContainsFunc(hosts, func(h reconcile.Host) bool { return h.Name == r.Node })
	})
}

// listPreflightWarnings compares the servers' results (one api.Look each). A failure on all servers is left for the start to report.
func listPreflightWarnings(app string, results []api.Look, remedy string) (out []string) {
	var failed, versions []string
	reason, majors := "", make(map[string]bool)
	for _, r := range results {
		if r.Error != "" {
			failed, reason = append(failed, r.Node), r.Error
		}
		if r.NodeJS != "" {
			major, _, _ := strings.Cut(r.NodeJS, ".")
			majors[major], versions = true, append(versions, r.Node+" "+r.NodeJS)
		}
	}
	if len(failed) > 0 && len(failed) < len(results) {
		out = append(out, fmt.Sprintf("%s cannot start on %s: %s. %s", app, strings.Join(failed, ", "), reason, remedy))
	}
	if len(majors) > 1 {
		out = append(out, fmt.Sprintf("%s runs with different versions of Node.js: %s. "+
			"Modules that were built for one may not load with the other", app, strings.Join(versions, ", ")))
	}
	return out
}

// refuseDeployed prevents a deployed app from silently switching from its uploaded files to whatever is on the servers' disks.
func refuseDeployed(apps []spec.App, current map[string]spec.App) error {
	var problems []error
	for _, app := range apps {
		if old, known := current[app.Name]; known && !old.Bundle.IsZero() {
			quotedName := api.ShellQuote(app.Name)
			problems = append(problems, api.Errorf(api.CodeConflict,
				fmt.Sprintf("use: meshnode deploy (-dry-run shows the changes); to run the files already on the servers: "+
					"meshnode delete %s, and start it", quotedName),
				"%s runs on files that were deployed", app.Name))
		}
	}
	return errors.Join(problems...)
}
