package cli

import (
	"context"
	"flag"

	"meshnode/cmd/meshnode/rollout"
	"meshnode/node/api"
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
			return renew(fs, spec.OrderStopFirst, appVerb{
				Operation: rollout.Operation{Send: func(ctx context.Context, client *api.Client, name string) (api.Change, error) {
					return api.Ask(ctx, client, api.OpReload, api.ReloadRequest{Order: spec.OrderStopFirst}, name)
				}},
				sparesSteps: true,
			})
		},
	}
}
