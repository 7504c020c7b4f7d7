package cli

import (
	"context"
	"flag"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"meshnode/cmd/meshnode/deploy/planning"
	"meshnode/cmd/meshnode/deploy/release"
	"meshnode/cmd/meshnode/deploy/rollout"
	"meshnode/cmd/meshnode/display/layout"
	"meshnode/cmd/meshnode/display/screen"
	"meshnode/node/portable/api"
	"meshnode/store/spec"
)

func describeVerb() verb {
	return verb{
		name: "describe", aliases: []string{"show", "info", "desc"}, args: "<app>...|all", brief: "show everything about an app",
		more: []string{
			"Values of variables are left out. To see them, use -json, which prints a list with one entry",
			"per app.",
		},
		examples: []string{"meshnode describe api", "meshnode describe api -json"},
		declare: func(fs *flag.FlagSet) action {
			t := declareTarget(fs)
			return func(ctx context.Context, c *console, in input) error {
				return t.with(c, func(client *api.Client) error { return t.describe(ctx, c, client, append(in.args, in.after...)) })
			}
		},
	}
}

func (t *target) describe(ctx context.Context, c *console, client *api.Client, args []string) error {
	apps, err := names(ctx, client, args)
	if err != nil {
		return err
	}
	all := []api.Description{}
	for _, app := range apps {
		d, err := api.Ask(ctx, client, api.OpDescribe, api.None{}, app)
		if err != nil {
			return err
		}
		if d.App.Release == 0 && client.Remote { // a certificate for previews gets only a model of production
			if limit, _ := release.FindLimit(ctx, client); limit != "" {
				return fmt.Errorf("this certificate describes only the previews of %s; see: meshnode preview list", limit)
			}
		}
		c.noteUnheard(d.Unheard, "workers and figures of "+app)
		recheckData(ctx, c, client, &d, app)
		all = append(all, d)
	}
	switch {
	case t.json:
		return c.printJSON(all)
	case len(all) == 0:
		return c.print(noApps)
	}
	var projects api.Projects
	if slices.ContainsFunc(all, func(d api.Description) bool { return d.App.ProjectName() != "" }) {
		projects, _ = api.Ask(ctx, client, api.OpProjects, api.None{}) // without it, origins are less exact
	}
	for i, d := range all {
		if i > 0 {
			if err := c.print(""); err != nil {
				return err
			}
		}
		if err := c.printText(descriptionText(d, findDefinition(d.App, projects))); err != nil {
			return err
		}
	}
	return nil
}

// recheckData replaces the findings of the last scan of the app's data with those of a new one.
func recheckData(ctx context.Context, c *console, client *api.Client, d *api.Description, app string) {
	found, err := api.Ask(ctx, client, api.OpCheckData, api.None{}, app)
	if api.CodeOf(err) == api.CodeForbidden { // a certificate for previews gets the last scan
		return
	}
	if err != nil {
		c.say("meshnode: the data of %s cannot be checked now: %v", app, err)
		return
	}
	isFromLastScan := func(w api.Warning) bool { return w.Code == api.FindingSplitData || w.Code == api.FindingStrandedData }
	d.Warnings = append(slices.DeleteFunc(d.Warnings, isFromLastScan), found...)
}

// descriptionText shows a description as blocks of lines.
func descriptionText(d api.Description, definedBy string) string {
	var b strings.Builder
	b.WriteString(d.App.Name + "\n" + specTable(d) + settingsTable(d.App, definedBy))
	if r := d.Refused; r != nil {
		fmt.Fprintf(&b, "\nrelease %d was refused, and release %d kept running: %s\n", r.Release, r.Kept,
			strings.TrimPrefix(r.Node+": "+r.Reason, ": "))
		for _, line := range r.Tail {
			b.WriteString("    " + screen.Line(line) + "\n")
		}
	}
	var workers []api.WorkerStatus
	for _, n := range d.Nodes {
		workers = append(workers, n.Workers...)
		if n.Progress.State == api.StateFailed || n.Progress.State == api.StateWorking {
			fmt.Fprintf(&b, "\non %s: %s\n", n.Node, rollout.DescribeProgress(n.Progress))
		}
		if n.Progress.Standby != "" {
			fmt.Fprintf(&b, "\nstandby on %s: %s\n", n.Node, screen.Line(n.Progress.Standby))
		}
	}
	sortWorkers(workers)
	if len(workers) > 0 {
		b.WriteString("\n" + workersTable(workers))
	}
	if len(d.Listeners) > 0 {
		t := layout.NewTable("NODE", "LISTENS ON", "STATE", "WHY")
		for _, l := range d.Listeners {
			t.Row(l.Node, l.Addr, l.State, l.Error)
		}
		b.WriteString("\n" + t.String())
	}
	b.WriteString(foldersTable(d) + clientsTable(d) + formatAppTraffic(d.Status))
	if b.WriteString(formatJob(d)); len(d.Exits) > 0 && (d.Job == nil || len(d.Job.Runs) == 0) {
		t := layout.NewTable("ENDED AT", "NODE", ">WORKER", ">RELEASE", "HOW", "WHY")
		for _, e := range d.Exits {
			t.Row(e.Time.UTC().Format(time.DateTime+" UTC"), e.Node, e.Worker, fmt.Sprint(e.Release), exitText(e), e.Reason)
		}
		b.WriteString("\n" + t.String() + formatOlderHint(d.App.Name, "exits", len(d.Exits) >= api.MaxExits))
	}
	return b.String() + warningsText(d.Warnings, 0)
}

