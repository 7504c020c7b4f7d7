package cli

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"slices"

	"meshnode/cmd/meshnode/connect"
	"meshnode/cmd/meshnode/servers"
	"meshnode/node/portable/api"
)

func leaveVerb() verb {
	return verb{
		name: "leave", args: "[<server>]", brief: "take a server out of the cluster and stop its node",
		more: []string{
			"Without a name, this server leaves. The others stop sending it connections, open ones may",
			"finish, and the node stops. If only that server has some pinned apps or shared files, the",
			"command lists them and, in a terminal, asks for confirmation.",
			"To come back, start the node again with -join. systemd does that by itself: run",
			"systemctl disable meshnode before, and systemctl stop meshnode afterwards. A server that",
			"you name stays out until its service is started again.",
		},
		examples: []string{"meshnode leave", "meshnode leave web-3"},
		declare: func(fs *flag.FlagSet) action {
			f, yes := declareChange(fs), declareYes(fs)
			node := fs.String("node", "", "the server's `name`, in place of the argument")
			return func(ctx context.Context, c *console, in input) error {
				names := slices.Concat(in.args, in.after)
				fs.Visit(func(given *flag.Flag) {
					if given.Name == "node" {
						names = append(names, *node)
					}
				})
				if len(names) > 1 || slices.Contains(names, "") { // an unset variable must not mean this server
					return usagef("name one server, as `meshnode members` shows it")
				}
				if len(names) == 1 {
					return f.with(c, func(client *api.Client) error { return f.leaveNamed(ctx, c, client, names[0], *yes) })
				}
				if err := f.requireSingleServer(c); err != nil {
					return err
				}
				return f.with(c, func(client *api.Client) error {
					if !confirmLeave(ctx, c, client, "", *yes) {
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
		c.say("this server leaves the cluster; its open connections may finish now")
		if err := f.waitEnd(ctx, client); err != nil {
			return err
		}
	}
	switch {
	case f.json:
		return c.printJSON(left{Left: true, Stopped: !f.detach})
	case f.detach:
		return c.print("this server leaves the cluster; its node ends when its connections are done")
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

// leaveNamed has a server leave, and waits until it has.
func (f *changeFlags) leaveNamed(ctx context.Context, c *console, client *api.Client, node string, yes bool) error {
	if !confirmLeave(ctx, c, client, node, yes) {
		return quiet{exitRefused}
	}
	f.allowForJobs(ctx, c, client, node)
	before, err := api.Ask(ctx, client, api.OpStatus, api.None{})
	if err == nil {
		_, err = api.Ask(ctx, client, api.OpLeaveMember, api.None{}, node)
	}
	if err == nil && !f.detach {
		err = f.waitLeft(ctx, client, node, before.Node == node)
	}
	switch {
	case err != nil:
		return err
	case f.json:
		return c.printJSON(left{Left: true, Stopped: !f.detach})
	case f.detach:
		return c.print("%s leaves the cluster when its connections are done", node)
	}
	return c.print("%s has left the cluster", node)
}

// waitLeft returns when a server has left and lost its vote. If it is the one that is asked, it has when it answers no more.
func (f *changeFlags) waitLeft(ctx context.Context, client *api.Client, node string, asked bool) error {
	bounded, cancel := context.WithTimeout(ctx, f.wait)
	defer cancel()
	for status, err := range api.Watch(bounded, client, api.OpStatus, api.None{}) {
		i := slices.IndexFunc(status.Members, func(m api.MemberStatus) bool { return m.Node == node })
		switch {
		case errors.As(err, new(*connect.DialError)) && asked:
			return nil
		case err != nil && !asked && bounded.Err() == nil:
			return err
		case err != nil || asked:
		case i < 0 || status.Members[i].Status == "left" && status.Members[i].Role == "":
			return nil
		case status.Members[i].Status == "failed" && status.Members[i].Role == "":
			return fmt.Errorf("%s is down, and has not said that it has left; it may join again", node)
		case status.Members[i].Status == "left" && !status.Quorum && status.Members[i].Role == "non-voter":
			return nil
		case status.Members[i].Status == "left" && servers.CostsMajority(status, node):
			return fmt.Errorf("%s has stopped, but there is no majority to remove its vote; start it again, or another voter", node)
		}
	}
	return fmt.Errorf("not waiting any longer for %s to leave; see: meshnode status", node)
}

// confirmLeave is confirmServerLoss, and also warns if the majority goes with the server.
func confirmLeave(ctx context.Context, c *console, client *api.Client, node string, yes bool) bool {
	status, err := api.Ask(ctx, client, api.OpStatus, api.None{})
	if err != nil {
		return true // the verb itself reports a node that does not answer
	}
	node = cmp.Or(node, status.Node)
	losses := listLosses(ctx, client, status, node)
	if servers.CostsMajority(status, node) {
		losses = append(losses, "without "+node+" too few voters are up, and nothing can be changed; it keeps its data")
	}
	return confirmLosses(c, losses, yes)
}
