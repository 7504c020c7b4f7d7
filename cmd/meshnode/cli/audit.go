package cli

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"meshnode/cmd/meshnode/display/layout"
	"meshnode/node/portable/api"
)

func auditVerb() verb {
	return verb{
		name: "audit", brief: "show who changed what, when and from where, on every server",
		more: []string{
			"Each server keeps the last 40 MiB of requested and refused changes, in audit.log and",
			"refused.log in its data folder. Values of variables are left out.",
		},
		examples: []string{"meshnode audit", "meshnode audit -since 24h -n 1000", "meshnode audit -json"},
		declare: func(fs *flag.FlagSet) action {
			t, lines := declareTarget(fs), 50
			var since sinceFlag
			fs.Var(countFlag{&lines}, "n", "`n` number of entries to show (default 50)")
			fs.Var(&since, "since", "`when` start at this time: 10m, 7d, 03:00, yesterday, or a date")
			return func(ctx context.Context, c *console, in input) error {
				if err := in.noArgs(); err != nil {
					return err
				}
				return t.with(c, func(client *api.Client) error {
					a, err := api.Ask(ctx, client, api.OpAudit, api.AuditQuery{Lines: lines, Since: since.at})
					if err != nil {
						return err
					}
					if len(a.Entries) == lines {
						c.say("meshnode: these are only the newest %d entries; -n shows up to %d", lines, api.MaxAuditEntries)
					}
					if t.json {
						return c.printJSON(a)
					}
					for _, m := range a.Missing {
						c.say("meshnode: %s did not respond, so its entries are missing: %s", m.Node, m.Why)
					}
					if len(a.Entries) == 0 {
						return c.print("nothing was changed")
					}
					return c.printText(auditText(a.Entries, c.width))
				})
			}
		},
	}
}

// changeName returns what the audit log calls a command line that reads from the node before it asks for a change. It is
// empty for all others: the node sees their refusals itself.
func changeName(verb string, in input) string {
	switch verb {
	case "start", "deploy", "serve", "apply", "reload", "restart", "scale", "stop", "delete", "rollback", "promote", "change",
		"flush", "reloadLogs", "reset", "signal", "purge":
		return verb
	case "snapshot":
		if args := slices.Concat(in.args, in.after); len(args) > 0 && args[0] == "restore" {
			return "snapshot restore"
		}
	}
	return ""
}

// runAudited carries out a verb, and tells the node if it was refused before it could ask for its change.
func runAudited(ctx context.Context, c *console, verb string, act action, in input) error {
	name := changeName(verb, in)
	if name == "" {
		return act(ctx, c, in)
	}
	ctx, attempt := api.BeginAttempt(ctx, name)
	err := act(ctx, c, in)
	if err != nil && !errors.As(err, new(quiet)) { // a quiet failure is the outcome of a change, or the operator's own no
		attempt.ReportFailure(ctx, err)
	}
	return err
}

func auditText(entries []api.AuditEntry, width int) string {
	t := layout.NewTable("WHEN", "AT", "WHO", "FROM", "WHAT", "OUTCOME")
	for _, e := range entries {
		what := strings.TrimSpace(e.What + " " + e.App)
		for _, key := range slices.Sorted(maps.Keys(e.Args)) {
			what += " " + key + "=" + e.Args[key]
		}
		outcome := e.Outcome
		if e.Message != "" {
			outcome += ": " + e.Message
		}
		if e.LeftOut > 0 {
			outcome += fmt.Sprintf(" (and %d more before it)", e.LeftOut)
		}
		t.Row(e.Time.UTC().Format(time.DateTime+" UTC"), e.Node, whoText(e.Caller), fromText(e.Caller), what, outcome)
	}
	return t.Fit(width, "FROM", "AT").String()
}

// whoText names a caller.
func whoText(c api.Caller) string {
	switch {
	case c.Certificate != "":
		return fmt.Sprintf("%s (%s)", c.Certificate, c.Role)
	case c.UID < 0:
		return "unknown"
	}
	who := fmt.Sprintf("uid %d", c.UID)
	if c.User != "" {
		who = fmt.Sprintf("%s (%s)", c.User, who)
	}
	if c.Login != "" {
		who = c.Login + " as " + who
	}
	return who
}

func fromText(c api.Caller) string {
	if c.Via == api.ViaSocket {
		return fmt.Sprintf("pid %d", c.PID)
	}
	return layout.OrDash(c.From)
}
