package cli

import "flag"

func reloadVerb() verb {
	return verb{
		name: "reload", aliases: []string{"startOrReload", "startOrGracefulReload", "gracefulReload"},
		args: "<app|namespace|/regex/|file>...|all", brief: "replace an app's workers in waves, without losing a connection",
		more: []string{
			"One worker is replaced first, then several at a time (see -wave). A worker stops getting new",
			"connections before it is told to stop. If a new worker fails to get ready on any server, all",
			"servers keep the previous release or roll back to it, and the exit code is 2.",
			"Given an app file, it applies the file and reloads all its apps, changed or not. Without -env",
			"they keep their environment; -env default selects none.",
		},
		examples: []string{"meshnode reload api", "meshnode reload all", "meshnode reload ecosystem.config.js -env production"},
		declare: func(fs *flag.FlagSet) action {
			return renew(fs, "")
		},
	}
}
