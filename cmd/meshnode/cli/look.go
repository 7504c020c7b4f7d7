package cli

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"meshnode/node/api"
	"meshnode/store/spec"
)

// lookAhead warns of servers on which an app could not start, before it is started anywhere. Where its files lie on one server alone, deploy brings them to all.
func lookAhead(ctx context.Context, c *console, client *api.Client, apps []spec.App, deployed bool) {
	remedy := "To bring its files to every server: meshnode deploy"
	if deployed {
		remedy = "Install the program there"
	}
	for _, app := range apps {
		if app.Stopped || !app.Bundle.IsZero() {
			continue
		}
		if deployed { // its files are not on the servers yet, so only a program of their PATH can be looked for
			if len(app.Command) == 0 || strings.Contains(app.Command[0], "/") {
				continue
			}
			app.Dir, app.Command = "/", app.Command[:1]
		}
		all, err := api.Ask(ctx, client, api.OpLook, api.LookRequest{App: app})
		if err != nil {
			return // an older release cannot say
		}
		for _, line := range ahead(app.Name, all, remedy) {
			c.say("warning: %s", line)
		}
	}
}

// ahead says what servers have found. What is wrong everywhere is no matter of where files lie, and the start tells.
func ahead(app string, all []api.Look, remedy string) (out []string) {
	var without, versions []string
	why, majors := "", make(map[string]bool)
	for _, l := range all {
		if l.Error != "" {
			without, why = append(without, l.Node), l.Error
		}
		if l.NodeJS != "" {
			major, _, _ := strings.Cut(l.NodeJS, ".")
			majors[major], versions = true, append(versions, l.Node+" "+l.NodeJS)
		}
	}
	if len(without) > 0 && len(without) < len(all) {
		out = append(out, fmt.Sprintf("%s cannot start on %s: %s. %s", app, strings.Join(without, ", "), why, remedy))
	}
	if len(majors) > 1 {
		out = append(out, fmt.Sprintf("%s runs with different versions of Node.js: %s. "+
			"Modules that were built for one may not load with the other", app, strings.Join(versions, ", ")))
	}
	return out
}

// refuseDeployed keeps an app that was deployed from going back, unnoticed, to whatever lies on the servers.
func refuseDeployed(apps []spec.App, have map[string]spec.App) error {
	var problems []error
	for _, app := range apps {
		if old, known := have[app.Name]; known && !old.Bundle.IsZero() {
			word := api.Word(app.Name)
			problems = append(problems, api.Errorf(api.CodeConflict, fmt.Sprintf("use: meshnode deploy; to run the files that lie on the servers: meshnode delete %s, and start it", word),
				"%s runs on files that were deployed", app.Name))
		}
	}
	return errors.Join(problems...)
}
