package cli

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"maps"
	"slices"
	"strings"

	"meshnode/cmd/meshnode/display/screen"
	"meshnode/cmd/meshnode/servers"
	"meshnode/node/portable/api"
	"meshnode/store/spec"
)

func setVerb() verb {
	return verb{
		name: "set", args: "<setting>=<value>...", brief: "change settings of the whole cluster; without any, show them",
		more:     describeSettings(),
		examples: []string{"meshnode set", "meshnode set address=10.0.0.100", "meshnode set idle_timeout=1h deploy_rate=0"},
		declare: func(fs *flag.FlagSet) action {
			t := declareTarget(fs)
			return func(ctx context.Context, c *console, in input) error {
				values, err := parseSettings(append(in.args, in.after...))
				if err != nil {
					return err
				}
				return t.with(c, func(client *api.Client) error { return t.set(ctx, c, client, values) })
			}
		},
	}
}

func describeSettings() []string {
	return []string{
		"acme_ca=url         directory URL of the ACME CA that issues the certificates of",
		"                    sites (default Let's Encrypt, whose terms you agree to).",
		"acme_dns=program    adds and removes TXT records, for wildcard certificates. The",
		"                    leader runs: <program> add|remove NAME VALUE.",
		"acme_eab=id:key     key id and MAC key of your account at the CA, if it asks",
		"                    for one (external account binding: ZeroSSL, Google). The",
		"                    MAC key is kept encrypted, and never shown again.",
		"acme_email=address  your address for mail from the CA (default none).",
		"address=ip,...      floating addresses: one server holds each, and another takes",
		"                    it when that server fails. ip@eth1 names the interface.",
		"backup_bucket=https://key:secret@host/bucket",
		"                    S3-compatible storage that gets the apps, their files and",
		"                    their databases, encrypted with the cluster key.",
		"deploy_rate=10      megabytes of deployed files that a server may send to the",
		"                    others per second; 0 for no limit.",
		"dns=name            the permanent servers answer DNS for this name, on port 53,",
		"                    with the servers that should get visitors (default none).",
		"forward=tls|plain   has no effect: servers always forward with TLS.",
		"http_port=port      where the sites of all apps are served (default 80).",
		"https_port=port     where sites are served with TLS (default 443).",
		"idle_timeout=time   reset a connection after this long without data, like 1h, if",
		"                    it is forwarded to another server or to a program other",
		"                    than Node.js (default 0: never).",
		"isolation=on|off    whether each project runs as a user of its own. A server that",
		"                    runs apps follows at its next start: meshnode help isolate.",
		"keepalive_timeout=time",
		"                    how long clients' connections are kept without a request",
		"                    (default 75s). It must be longer than that of a load",
		"                    balancer in front, such as 650s for Google Cloud's 600.",
		"node_mirror=url     where servers get the Node.js that a project asks for",
		"                    (default https://nodejs.org/dist); off to disable.",
		"notify=url          a webhook, such as Slack's or Discord's, that is told when a",
		"                    finding begins and ends. It is kept encrypted.",
		"notify_format=name  json, slack, discord, teams, google-chat or ntfy (default by",
		"                    the URL). Both settings send a test message.",
		"own_ports=open|closed",
		"                    whether other machines reach the port that a site's program",
		"                    listens on, unless the site sets port or own_port. If it is",
		"                    not set, each deploy closes the ports that none uses.",
		"target_load=60      load on the servers' CPU cores, in percent, above which status",
		"                    recommends more servers; 10 to 90.",
	}
}

// parseSettings checks the settings of a command line.
func parseSettings(args []string) (map[string]string, error) {
	values := make(map[string]string)
	for _, arg := range args {
		key, value, ok := strings.Cut(arg, "=")
		if !ok {
			return nil, usagef("%q is not in the form setting=value", arg)
		}
		if _, twice := values[key]; twice {
			return nil, usagef("%s is given twice", key)
		}
		_, err := spec.NormalSetting(key, value)
		if key == spec.SettingNotify {
			err = spec.ValidateNotify(value)
		}
		if err != nil && key != spec.SettingBackupBucket { // the node tries the bucket
			return nil, usagef("%v", err)
		}
		values[key] = value
	}
	return values, nil
}

// set changes and shows the given settings, or shows all.
func (t *target) set(ctx context.Context, c *console, client *api.Client, values map[string]string) (err error) {
	shown := slices.Sorted(maps.Keys(values))
	warnOfLostName(ctx, c, client, values)
	if values[spec.SettingForward] == spec.ForwardPlain {
		c.say("forward=plain has no effect: servers always forward with TLS")
	}
	err = setBucket(ctx, c, client, values)
	if err != nil {
		return err
	}
	if len(values) > 0 {
		if _, err := api.Ask(ctx, client, api.OpSet, api.SetRequest{Values: values}); err != nil {
			return err
		}
	}
	status, err := api.Ask(ctx, client, api.OpStatus, api.None{})
	if err != nil {
		return err
	}
	if _, hasFormat := values[spec.SettingNotifyFormat]; status.Settings[spec.SettingNotify] != "" &&
		(hasFormat || values[spec.SettingNotify] != "") {
		defer func() { err = cmp.Or(err, sendTestMessage(ctx, c, client)) }()
	}
	if t.json {
		return c.printJSON(status.Settings)
	}
	if len(shown) == 0 {
		shown = slices.Sorted(maps.Keys(status.Settings))
	}
	var b strings.Builder
	for _, key := range shown {
		fmt.Fprintf(&b, "%s=%s\n", key, status.Settings[key])
	}
	if values[spec.SettingDNS] != "" && status.Settings[spec.SettingDNS] != "" {
		defer adviseDelegation(ctx, c, servers.PlanDelegation(status, ""))
	}
	switch values[spec.SettingIsolation] {
	case spec.IsolationOn:
		defer c.say("to convert the servers, run this on each in turn: meshnode isolate")
	case spec.IsolationOff:
		defer c.say("warning: from its next start on, a server whose node is root runs all apps as root")
	}
	if err := c.printText(b.String()); err != nil || values[spec.SettingAddress] == "" {
		return err
	}
	report, err := awaitAddressReport(ctx, client)
	fmt.Fprint(c.errs, screen.Text("\n"+report)) // standard output holds settings only
	return err
}

func sendTestMessage(ctx context.Context, c *console, client *api.Client) error {
	got, err := api.Ask(ctx, client, api.OpTestNotify, api.None{})
	switch body := strings.TrimSuffix(": "+got.Body, ": "); {
	case err != nil:
		return err
	case got.Error != "":
		return fmt.Errorf("the setting is saved, but a test message in the format %s has failed: %s%s; correct notify or notify_format",
			got.Format, got.Error, body)
	default:
		c.say("a test message in the format %s was accepted with status %d%s", got.Format, got.Status, body)
	}
	return nil
}
