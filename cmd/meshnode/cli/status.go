package cli

import (
	"context"
	"flag"
	"fmt"
	"slices"
	"strings"
	"time"

	"meshnode/cmd/meshnode/display/layout"
	"meshnode/cmd/meshnode/display/top"
	"meshnode/node/portable/api"
	"meshnode/node/portable/config"
)

func statusVerb() verb {
	return verb{
		name: "status", brief: "show servers, apps and what needs attention",
		examples: []string{"meshnode status", "meshnode status -node web-2", "meshnode status -json"},
		declare: func(fs *flag.FlagSet) action {
			t, node := declareTarget(fs), declareNode(fs)
			return func(ctx context.Context, c *console, in input) error {
				if err := in.noArgs(); err != nil {
					return err
				}
				status, err := t.status(ctx, c, *node)
				switch {
				case err != nil:
					return err
				case t.json:
					return c.printJSON(status)
				}
				return c.printScreen(statusText(status, c.width), len(status.Warnings), "warning")
			}
		},
	}
}

func declareNode(fs *flag.FlagSet) *string {
	return fs.String("node", "", "show only the server with this `name`")
}

// status asks for the cluster, and keeps only the member called node where that is not empty.
func (t *target) status(ctx context.Context, c *console, node string) (api.Status, error) {
	var status api.Status
	err := t.with(c, func(client *api.Client) error {
		var err error
		if status, err = api.Ask(ctx, client, api.OpStatus, api.None{}); err != nil || node == "" {
			return err
		}
		if err := knownNode(status, node); err != nil {
			return err
		}
		status.Members = slices.DeleteFunc(status.Members, func(m api.MemberStatus) bool { return m.Node != node })
		return nil
	})
	return status, err
}

// knownNode refuses the name of a node that is no member.
func knownNode(status api.Status, node string) error {
	var known []string
	for _, m := range status.Members {
		if m.Node == node {
			return nil
		}
		known = append(known, m.Node)
	}
	if near := config.Nearest(node, known); near != "" {
		return fmt.Errorf("there is no node %q; did you mean %s?", node, near)
	}
	return fmt.Errorf("there is no node %q; there are %s", node, strings.Join(known, ", "))
}

// statusText is the one screen. On a terminal, which is width columns wide, what needs attention comes first, and no line is wider. Where width is 0 it
// is read by a program, or kept: then all of it is there, in the order that it always had.
func statusText(s api.Status, width int) string {
	var b strings.Builder
	warnings := warningsText(s.Warnings, width) + doctorHint(s)
	if width > 0 && warnings != "" {
		b.WriteString(strings.TrimPrefix(warnings, "\n") + "\n")
	}
	b.WriteString(headText(s, width))
	if len(s.Members) > 0 {
		b.WriteString("\n" + membersTable(s.Members, width))
	}
	if len(s.Apps) == 0 {
		b.WriteString("\n" + noApps + "\n")
	} else {
		apps, previews := foldPreviews(s.Apps)
		b.WriteString("\n" + appsTable(apps, width) + previews + formatTrafficTable(apps, width))
		for _, a := range s.Apps {
			if a.Rollout != nil {
				what := fmt.Sprintf("%s: release %d -> %d, %s", a.App, a.Rollout.Stable, a.Release, rolloutText(*a.Rollout))
				b.WriteString(strings.Join(layout.Wrap(what, width-2), "\n  ") + "\n")
			}
		}
	}
	if len(s.ListReplications())+len(s.Projects) > 0 {
		b.WriteString("\n")
	}
	for _, state := range s.ListReplications() {
		b.WriteString(layout.WrapAfter(state.Name()+" ", describeReplication(state), width))
	}
	for _, risk := range s.Projects {
		b.WriteString(strings.Join(layout.Wrap(risk.Verdict, width-2), "\n  ") + "\n")
	}
	for _, d := range s.Deployments {
		b.WriteString(strings.Join(layout.Wrap(summarizeDeployment(d), width-2), "\n  ") + "\n")
	}
	if width == 0 {
		b.WriteString(warnings)
	}
	return b.String()
}

// doctorHint leads to what looks further, where something is between servers.
func doctorHint(s api.Status) string {
	away := func(m api.MemberStatus) bool { return m.Status != "left" && (m.Status != "alive" || m.Uptime == 0) } // or it does not answer
	if len(s.Warnings) == 0 || s.Cluster != "" && s.Quorum && !slices.ContainsFunc(s.Members, away) {
		return ""
	}
	return "  To check the network between servers: meshnode doctor\n"
}

