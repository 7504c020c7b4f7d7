package cli

import (
	"context"
	"flag"

	"meshnode/cmd/meshnode/deploy/rollout"
	"meshnode/node/portable/api"
)

func promoteVerb() verb {
	return verb{
		name: "promote", args: "<project|app>...|all", brief: "finish a canary: roll its release out everywhere",
		more: []string{
			"Until then the other workers run the previous release, and meshnode rollback ends the canary.",
			"Apps that were deployed together are promoted together.",
		},
		examples: []string{"meshnode promote api"},
		declare: func(fs *flag.FlagSet) action {
			// changeNamed runs the operation on each app or project named on the command line.
			return changeNamed(declareChange(fs), &fileFlags{}, appVerb{
				takesProject: true,
				Operation: rollout.Operation{Send: func(ctx context.Context, client *api.Client, name string) (api.Change, error) {
					return api.Ask(ctx, client, api.OpPromote, api.None{}, name)
				}},
			})
		},
	}
}
