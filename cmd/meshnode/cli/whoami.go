package cli

import (
	"cmp"
	"context"
	"flag"
	"fmt"

	"meshnode/node/portable/api"
)

func whoamiVerb() verb {
	return verb{
		name: "whoami", brief: "show your name and role in the cluster",
		more:     []string{"The audit log records your changes under this name."},
		examples: []string{"meshnode whoami", "meshnode whoami -addr web1:7946 -cert alice.pem"},
		declare: func(fs *flag.FlagSet) action {
			t := declareTarget(fs)
			return func(ctx context.Context, c *console, in input) error {
				if err := in.noArgs(); err != nil {
					return err
				}
				return t.with(c, func(client *api.Client) error {
					caller, err := api.Ask(ctx, client, api.OpWhoAmI, api.None{})
					switch {
					case err != nil:
						return err
					case t.json:
						return c.printJSON(caller)
					}
					return c.print("%s", describeCaller(caller))
				})
			}
		},
	}
}

func describeCaller(caller api.Caller) string {
	if caller.Via == api.ViaRemote {
		rights := "may read, but not change anything"
		if caller.Role == api.RoleAdmin {
			rights = "may read and change, but not grant access"
		}
		if caller.Project != "" {
			rights = "may only manage the " + caller.Role + " of " + caller.Project
		}
		return fmt.Sprintf("%s, by a certificate with the role %s: %s", caller.Certificate, caller.Role, rights)
	}
	name := cmp.Or(caller.User, fmt.Sprint("uid ", caller.UID))
	if caller.Login != "" {
		name += " (logged in as " + caller.Login + ")"
	}
	return name + ", on the server itself: may do everything"
}
