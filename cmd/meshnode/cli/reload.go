package cli

import "flag"

func reloadVerb() verb {
	return verb{
		name: "reload", aliases: []string{"startOrReload", "startOrGracefulReload", "gracefulReload"},
		args: "<app|namespace|/regex/|file>...|all", brief: "replace an app's workers in waves, without losing a connection",
		more: []string{
			"One worker proves the release, then more change at a time (see -wave). A worker gets no new",
			"connections before it is told to stop. If a new one does not get ready on any one server, all",
			"servers keep the former release or go back to it, and the exit code is 2.",
			"Given an app file, it applies the file and reloads all its apps, changed or not. Without -env",
			"they keep their environment; -env default selects none.",
		},
		examples: []string{"meshnode reload api", "meshnode reload all", "meshnode reload ecosystem.config.js -env production"},
		declare: func(fs *flag.FlagSet) action {
			return renew(fs, "")
		},
	}
}
