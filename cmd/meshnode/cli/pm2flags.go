package cli

import (
	"context"
	"flag"
	"slices"
	"strings"
)

// pm2Flag is a flag of "pm2 start" that meshnode accepts but ignores, so that existing deploy scripts keep working.
type pm2Flag struct {
	names    string // space-separated, long name first
	hasValue bool
	hint     string // what to use instead; may be empty
}

func pm2Flags() []pm2Flag {
	const monitoring = "for load, memory and connections: meshnode list, or /metrics"
	return []pm2Flag{
		{names: "sort", hasValue: true}, {names: "parallel", hasValue: true}, {names: "daemon"},
		{names: "no-vizion"}, {names: "no-pmx"}, {names: "no-automation"}, {names: "disable-source-map-support"}, {names: "disable-trace"},
		{names: "wait-ip"}, {names: "hp", hasValue: true},
		{names: "trace", hint: monitoring}, {names: "v8", hint: monitoring}, {names: "event-loop-inspector", hint: monitoring},
		{names: "deep-monitoring", hint: monitoring},
		{names: "update-env a", hint: "workers get the variables of -env and -secret-env, and the node's own"},
		{names: "force f", hint: "for more workers: -i; to replace the existing app: -replace"},
		{names: "pid p", hasValue: true, hint: "no pid file is written; use: meshnode pid <app>"},
		{names: "write w", hint: "to see the app as a file: meshnode describe <app> -json"},
		{names: "ext", hasValue: true, hint: "-watch covers all files except those in -ignore-watch"},
		{names: "no-daemon", hint: "for a node in the foreground: meshnode run"},
		{names: "attach", hint: "to follow what it prints: meshnode logs -f <app>"},
		{names: "service-name", hasValue: true, hint: "to start with the server: meshnode startup"},
		{names: "container"}, {names: "fresh"}, {names: "dist"}, {names: "dockerdaemon"}, {names: "image-name", hasValue: true},
		{names: "node-version", hasValue: true},
	}
}

// ignoredPM2Usage is the usage text of ignored flags. Help hides the flags that have it.
const ignoredPM2Usage = "PM2's, without a meaning here"

func withPM2Flags(fs *flag.FlagSet, act action) action {
	declarePM2Flags(fs)
	return func(ctx context.Context, c *console, in input) error {
		warnOfPM2Flags(c, fs)
		return act(ctx, c, in)
	}
}

func declarePM2Flags(fs *flag.FlagSet) {
	for _, f := range pm2Flags() {
		for name := range strings.FieldsSeq(f.names) {
			switch {
			case fs.Lookup(name) != nil:
			case f.hasValue:
				fs.String(name, "", ignoredPM2Usage)
			default:
				fs.Bool(name, false, ignoredPM2Usage)
			}
		}
	}
}

// quietFlags lists PM2's flags for less output, valid before or after any command. They are silently ignored: meshnode prints little.
func quietFlags() []string { return []string{"silent", "s", "mini-list", "m", "no-color"} }

func trimLeadingQuietFlags(args []string) []string {
	for i, arg := range args {
		if !strings.HasPrefix(arg, "-") {
			return args[i:]
		}
		if !slices.Contains(quietFlags(), strings.TrimLeft(arg, "-")) {
			break
		}
	}
	return args
}

func declareQuietFlags(fs *flag.FlagSet) {
	for _, name := range quietFlags() {
		if fs.Lookup(name) == nil {
			fs.Bool(name, false, ignoredPM2Usage)
		}
	}
}

// fillOptionalValues appends "=" to bare flags whose value is optional in PM2. Otherwise they would consume the next flag.
func fillOptionalValues(fs *flag.FlagSet, args []string) []string {
	if fs.Lookup("filter-env") == nil {
		return args
	}
	args = slices.Clone(args)
	for i, arg := range args {
		if arg == "--" {
			break
		}
		noValue := i+1 == len(args) || (len(args[i+1]) > 1 && args[i+1][0] == '-')
		if noValue && slices.Contains([]string{"-l", "-log", "--log", "-filter-env", "--filter-env"}, arg) {
			args[i] += "="
		}
	}
	return args
}

func warnOfPM2Flags(c *console, fs *flag.FlagSet) {
	fs.Visit(func(given *flag.Flag) {
		i := slices.IndexFunc(pm2Flags(), func(f pm2Flag) bool { return slices.Contains(strings.Fields(f.names), given.Name) })
		switch {
		case i < 0 || given.Usage != ignoredPM2Usage:
		case pm2Flags()[i].hint == "":
			c.say("warning: -%s has no meaning here", given.Name)
		default:
			c.say("warning: -%s has no meaning here; %s", given.Name, pm2Flags()[i].hint)
		}
	})
}
