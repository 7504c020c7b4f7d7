package cli

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"path"
	"slices"
	"strings"

	"meshnode/balancer/stats"
	"meshnode/cmd/meshnode/display/dashboard"
	"meshnode/cmd/meshnode/display/layout"
	"meshnode/cmd/meshnode/display/screen"
	"meshnode/cmd/meshnode/display/top"
	"meshnode/node/portable/api"
	"meshnode/store/spec"
)

func routesVerb() verb {
	return verb{
		name: "routes", args: "[app] [route]", brief: "show which routes of a site fail or are slow, and why",
		more: []string{
			"Lists the routes of the last half hour, sorted by failures, then by time taken. With a route,",
			"it shows that route's last failures, and what the worker printed during the newest one. Give",
			"a request ID in place of the route for another of those failures.",
		},
		examples: []string{"meshnode routes shop", "meshnode routes shop POST /checkout"},
		declare: func(fs *flag.FlagSet) action {
			t, all := declareTarget(fs), fs.Bool("all", false, "list all routes, not only the first 20")
			return func(ctx context.Context, c *console, in input) error {
				return t.with(c, func(client *api.Client) error {
					return t.showRoutes(ctx, c, client, append(in.args, in.after...), *all)
				})
			}
		},
	}
}

// findSite returns the app in args[0] (oneNamed resolves IDs and short names), or else the only app that has URLs.
func findSite(ctx context.Context, client *api.Client, args []string) (string, error) {
	if len(args) > 0 {
		return oneNamed(ctx, client, args[0])
	}
	status, err := api.Ask(ctx, client, api.OpStatus, api.None{})
	status.Apps = slices.DeleteFunc(status.Apps, func(a api.AppStatus) bool { return len(a.URLs) == 0 })
	if err != nil || len(status.Apps) != 1 {
		return "", cmp.Or(err, usagef("name an app that has hosts: %s", cmp.Or(strings.Join(appNames(status), ", "), "there is none")))
	}
	return status.Apps[0].App, nil
}

func (t *target) showRoutes(ctx context.Context, c *console, client *api.Client, args []string, all bool) error {
	app, err := findSite(ctx, client, args)
	if err != nil {
		return err
	}
	routes, err := api.Ask(ctx, client, api.OpRoutes, api.RoutesQuery{App: app})
	if err != nil {
		return err
	}
	isComplete := c.askWhoIsUnheard(ctx, client, "requests and failures")
	switch {
	case len(args) > 1:
		query := strings.Join(args[1:], " ")
		route, failure := findRoute(routes, query)
		if route.Route == "" {
			return fmt.Errorf("%s has no recent route or failed request %q; see: meshnode routes %s", app, query, api.ShellQuote(app))
		} else if t.json {
			return c.printJSON([]api.SiteRoute{route})
		}
		return showFailures(ctx, c, client, route, failure)
	case t.json:
		return c.printJSON(routes)
	case len(routes) == 0:
		return explainNoRoutes(ctx, c, client, app, isComplete)
	}
	shown := routes
	if !all {
		shown = dashboard.ChooseRoutes(routes, 20)
	}
	text := top.FormatRoutes(shown, c.width)
	if len(shown) < len(routes) {
		rest := fmt.Sprintf("and %d more", len(routes)-len(shown))
		if failing := countFailing(routes) - countFailing(shown); failing > 0 {
			rest += fmt.Sprintf(", %d with failures", failing)
		}
		text += fmt.Sprintf("%s; see: meshnode routes %s -all\n", rest, api.ShellQuote(app))
	}
	if routes[0].Failed > 0 {
		text += fmt.Sprintf("\nto see why it fails: meshnode routes %s %s\n", api.ShellQuote(app), api.ShellQuote(routes[0].Route))
	}
	return c.printText(text)
}

func explainNoRoutes(ctx context.Context, c *console, client *api.Client, name string, isComplete bool) error {
	apps, err := client.Apps(ctx, []string{name})
	if err != nil {
		return err
	}
	app := apps[name]
	switch {
	case app.Web.TLS == spec.TLSPassthrough:
		return c.print("%s has no routes, because tls: passthrough hides its requests from meshnode", name)
	case !app.Web.IsHTTP():
		return c.print("%s has no routes, because meshnode passes its connections on without reading the requests.\n"+
			"If it speaks HTTP, set protocol: http in its app file.\n%s", name, suggestProtocolFlag(app))
	case !isComplete:
		return c.print("the servers that answer know of no request to %s in the last half hour", name)
	}
	return c.print("%s has had no request in the last half hour", name)
}

func suggestProtocolFlag(app spec.App) string {
	if app.Bundle.IsZero() {
		return fmt.Sprintf("Without an app file, run: meshnode start -replace -n %s -protocol http SCRIPT", api.ShellQuote(app.Name))
	}
	return "Without an app file, run in its folder: meshnode deploy -protocol http"
}

// findRoute finds a route by name (with or without method), matching path or failed request ID. failure indexes match.Failures.
func findRoute(routes []api.SiteRoute, query string) (match api.SiteRoute, failure int) {
	query, _, _ = strings.Cut(query, "?")
	for _, r := range routes {
		if i := slices.IndexFunc(r.Failures, func(f stats.Failure) bool { return f.RequestID == query }); i >= 0 {
			return r, i
		}
		name := r.Route
		if strings.HasPrefix(query, "/") {
			_, name, _ = strings.Cut(name, " ")
		}
		if strings.EqualFold(name, query) {
			return r, 0
		} else if ok, _ := path.Match(strings.ReplaceAll(name, ":id", "*"), strings.TrimSuffix(query, "/")); ok &&
			match.Route == "" {
			match = r
		}
	}
	return match, 0
}

func showFailures(ctx context.Context, c *console, client *api.Client, route api.SiteRoute, index int) error {
	text := top.FormatRoutes([]api.SiteRoute{route}, c.width)
	if len(route.Failures) == 0 {
		return c.printText(text)
	}
	table := layout.NewTable("FAILED AT", "STATUS", "NODE", "WORKER", "REQUEST ID")
	for _, f := range route.Failures {
		table.Row(utcTime(f.Time), strings.TrimSpace(fmt.Sprint(f.Status, " ", f.Cause)), f.Node, layout.OrDash(f.Worker), f.RequestID)
	}
	f := route.Failures[index]
	lines, err := client.ReadFailureLogs(ctx, route.App, f)
	text += fmt.Sprintf("\n%s\n", table)
	subject := fmt.Sprintf("the app printed on %s during the request %s", f.Node, screen.Line(f.RequestID))
	if err != nil {
		return cmp.Or(c.printText(text), fmt.Errorf("what %s cannot be read: %w", subject, err))
	}
	text += "What " + subject + ":\n"
	if len(lines) == 0 {
		text += "nothing\n"
	}
	text = screen.Text(text)
	for _, line := range lines {
		text += screen.ColouredLine(line.Text) + "\n"
	}
	return c.write(text)
}

func countFailing(routes []api.SiteRoute) (count int) {
	for _, r := range routes {
		if r.Failed > 0 {
			count++
		}
	}
	return count
}
