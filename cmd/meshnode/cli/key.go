package cli

import (
	"context"
	"flag"
	"fmt"
	"strings"

	"meshnode/cmd/meshnode/display/layout"
	"meshnode/node/portable/api"
)

func keyVerb() verb {
	return verb{
		name: "key", args: "rotate", brief: "replace the cluster key on every server, without an interruption",
		more: []string{
			"First all servers accept both keys, then all use the new one, then all forget the old one. If",
			"a server is down, nothing is done, unless -force leaves it out; it must then be admitted",
			"again. If the command stops halfway, repeat it. Join tokens and operators' certificates expire",
			"with the old key. The new one is in cluster.key in the data folder: keep a copy of it, because",
			"later backups need it.",
		},
		examples: []string{"meshnode key rotate", "meshnode key rotate -force"},
		declare: func(fs *flag.FlagSet) action {
			t := declareTarget(fs)
			force := fs.Bool("force", false, "leave out servers that are down")
			return func(ctx context.Context, c *console, in input) error {
				words := append(in.args, in.after...)
				switch {
				case len(words) == 0:
					return usagef("rotate?")
				case words[0] != "rotate":
					return usagef("unknown subcommand %q; use rotate", words[0])
				case len(words) > 1:
					return usagef("%q is one argument too many", words[1])
				}
				return t.with(c, func(client *api.Client) error { return t.rotate(ctx, c, client, *force) })
			}
		},
	}
}

func (t *target) rotate(ctx context.Context, c *console, client *api.Client, force bool) error {
	r, err := api.Ask(ctx, client, api.OpRotateKey, api.RotateRequest{Force: force})
	isSaved := err == nil && t.renewSavedKey(ctx, c)
	switch {
	case err != nil:
		return err
	case t.json:
		return c.printJSON(r)
	}
	text := fmt.Sprintf("the cluster key is replaced on %s", layout.Plural(len(r.Nodes), "server"))
	if len(r.Left) > 0 {
		text += "; admit these again: " + strings.Join(r.Left, ", ")
	}
	if len(r.Operators) > 0 {
		text += "; these operators need a new certificate: " + strings.Join(r.Operators, ", ")
	}
	if !isSaved {
		c.say("keep a copy of the new key, cluster.key in a server's data folder, for later backups, and the old key for earlier ones")
	}
	return c.print("%s", text)
}