// headText is about the cluster as a whole: on a terminal in as few lines as it takes.
func headText(s api.Status, width int) string {
	quorum := "yes"
	if !s.Quorum {
		quorum = "no: nothing can be changed, and apps with total: 1 stop; the others are served as before"
	}
	var head layout.Table
	head.Row("cluster", layout.OrDash(s.Cluster))
	head.Row("leader", layout.OrDash(s.Leader))
	head.Row("quorum", quorum)
	head.Row("index", fmt.Sprint(s.Index))
	for _, a := range s.Addresses {
		head.Row("address", formatAddress(a))
	}
	if width == 0 {
		if s.Capacity != nil {
			return head.String() + "capacity " + s.Capacity.String() + "\n" // a row would move the others' columns
		}
		return head.String()
	}
	var lines []string
	for _, l := range head.Rows() {
		last, part := len(lines)-1, strings.Join(l, " ")
		if last >= 0 && layout.Columns(lines[last]+"   "+part) <= width {
			lines[last] += "   " + part
		} else {
			lines = append(lines, part)
		}
	}
	if s.Capacity != nil {
		return strings.Join(lines, "\n") + "\n" + layout.WrapAfter("capacity ", s.Capacity.String(), width)
	}
	return strings.Join(lines, "\n") + "\n"
}

// warningsText lists warnings under a title.
func warningsText(all []api.Warning, width int) string {
	if len(all) == 0 {
		return ""
	}
	return "\nWarnings:\n" + remedied(all, width)
}

// remedied lists what is wrong, each with its remedy below, broken into lines for a terminal that is width columns wide.
func remedied(all []api.Warning, width int) string {
	var b strings.Builder
	hang := func(prefix, text string) { b.WriteString(layout.WrapAfter(prefix, text, width)) }
	for _, w := range all {
		hang("  ", w.What)
		if extent := top.DescribeExtent(w, time.UTC); extent != "" {
			hang("    ", w.Severity+", "+extent)
		}
		if w.Remedy != "" {
			hang("    -> ", w.Remedy)
		}
	}
	return b.String()
}

const noApps = "no apps yet; in your app's folder, run: meshnode deploy"

// membersTable lists servers; on a terminal those that need attention come first.
func membersTable(members []api.MemberStatus, width int) string {
	if width > 0 {
		members = urgentFirst(members, func(m api.MemberStatus) bool { return m.Status != "alive" })
	}
	t := layout.NewTable("NODE", "ADDR", "STATUS", "ROLE", ">LOAD", ">CONNS", ">FWD IN", ">FWD OUT", ">CORES", "VERSION", ">UPTIME",
		"TRUSTED")
	for _, m := range members {
		if m.Status == "failed" || m.Status == "left" || m.Uptime == 0 { // what it last said of itself holds no longer, or it says nothing
			t.Row(m.Node, m.Addr, top.FormatStatus(m), top.FormatRole(m), "-", "-", "-", "-", fmt.Sprint(m.Cores),
				layout.OrDash(api.ShortVersion(m.Version)),
				"-", trustedText(m.Trusted))
			continue
		}
		t.Row(m.Node, m.Addr, m.Status, top.FormatRole(m), layout.HumanShare(m.Load), fmt.Sprint(m.Connections),
			fmt.Sprint(m.ForwardedIn),
			fmt.Sprint(m.ForwardedOut), fmt.Sprint(m.Cores), layout.OrDash(api.ShortVersion(m.Version)), layout.HumanDuration(m.Uptime),
			trustedText(m.Trusted))
	}
	return t.Fit(width, "TRUSTED", "FWD IN", "FWD OUT", "CORES", "VERSION", "ADDR", "UPTIME").String()
}

// trustedText says since when a server has the cluster key, and how it got it.
func trustedText(t *api.Trusted) string {
	if t == nil {
		return "-"
	}
	return t.Since.UTC().Format(time.DateOnly) + " " + t.By
}

// appsTable lists apps; on a terminal those that need attention come first.
func appsTable(apps []api.AppStatus, width int) string {
	if width > 0 {
		apps = urgentFirst(apps, func(a api.AppStatus) bool { return !a.Stopped && a.Ready+a.Ended < a.Workers })
	}
	head := []string{"APP", ">RELEASE", "LISTEN", "READY", ">RESTARTS", ">CONNS"}
	if slices.ContainsFunc(apps, func(a api.AppStatus) bool { return a.Project != "" || len(a.URLs) > 0 }) {
		head = append(head, "PROJECT", "SITE")
	}
	t, hint := layout.NewTable(head...), ""
	for _, a := range apps {
		ready := top.FormatWorkers(a)
		site := layout.ListOrDash(a.URLs[:min(len(a.URLs), 1)])
		if len(a.URLs) > 1 {
			site += fmt.Sprintf(" +%d", len(a.URLs)-1)
			hint = "all addresses of a site: meshnode describe APP\n"
		}
		t.Row([]string{a.App, fmt.Sprint(a.Release), layout.ListOrDash(a.Listen), ready, fmt.Sprint(a.Restarts), fmt.Sprint(a.Connections),
			layout.OrDash(a.Project), site}[:len(head)]...)
	}
	return t.Fit(width, "CONNS", "RESTARTS", "PROJECT").String() + hint
}

// urgentFirst returns a list with those before the others that are meant, each group in its order.
func urgentFirst[T any](all []T, meant func(T) bool) []T {
	out := slices.Clone(all)
	slices.SortStableFunc(out, func(a, b T) int {
		switch {
		case meant(a) == meant(b):
			return 0
		case meant(a):
			return -1
		}
		return 1
	})
	return out
}
