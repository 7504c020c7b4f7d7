package cli

import (
	"context"
	"flag"
	"slices"
	"strings"
)

// wordVerb is a word of PM2's that has nothing to do here, with its other words behind it. It says why, and what does it in its place.
func wordVerb(name, brief, says string) verb {
	words := strings.Fields(name)
	return verb{
		name: words[0], aliases: words[1:], brief: brief, examples: []string{"meshnode " + words[0]},
		declare: func(fs *flag.FlagSet) action {
			fs.Bool("force", false, ignoredPM2Usage)
			return func(_ context.Context, c *console, in input) error {
				if err := in.noArgs(); err != nil {
					return err
				}
				return c.print("%s", says)
			}
		},
	}
}

func saveVerb() verb {
	return wordVerb("save dump", "for PM2 compatibility; apps are always saved",
		"everything is saved already: apps are stored on the servers' disks, and survive a reboot")
}

func resurrectVerb() verb {
	return wordVerb("resurrect", "for PM2 compatibility; apps always start with the node",
		"nothing to do: apps come back by themselves when the node starts; to have it start with the server: meshnode startup")
}

// elsewhere says what to use in the place of words of PM2's, and of other programs', that are no verbs here. None of them leads to a verb that ends
// something.
func elsewhere(word string) string {
	for _, e := range []struct{ words, says string }{
		{"imonit monitor unmonitor htop", "to see how the apps are doing: meshnode top, or meshnode dashboard"},
		{"plus register link unlink login logout open report", "to check the cluster: meshnode status; for Prometheus, use /metrics"},
		{"pull forward backward", "to bring new files to the servers: meshnode deploy; to go back: meshnode rollback"},
		{"install uninstall module:install module:uninstall module:update module:generate package publish module:publish autoinstall install-otel uninstall-otel",
			"there are no modules; log files rotate automatically, and /metrics is built in"},
		{"logrotate", "log files rotate automatically; to configure that, set log_rotate in the app file"},
		{"update updatePM2 deepUpdate", "to switch to another version of meshnode: meshnode upgrade <binary>"},
		{"get conf config multiset unset", "to see and change settings of the cluster: meshnode set; those of an app are in its file"},
		{"id ids", "the ids of apps are in: meshnode list"},
		{"ping health", "to see whether the node responds: meshnode status"},
		{"send attach trigger", "workers take no input; to follow what they print: meshnode logs -f <app>; to send a signal: meshnode signal"},
		{"inspect profile:cpu profile:mem", "start the app with -node-args --inspect, or see: meshnode describe <app>"},
		{"slist sysinfos", "for scripts, use meshnode list -json or meshnode status -json"},
		{"cleardump", "nothing is dumped: the cluster keeps its apps by itself; to see them: meshnode list"},
		{"create", "to write an app file: meshnode init -yaml"},
		{"examples", "for examples of each command: meshnode help <command>"},
		{"node nodes servers", "to see the servers: meshnode members"},
		{"apps processes", "to see the apps: meshnode list"},
	} {
		if slices.ContainsFunc(strings.Fields(e.words), func(w string) bool { return strings.EqualFold(w, word) }) {
			return e.says
		}
	}
	return ""
}

// ending are the verbs that end or forget something: a slip of the keyboard must never lead to one of them.
func ending() []string {
	return []string{"stop", "delete", "leave", "force-leave", "kill", "recover", "flush", "unstartup"}
}
