package cli

import (
	"context"
	"flag"

	"meshnode/cmd/meshnode/deploy/rollout"
	"meshnode/node/portable/api"
)

func deleteVerb() verb {
	return verb{
		name: "delete", aliases: []string{"del", "rm"}, args: "<app|namespace|/regex/|file>...|all",
		brief: "stop an app's workers and remove the app",
		more: []string{
			"Open connections may finish first, up to the app's drain timeout. Its files and secrets are",
			"kept, and it gets them back if you deploy or start it again.",
		},
		examples: []string{"meshnode delete api"},
		declare: func(fs *flag.FlagSet) action {
			f, file := declareChange(fs), declareFile(fs, "env")
			withSecrets := fs.Bool("secrets", false, "delete its secret variables too; also for an app that is deleted already")
			return func(ctx context.Context, c *console, in input) error {
				v := appVerb{takesReplaced: true, Operation: rollout.Operation{Send: sendDelete},
					wording: wording{done: func(o rollout.Outcome) string { return o.App + ": deleted" }}}
				if *withSecrets {
					v.Send, v.takesDeleted = sendPurge, true
				}
				return changeNamed(f, file, v)(ctx, c, in)
			}
		},
	}
}

func sendPurge(ctx context.Context, client *api.Client, name string) (api.Change, error) {
	return api.Ask(ctx, client, api.OpPurge, api.None{}, name)
}

func sendDelete(ctx context.Context, client *api.Client, name string) (api.Change, error) {
	err := client.CheckVersion(ctx) // an earlier version would not keep the secrets
	if err != nil {
		return api.Change{}, err
	}
	return api.Ask(ctx, client, api.OpDelete, api.None{}, name)
}
