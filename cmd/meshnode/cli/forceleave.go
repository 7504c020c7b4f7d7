package cli

import (
	"context"
	"errors"
	"flag"
	"slices"

	"meshnode/node/portable/api"
)

func forceLeaveVerb() verb {
	return verb{
		name: "force-leave", args: "<server>", brief: "remove a server that has failed for good",
		more: []string{
			"Its vote goes to another server, and the cluster stops contacting it. If it starts again",
			"anyway, it runs nothing until you admit it again, for example with meshnode server add.",
		},
		examples: []string{"meshnode force-leave web3"},
		declare: func(fs *flag.FlagSet) action {
			f, yes := declareChange(fs), declareYes(fs)
			return func(ctx context.Context, c *console, in input) error {
				if len(in.args) != 1 || len(in.after) > 0 {
					return usagef("name one server, as `meshnode members` shows it")
				}
				return f.with(c, func(client *api.Client) error {
					if !confirmServerLoss(ctx, c, client, in.args[0], *yes) {
						return quiet{exitRefused}
					}
					return f.forceLeave(ctx, c, client, in.args[0])
				})
			}
		},
	}
}

func (f *changeFlags) forceLeave(ctx context.Context, c *console, client *api.Client, node string) error {
	if _, err := api.Ask(ctx, client, api.OpForceLeave, api.None{}, node); err != nil {
		return err
	}
	if !f.detach {
		if err := f.waitGone(ctx, client, node); err != nil {
			return err
		}
	}
	switch {
	case f.json:
		return c.printJSON(map[string]any{"node": node, "removed": !f.detach})
	case f.detach:
		return c.print("%s is being taken out of the cluster", node)
	default:
		return c.print("%s is taken out of the cluster", node)
	}
}

// waitGone returns when the configuration knows the server no longer.
func (f *changeFlags) waitGone(ctx context.Context, client *api.Client, node string) error {
	bounded, cancel := context.WithTimeout(ctx, f.wait)
	defer cancel()
	for status, err := range api.Watch(bounded, client, api.OpStatus, api.None{}) {
		if err != nil || !slices.ContainsFunc(status.Members, func(m api.MemberStatus) bool { return m.Node == node && m.Role != "" }) {
			return err
		}
	}
	return errors.New("not waiting any longer; the leader takes the server out as soon as that leaves enough votes")
}
