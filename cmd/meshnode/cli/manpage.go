package cli

import (
	"flag"
	"fmt"
	"strings"

	"meshnode/cmd/meshnode/servers/systemd"
	"meshnode/node/portable/config"
)

// manPage renders the whole help in man(7) format. It omits the date, so the page is reproducible for a version.
func manPage(version string) string {
	var b strings.Builder
	line := func(words ...string) { b.WriteString(strings.Join(words, "") + "\n") }
	line(`.TH MESHNODE 1 "" "meshnode `, escapeRoff(version), `"`)
	line(".SH NAME\nmeshnode \\- run apps on every core of every server, and balance their traffic")
	line(".SH SYNOPSIS\n.B meshnode\n[flags]\n.br\n.B meshnode\n.I command\n[flags] ...")
	line(".SH DESCRIPTION\nWithout a command, meshnode runs this server's node in the foreground. A command talks to the node " +
		"that runs on this server.")
	line(".SH FLAGS OF THE NODE\nEach is also a variable MESHNODE_<FLAG>, and a key of the settings file.")
	fs := flag.NewFlagSet("", flag.ContinueOnError)
	config.NewFlags(fs)
	writeManFlags(&b, fs)
	line(".SH COMMANDS")
	for _, v := range verbs() {
		line(".SS ", escapeRoff(strings.TrimSpace("meshnode "+v.name+" "+v.args)))
		line(escapeRoff(upperFirst(v.brief)), ".")
		for i, helpLine := range v.more {
			if strings.HasPrefix(helpLine, " ") || (i > 0 && strings.HasPrefix(v.more[i-1], " ")) {
				line(".br") // keep each indented example on its own line
			}
			line(escapeRoff(helpLine))
		}
		if len(v.aliases) > 0 {
			line(".br\nAlso: ", escapeRoff(strings.Join(v.aliases, ", ")))
		}
		fs := flag.NewFlagSet("", flag.ContinueOnError)
		v.declare(fs)
		writeManFlags(&b, fs)
		line(".PP\nExamples:\n.PP\n.nf")
		for _, example := range v.examples {
			line(escapeRoff("  " + example))
		}
		line(".fi")
	}
	line(".SH EXIT STATUS")
	for code, meaning := range []string{exitDone: "done", exitFailed: "failed",
		exitRefused: "refused or rolled back: the previous state remains"} {
		line(fmt.Sprintf(".TP\n%d\n%s", code, meaning))
	}
	line(".SH FILES")
	for _, f := range []struct{ path, description string }{
		{systemd.DataDir, "data folder of a node that root or a service runs"},
		{systemd.EnvFile, "flags of the service, as variables"},
	} {
		line(".TP\n.I ", escapeRoff(f.path), "\n", f.description)
	}
	return b.String()
}

func writeManFlags(b *strings.Builder, fs *flag.FlagSet) {
	for _, row := range flagRows(fs, flagNames(fs)) {
		fmt.Fprintf(b, ".TP\n.B %s\n%s\n", escapeRoff(row.head), escapeRoff(row.usage))
	}
}

// escapeRoff escapes text so that roff prints it literally, with ASCII dashes and quotes that can be pasted into a shell.
func escapeRoff(text string) string {
	text = strings.NewReplacer(`\`, `\e`, "-", `\-`, `"`, `\(dq`, "'", `\(aq`, "`", `\(ga`, "^", `\(ha`, "~", `\(ti`).Replace(text)
	if strings.HasPrefix(text, ".") {
		return `\&` + text
	}
	return text
}
