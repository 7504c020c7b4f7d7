package cli

import (
	"context"
	"flag"

	"meshnode/cmd/meshnode/deploy/rollout"
	"meshnode/node/portable/api"
)

func stopVerb() verb {
	return verb{
		name: "stop", args: "<app|namespace|/regex/|file>...|all", brief: "stop an app's workers and keep the app",
		more:     []string{"Open connections may finish first, up to the app's drain timeout."},
		examples: []string{"meshnode stop api", "meshnode start api"},
		declare: func(fs *flag.FlagSet) action {
			fs.Bool("watch", false, ignoredPM2Usage) // PM2's, to watch no longer either: a stopped app is not watched here
			return changeNamed(declareChange(fs), declareFile(fs, "env"), appVerb{
				Operation: rollout.Operation{Send: sendStop},
				wording: wording{done: func(o rollout.Outcome) string {
					return o.App + ": stopped; start it again with: meshnode start " + api.ShellQuote(o.App)
				}},
			})
		},
	}
}

func sendStop(ctx context.Context, client *api.Client, name string) (api.Change, error) {
	return api.Ask(ctx, client, api.OpStop, api.None{}, name)
}
