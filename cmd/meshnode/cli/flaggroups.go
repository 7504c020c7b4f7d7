package cli

import (
	"flag"
	"slices"
	"strings"

	"meshnode/node/appfile"
)

// flagGroup is what help lists together, in this order.
type flagGroup struct {
	title string
	names string // of flags, between blanks; empty = all that no group before it has, by the alphabet
}

const startFlagsInUse = "name i port env cwd max-memory-restart cron-restart watch only "

// startGroups are the flags of start: first the ten that people use, then the rest by subject.
func startGroups() []flagGroup {
	return appGroups(startFlagsInUse+"replace", "This command")
}

// runGroups are those of run, which takes the node's flags too.
func runGroups() []flagGroup {
	return appGroups(startFlagsInUse+"join", "The node")
}

// deployGroups are those of deploy.
func deployGroups() []flagGroup {
	return appGroups("name i host env secret-env shared build build-on canary stage only dry-run", "This command")
}

// appGroups are the flags of an app by subject. The common ones come first, and rest is the title of the command's own.
func appGroups(common, rest string) []flagGroup {
	return withNew(appfile.Options(), []flagGroup{
		{"Common flags", common},
		{"Program and user", "name cwd interpreter node-args execute-command source-map-support user group namespace no-autostart"},
		{"Variables", "env secret-env filter-env instance-var increment-var"},
		{"Placement", "i total pinned on-node on-zone on-tag"},
		{"Databases and other services", "serves connect"},
		{"Load balancing", "port mode policy concurrency max-connections soft-limit queue queue-timeout no-retry slow-start"},
		{"Sites", "host path protocol tls sticky root assets keep-assets max-body"},
		{"Limits on clients", "limit-connections limit-per-client proxy-protocol trusted-proxy send-proxy"},
		{"Rollouts and stops",
			"order wave wait-ready listen-timeout watch-time drain-timeout kill-timeout stop-signal shutdown-with-message no-treekill"},
		{"Restarts", "health no-autorestart max-memory-restart cron-restart stop-exit-codes max-restarts min-uptime restart-delay " +
			"exp-backoff-restart-delay watch ignore-watch watch-delay"},
		{"Logs", "output error log time log-date-format log-type merge-logs disable-logs"},
		{rest, ""},
	})
}

// withNew adds the flags of an app that no group names, each to the group of the one before it in the table of options.
func withNew(options []appfile.Option, groups []flagGroup) []flagGroup {
	last := 1
	for _, o := range options {
		name, _, _ := strings.Cut(o.Flags, " ")
		at := slices.IndexFunc(groups, func(g flagGroup) bool { return slices.Contains(strings.Fields(g.names), name) })
		switch {
		case at > 0: // the first are the most used ones of all subjects
			last = at
		case at < 0 && name != "":
			groups[last].names += " " + name
		}
	}
	return groups
}

// grouped lists the flags of fs under the titles of their groups; without any, under one. On a terminal no line is wider than width.
func grouped(fs *flag.FlagSet, by func() []flagGroup, width int) string {
	var b strings.Builder
	var shown []string
	groups := []flagGroup{{"Flags", ""}}
	if by != nil {
		groups = by()
	}
	for _, g := range groups {
		names := strings.Fields(g.names)
		if g.names == "" {
			names = flagNames(fs)
		}
		names = slices.DeleteFunc(names, func(name string) bool { return slices.Contains(shown, name) })
		shown = append(shown, names...)
		if text := flagHelp(fs, names, width); text != "" {
			b.WriteString("\n" + g.title + ":\n" + text)
		}
	}
	return b.String()
}
