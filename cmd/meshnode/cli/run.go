package cli

import (
	"context"
	"flag"

	"meshnode/node/portable/appfile"
	"meshnode/node/portable/config"
	"meshnode/store/spec"
)

func runVerb() verb {
	return verb{
		name: "run", needsNode: true,
		args: "<script|program|file> [-- args]", brief: "run this server's node in the foreground, with an app on it",
		more: []string{
			"Combines meshnode and meshnode start. Ctrl-C stops both the node and the app. It takes the",
			"flags of the node and those of start. An app file must hold one app, or -only must pick it.",
		},
		examples: []string{"meshnode run server.js", "meshnode run -join a.example.com -i 4 server.js -- --verbose"},
		groups:   runFlagGroups,
		declare: func(fs *flag.FlagSet) action {
			node, f := config.NewFlags(fs), &startFlags{app: appfile.NewFlags(fs), file: declareFile(fs, "")}
			return func(ctx context.Context, c *console, in input) error {
				switch len(in.args) {
				case 0:
					return usagef("nothing to run; name a script or a program")
				case 1:
				default:
					return usagef("%q is one argument too many; put the app's arguments after --", in.args[1])
				}
				if in.args[0] == "-" {
					return usagef("run cannot use standard input, because it rereads the app when the node restarts; name a file")
				}
				return c.runWith(ctx, node, func(ctx context.Context) (*spec.App, error) { return f.one(ctx, c, in) })
			}
		},
	}
}

// one is the app that the verb run names.
func (f *startFlags) one(ctx context.Context, c *console, in input) (*spec.App, error) {
	if !isFile(in.args[0]) {
		a, err := f.made(c, in.args[0], in.after)
		return &a, err
	}
	apps, err := f.load(ctx, c, nil, in)
	switch {
	case err != nil:
		return nil, err
	case len(apps) != 1:
		return nil, usagef("%s holds %d apps; pick one with -only, or run the node and then: meshnode start %s", in.args[0], len(apps), in.args[0])
	}
	return &apps[0], nil
}
