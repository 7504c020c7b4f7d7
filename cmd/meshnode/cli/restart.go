package cli

import (
	"flag"

	"meshnode/store/spec"
)

func restartVerb() verb {
	return verb{
		name: "restart", aliases: []string{"startOrRestart"}, args: "<app|namespace|/regex/|file>...|all",
		brief: "stop an app's workers and start new ones",
		more: []string{
			"Each old worker ends before its successor starts, except the last ready one of a server. To",
			"lose no connection, use reload.",
			"Given an app file, it applies the file and restarts all its apps, changed or not. Without -env",
			"they keep their environment; -env default selects none.",
		},
		examples: []string{"meshnode restart api"},
		declare: func(fs *flag.FlagSet) action {
			return renew(fs, spec.OrderStopFirst)
		},
	}
}
