package cli

import (
	"context"
	"flag"
	"fmt"
	"path/filepath"
	"time"

	"meshnode/node/portable/api"
)

// upgradeLimit is how long the node may take to change over: its own limits add up to less.
const upgradeLimit = 2 * time.Minute

func upgradeVerb() verb {
	return verb{
		name: "upgrade", aliases: []string{"update"}, args: "<binary>",
		brief: "switch this server's node to another binary; no worker restarts",
		more: []string{
			"The new binary takes over workers, listening sockets and logs, and no connection is lost. If",
			"it does not start, the previous one stays, and the exit code is 2. Upgrade one server after",
			"the other.",
		},
		examples: []string{"meshnode upgrade /usr/local/bin/meshnode", "meshnode upgrade ./meshnode-1.3"},
		declare: func(fs *flag.FlagSet) action {
			f := declareTarget(fs)
			return func(ctx context.Context, c *console, in input) error {
				args := append(in.args, in.after...)
				if len(args) != 1 {
					return usagef("which binary? give its path")
				}
				if err := f.requireSingleServer(c); err != nil {
					return err
				}
				return f.with(c, func(client *api.Client) error {
					if client.Remote && !filepath.IsAbs(args[0]) {
						return usagef("the binary must be on the server; give its absolute path there")
					}
					return upgrade(ctx, c, client, c.path(args[0]), f.json)
				})
			}
		},
	}
}

func upgrade(ctx context.Context, c *console, client *api.Client, path string, asJSON bool) error {
	if err := client.CheckClusterVersion(ctx); api.CodeOf(err) == api.CodeOutdated { // other errors must not block a repair
		return err
	}
	begun, err := api.Ask(ctx, client, api.OpUpgrade, api.UpgradeRequest{Path: path})
	if err != nil {
		return err
	}
	c.say("%s is able to run here, and takes over", api.ShortVersion(begun.Version))
	out, err := upgraded(ctx, client)
	if err != nil {
		return err
	}
	if asJSON {
		if err := c.printJSON(out); err != nil {
			return err
		}
	} else if out.Error == "" {
		if err := c.print("the node runs %s from %s", api.ShortVersion(out.Version), out.Path); err != nil {
			return err
		}
	}
	if out.Error != "" {
		c.say("meshnode: %s did not take over: %s; the previous binary keeps running (%s)", path, out.Error, api.ShortVersion(out.Version))
		return quiet{exitRefused}
	}
	return nil
}

// upgraded waits until the upgrade is over.
func upgraded(ctx context.Context, client *api.Client) (api.Upgrade, error) {
	return restartWait[api.Upgrade]{op: api.OpUpgradeStatus, limit: upgradeLimit,
		goesOn: "the upgrade continues; see: meshnode version",
		over:   func(u api.Upgrade) bool { return !u.Running }}.run(ctx, client)
}

// restartWait waits for something in the middle of which the node is replaced, and gives no answer for a moment.
type restartWait[T any] struct {
	op     api.Operation[api.None, T]
	over   func(T) bool
	limit  time.Duration
	goesOn string // what becomes of it when the operator does not wait
}

func (w restartWait[T]) run(ctx context.Context, client *api.Client) (out T, err error) {
	bounded, cancel := context.WithTimeout(ctx, w.limit)
	defer cancel()
	for out, err = range api.Watch(bounded, client, w.op, api.None{}) {
		if err == nil && w.over(out) || api.IsFinal(err) {
			return out, err
		}
	}
	if ctx.Err() != nil {
		return out, fmt.Errorf("not waiting any longer, %s", w.goesOn)
	}
	return out, fmt.Errorf("not done after %s; check the node's log", w.limit)
}
