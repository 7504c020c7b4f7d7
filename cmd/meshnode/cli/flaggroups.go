package cli

import (
	"flag"
	"slices"
	"strings"

	"meshnode/node/portable/appfile"
)

type flagGroup struct {
	title string
	names string // space-separated, in display order; empty = all remaining flags, sorted
}

const commonStartFlags = "name i port env cwd max-memory-restart cron-restart watch only "

func startFlagGroups() []flagGroup {
	return appFlagGroups(commonStartFlags+"replace", "This command")
}

func runFlagGroups() []flagGroup {
	return appFlagGroups(commonStartFlags+"join", "The node")
}

func deployFlagGroups() []flagGroup {
	return appFlagGroups("name i host env secret-env shared build build-on canary stage preview only dry-run", "This command")
}

func appFlagGroups(common, restTitle string) []flagGroup {
	return addUngroupedFlags(appfile.Options(), []flagGroup{
		{"Common flags", common},
		{"Program and user", "name cwd interpreter node-args execute-command source-map-support user group namespace no-autostart"},
		{"Variables", "env secret-env filter-env instance-var increment-var"},
		{"Placement", "i total pinned on-node on-zone on-tag"},
		{"Databases and other services", "serves connect"},
		{"Load balancing", "port mode policy concurrency max-connections soft-limit queue queue-timeout no-retry no-confine slow-start"},
		{"Sites", "host path protocol tls sticky root assets keep-assets max-body"},
		{"Limits on clients", "limit-connections limit-per-client proxy-protocol trusted-proxy send-proxy"},
		{"Rollouts and stops",
			"order wave wait-ready listen-timeout watch-time drain-timeout kill-timeout stop-signal shutdown-with-message no-treekill"},
		{"Restarts", "health no-autorestart max-memory-restart cron-restart stop-exit-codes max-restarts min-uptime restart-delay " +
			"exp-backoff-restart-delay watch ignore-watch watch-delay"},
		{"Logs", "output error log time log-date-format log-type merge-logs disable-logs"},
		{restTitle, ""},
	})
}

// addUngroupedFlags adds each app flag that no group lists to the group of the preceding option.
func addUngroupedFlags(options []appfile.Option, groups []flagGroup) []flagGroup {
	last := 1
	for _, o := range options {
		name, _, _ := strings.Cut(o.Flags, " ")
		i := slices.IndexFunc(groups, func(g flagGroup) bool { return slices.Contains(strings.Fields(g.names), name) })
		switch {
		case i > 0: // group 0, "Common flags", never gets additions
			last = i
		case i < 0 && name != "":
			groups[last].names += " " + name
		}
	}
	return groups
}

// formatFlagGroups returns the help for the flags of fs, wrapped to the terminal's width. A nil listGroups means a single group.
func formatFlagGroups(fs *flag.FlagSet, listGroups func() []flagGroup, width int) string {
	var b strings.Builder
	var shown []string
	groups := []flagGroup{{"Flags", ""}}
	if listGroups != nil {
		groups = listGroups()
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