func formatJob(d api.Description) string {
	if d.Job == nil {
		return ""
	}
	orNone := func(t time.Time) string {
		if t.IsZero() {
			return "none"
		}
		return utcTime(t)
	}
	text := fmt.Sprintf("\nlast success: %s\nnext run:     %s\n", orNone(d.Job.LastSuccess), orNone(d.Job.Next))
	if len(d.Job.Runs) == 0 {
		return text
	}
	table, command := layout.NewTable("RUN AT", ">TOOK", "NODE", ">RELEASE", "OUTCOME", "WHY"), ""
	for _, r := range d.Job.Runs {
		table.Row(utcTime(r.Start), r.End.Sub(r.Start).Round(100*time.Millisecond).String(), r.Node, fmt.Sprint(r.Release), r.Outcome,
			r.Reason)
		if command == "" && r.Outcome != api.RunSkipped {
			command = fmt.Sprintf("the output of the last run: meshnode logs %s -node %s -since %s -until %s\n", api.ShellQuote(d.App.Name),
				api.ShellQuote(r.Node), r.Start.Format(time.RFC3339), r.End.Add(time.Second).Format(time.RFC3339))
		}
	}
	return text + "\n" + table.String() + command + formatOlderHint(d.App.Name, "runs", len(d.Job.Runs) >= api.MaxRuns)
}

func formatOlderHint(app, what string, isCut bool) string {
	if !isCut {
		return ""
	}
	return fmt.Sprintf("older %s: meshnode events %s -n %d\n", what, api.ShellQuote(app), api.MaxEvents)
}

// foldersTable shows where the files of a deployed app are on each server.
func foldersTable(d api.Description) string {
	t, found := layout.NewTable("NODE", "WHAT", "FOLDER"), false
	for _, n := range d.Nodes {
		if n.Files == nil || n.Files.Folder == "" {
			continue
		}
		t.Row(n.Node, "release", spec.MovePaths(d.App.Dir, spec.InRelease, n.Files.Folder))
		for _, path := range d.App.Bundle.SharedPaths {
			t.Row(n.Node, "shared", n.Files.Shared+"/"+path)
		}
		found = true
	}
	if !found {
		return ""
	}
	return "\n" + t.String()
}

// clientsTable shows what came in where, for an app that does not let everybody in.
func clientsTable(d api.Description) string {
	if d.App.Clients.IsZero() {
		return ""
	}
	t := layout.NewTable("NODE", ">CAME IN AND OPEN", ">CLIENTS", ">OVER LIMIT", ">OVER CLIENT LIMIT", ">BAD HEADER", ">UNTRUSTED")
	for _, n := range d.Nodes {
		c := n.Clients
		t.Row(n.Node, fmt.Sprint(c.Open), fmt.Sprint(c.Clients), fmt.Sprint(c.OverLimit), fmt.Sprint(c.OverClientLimit),
			fmt.Sprint(c.BadHeader), fmt.Sprint(c.Untrusted))
	}
	return "\n" + t.String()
}

