package cli

import (
	"flag"
	"strings"

	"meshnode/cmd/meshnode/display/layout"
	"meshnode/node/portable/config"
)

type commandGroup struct{ title, names string }

// commandGroups returns the sections in display order. The daily commands must come first.
func commandGroups() []commandGroup {
	return []commandGroup{
		{"Daily commands", "init deploy rollback status logs events dashboard describe exec change scale reload"},
		{"Apps", "start stop restart delete list releases promote preview db data env serve run signal reset pid purge"},
		{"App files", "validate plan apply import"},
		{"Diagnosis", "doctor routes top explain audit flush reloadLogs"},
		{"Servers", "server members drain leave force-leave token admit"},
		{"One server", "startup unstartup isolate upgrade kill"},
		{"Cluster", "set cert host snapshot recover keygen key"},
		{"Access", "context operator whoami"},
		{"Other", "help version completion jlist save resurrect"},
	}
}

// helpOverview prints the top-level help. To fit one screen, it describes only the daily commands unless all is set.
func (c *console) helpOverview(all bool) error {
	var b strings.Builder
	b.WriteString(`meshnode runs apps on every core of every server, and balances their traffic.

  meshnode <command> [flags] ...  talk to the cluster
  meshnode [flags]                run this server's node in the foreground
`)
	var others layout.Table
	for i, group := range commandGroups() {
		if i > 0 && !all {
			others.Row("  "+group.title+":", group.names)
			continue
		}
		var t layout.Table
		for name := range strings.FieldsSeq(group.names) {
			v, _ := findVerb(name)
			t.Row("  "+strings.Join(append([]string{v.name}, v.shortForms()...), ", "), v.brief)
		}
		b.WriteString("\n" + group.title + ":\n" + t.Wrapped(c.width).String())
	}
	if all {
		fs := flag.NewFlagSet("", flag.ContinueOnError)
		config.NewFlags(fs)
		b.WriteString("\nFlags of the node (also MESHNODE_<FLAG>, and a key of the settings file):\n" + flagHelp(fs, flagNames(fs),
			c.width))
	} else {
		b.WriteString("\nMore commands:\n" + others.Wrapped(c.width).String())
	}
	b.WriteString(`
Examples:
  meshnode server add root@web-1  set up a server over SSH
  meshnode -join 10.0.0.1         on a server: join; -temporary for a busy hour
  meshnode deploy                 run the app of this folder on every server

Help on a command: meshnode help <command>
`)
	if !all {
		b.WriteString("All commands with descriptions, and the node's flags: meshnode help -all\n")
	}
	return c.printText(b.String())
}
