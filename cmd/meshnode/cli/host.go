package cli

import (
	"context"
	"flag"
	"slices"
	"strings"

	"meshnode/cmd/meshnode/display/layout"
	"meshnode/node/portable/api"
	"meshnode/node/portable/appfile"
	"meshnode/node/portable/config"
	"meshnode/store/spec"
)

func hostVerb() verb {
	return verb{
		name: "host", aliases: []string{"hosts"}, args: "add|remove <app> <domain>...|list [app] [domain]",
		brief: "add, remove and list the domains of a site",
		more: []string{
			"An added domain is served like the app's first host. It restarts no worker, and outlasts",
			"deploys and rollbacks. It gets its certificate once its DNS records lead here, and list",
			"says what it lacks. Adding it again checks its records at once. An app can do all this",
			"with a certificate from: meshnode operator create -role hosts -project <project> <name>",
		},
		examples: []string{"meshnode host add shop www.customer.com", "meshnode host list shop",
			"meshnode host list -json shop www.customer.com", "meshnode host remove shop www.customer.com"},
		declare: func(fs *flag.FlagSet) action {
			t := declareTarget(fs)
			return func(ctx context.Context, c *console, in input) error {
				command, err := parseHostCommand(append(in.args, in.after...))
				if err != nil {
					return err
				}
				command.console, command.json = c, t.json
				return t.with(c, func(client *api.Client) error { return command.run(ctx, client) })
			}
		},
	}
}

// hostCommand is one call of host add, remove or list.
type hostCommand struct {
	*console
	json    bool
	action  string
	app     string
	domains []string
}

func parseHostCommand(words []string) (h hostCommand, err error) {
	actions := []string{"add", "remove", "list"}
	if len(words) == 0 {
		return h, usagef("add, remove or list?")
	}
	h.action = words[0]
	if !slices.Contains(actions, h.action) {
		if suggestion := config.Nearest(h.action, actions); suggestion != "" {
			return h, usagef("unknown subcommand %q; did you mean %s?", h.action, suggestion)
		}
		return h, usagef("unknown subcommand %q; use add, remove or list", h.action)
	}
	switch {
	case h.action == "list" && len(words) > 3:
		return h, usagef("%q is one argument too many", words[3])
	case h.action != "list" && len(words) < 3:
		return h, usagef("name the app and the domain, like: meshnode host %s shop www.customer.com", h.action)
	case len(words)-2 > spec.MaxHostsPerChange:
		return h, usagef("one command takes at most %d domains; split them, as with: xargs -n %[1]d", spec.MaxHostsPerChange)
	case len(words) == 1:
		return h, nil
	}
	h.app = words[1]
	for _, word := range words[2:] {
		domain, err := appfile.ParseHost(word)
		if err != nil {
			return h, usagef("%s", err)
		}
		if !slices.Contains(h.domains, domain) {
			h.domains = append(h.domains, domain)
		}
	}
	return h, nil
}

func (h hostCommand) run(ctx context.Context, client *api.Client) error {
	switch h.action {
	case "add":
		return h.add(ctx, client)
	case "remove":
		return h.remove(ctx, client)
	}
	return h.list(ctx, client)
}

func (h hostCommand) add(ctx context.Context, client *api.Client) error {
	hosts, err := api.Ask(ctx, client, api.OpAddHosts, api.HostsRequest{Hosts: h.domains}, h.app)
	if err != nil {
		return err
	}
	if h.json {
		return h.printJSON(hosts)
	}
	var text strings.Builder
	for _, host := range hosts {
		text.WriteString(host.Name + " is a host of " + host.App)
		if host.Lacks != "" {
			text.WriteString(": " + host.Lacks)
		}
		text.WriteString("\n")
	}
	return h.printText(text.String())
}

func (h hostCommand) remove(ctx context.Context, client *api.Client) error {
	result, err := api.Ask(ctx, client, api.OpRemoveHosts, api.HostsRequest{Hosts: h.domains}, h.app)
	if err != nil {
		return err
	}
	if h.json {
		return h.printJSON(result)
	}
	var text strings.Builder
	for _, domain := range h.domains {
		outcome := " was not added to "
		if slices.Contains(result.Removed, domain) {
			outcome = " is removed from "
		}
		text.WriteString(domain + outcome + result.App + "\n")
	}
	return h.printText(text.String())
}

func (h hostCommand) list(ctx context.Context, client *api.Client) error {
	query := api.HostsQuery{App: h.app}
	if len(h.domains) > 0 {
		query.Host = h.domains[0]
	}
	hosts, err := api.Ask(ctx, client, api.OpHosts, query)
	switch {
	case err != nil:
		return err
	case h.json:
		return h.printJSON(hosts)
	case len(hosts) == 0:
		return h.print("there is no such host")
	}
	table := layout.NewTable("HOST", "APP", "SOURCE", "STATE", "LACKS")
	for _, host := range hosts {
		source := "hosts"
		if host.Added {
			source = "added"
		}
		table.Row(host.Name, host.App, source, strings.ReplaceAll(host.State, "_", " "), host.Lacks)
	}
	return h.printText(table.String())
}