func specTable(d api.Description) string {
	a, s := d.App, d.Status
	built := map[string]string{release.BuildAuto: "on a server, because the folder was not ready to run",
		release.BuildOnServer: "on a server, as -build-on asks", release.BuildHere: "before the upload, as -build-on asks"}
	var t layout.Table
	row := func(name, value string) { t.Row("  "+name, value) }
	state := fmt.Sprintf("%d of %s ready", s.Ready, layout.Plural(s.Workers, "worker"))
	if a.Stopped {
		state = "stopped"
	} else if a.IsScheduleOff() && s.Ready == 0 {
		state = "a job; its schedule (" + a.Restart.Cron + ") is off; to turn it on, deploy the stage with -schedules"
	} else if a.Job() && s.Ready == 0 {
		state = "a job, at " + a.Restart.Cron
	}
	row("state", state)
	release := fmt.Sprint(a.Release)
	if s.Rollout != nil {
		release = fmt.Sprintf("%d, replacing %d: %s", a.Release, s.Rollout.Stable, rolloutText(*s.Rollout))
	}
	row("release", release)
	for _, r := range [][2]string{{"project", s.Project}, {"site", strings.Join(s.URLs, " ")}, {"step", s.Step},
		{"replaced by", a.ReplacedBy}, {"detected", d.Kind}, {"built", built[d.BuildOn]},
		{"set by flags", strings.Join(a.Overrides, ", ")}} {
		if r[1] != "" {
			row(r[0], r[1])
		}
	}
	row(programRow(a))
	if b := a.Bundle; b.IsZero() {
		row("folder", a.Dir)
	} else {
		row("folder", spec.MovePaths(a.Dir, spec.InRelease, ".")+" in the release "+
			deployedText(api.Deployed{By: b.By, Revision: b.Revision, Files: b.Files, Bytes: b.Bytes}))
		row("shared paths", layout.ListOrDash(b.SharedPaths))
	}
	row("mode", string(a.Mode))
	if a.Placement.Total > 0 {
		row("workers in the cluster", fmt.Sprintf("%d, %s", a.Placement.Total, formatPlacedServers(a)))
	} else {
		row("workers per node", workersText(a.Workers))
	}
	addScalingRow(row, a)
	addAddressRows(row, d)
	row("variables", layout.ListOrDash(slices.Sorted(maps.Keys(a.Env))))
	if len(a.Process.SecretEnv) > 0 {
		row("secret variables", layout.ListOrDash(slices.Sorted(maps.Keys(a.Process.SecretEnv))))
	}
	row("waits for ready", yesNo(a.WaitReady))
	row("replaced", string(a.Order.Lasting()))
	kill := spec.ChooseKillSeconds(a.Timeouts.Kill, len(a.Listen)+len(a.Learned) > 0 || a.Web.IsSite() || a.Web.IsHTTP())
	row("time limits", fmt.Sprintf("listen %s, drain %s, kill %s",
		layout.HumanSeconds(a.Timeouts.Listen), layout.HumanSeconds(a.DrainSeconds()), layout.HumanSeconds(kill)))
	if a.Namespace != "" {
		row("namespace", a.Namespace)
	}
	row("restarts", fmt.Sprint(s.Restarts))
	row("connections", fmt.Sprint(s.Connections))
	return t.String()
}

func addAddressRows(row func(name, value string), d api.Description) {
	addrs := d.Status.Listen // as they are bound
	if len(addrs) == 0 {
		addrs = d.App.Addresses()
	}
	row("client addresses", layout.ListOrDash(slices.Compact(slices.Sorted(slices.Values(addrs)))))
	if len(d.App.Borrowed) > 0 {
		row("for its project only", layout.ListOrDash(d.App.Borrowed))
	}
}

// findDefinition says what has defined an app. Only deployed projects have a record of that.
func findDefinition(app spec.App, projects api.Projects) string {
	p, _ := projects.Find(app.ProjectName())
	switch {
	case !p.Recorded:
		return "app file or flag"
	case p.Source.File == spec.NoFile:
		return "flag"
	}
	return "app file"
}

// settingsTable shows the settings that differ from their defaults.
func settingsTable(a spec.App, definedBy string) string {
	t, isEmpty := layout.NewTable("SETTING", "ORIGIN", "VALUE"), true
	for _, s := range planning.ListSettings(a, planning.Diff(spec.App{}.WithDefaults(), a), definedBy) {
		if s.Key == "script" || s.Key == "cwd" { // they have rows of their own
			continue
		}
		if s.To == "" || s.Key == "client_ca" { // that is a whole certificate
			s.To = "(not shown)"
		}
		if (s.Key == "instances" || s.Key == "total") && !slices.Contains(a.Overrides, s.Key) { // scale leaves no record
			s.Origin += ", or scale"
		}
		t.Row(s.Key, s.Origin, s.To)
		isEmpty = false
	}
	if isEmpty {
		return ""
	}
	return "\n" + t.String()
}

// programRow names what serves the app's clients.
func programRow(a spec.App) (name, value string) {
	if a.Service.Connect != "" {
		return "connects to", a.Service.Connect
	}
	return "command", commandText(a.Command)
}

func workersText(n int) string {
	if n == 0 {
		return "max (one per CPU core)"
	}
	return fmt.Sprint(n)
}

func yesNo(v bool) string {
	if v {
		return "yes"
	}
	return "no"
}

// commandText shows a command so that it can be pasted into a shell.
func commandText(argv []string) string {
	words := make([]string, len(argv))
	for i, w := range argv {
		words[i] = api.ShellQuote(spec.MovePaths(w, spec.InRelease, "."))
	}
	return strings.Join(words, " ")
}

func exitText(e api.Exit) string {
	if e.Signal != "" {
		return e.Signal
	}
	return fmt.Sprintf("code %d", e.Code)
}
