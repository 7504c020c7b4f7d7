package cli

import (
	"context"
	"errors"
	"flag"

	"meshnode/cmd/meshnode/connect"
	"meshnode/node/api"
)

func leaveVerb() verb {
	return verb{
		name: "leave", brief: "take this server out of the cluster and stop its node",
		more: []string{
			"The other servers stop sending connections here, open ones may finish, and the node ends.",
			"It names pinned apps and shared files that only this server has, and asks on a terminal.",
			"To come back, start the node again with -join. systemd does that by itself: run",
			"systemctl disable meshnode before, and systemctl stop meshnode afterwards.",
		},
		examples: []string{"meshnode leave"},
		declare: func(fs *flag.FlagSet) action {
			f, yes := declareChange(fs), declareYes(fs)
			return func(ctx context.Context, c *console, in input) error {
				if err := in.noArgs(); err != nil {
					return err
				}
				if err := f.oneServer(c); err != nil {
					return err
				}
				return f.with(c, func(client *api.Client) error {
					if !confirmLoss(ctx, c, client, "", *yes) {
						return quiet{exitRefused}
					}
					return f.leave(ctx, c, client)
				})
			}
		},
	}
}

// left is the result of leave -json.
type left struct {
	Left    bool `json:"left"`    // this server has left
	Stopped bool `json:"stopped"` // the node has ended
}

func (f *changeFlags) leave(ctx context.Context, c *console, client *api.Client) error {
	if _, err := api.Ask(ctx, client, api.OpLeave, api.None{}); err != nil {
		return err
	}
	if !f.detach {
		c.say("this server has left the cluster; its open connections may finish now")
		if err := f.waitEnd(ctx, client); err != nil {
			return err
		}
	}
	switch {
	case f.json:
		return c.printJSON(left{Left: true, Stopped: !f.detach})
	case f.detach:
		return c.print("this server has left the cluster; its node ends when its connections are done")
	default:
		return c.print("this server has left the cluster and its node has ended")
	}
}

// waitEnd returns when the node does not answer any more.
func (f *changeFlags) waitEnd(ctx context.Context, client *api.Client) error {
	bounded, cancel := context.WithTimeout(ctx, f.wait)
	defer cancel()
	for _, err := range api.Watch(bounded, client, api.OpStatus, api.None{}) {
		if errors.As(err, new(*connect.DialError)) {
			return nil
		}
	}
	return errors.New("not waiting any longer; the node ends when its connections are done")
}
