package cli

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"slices"
	"strings"

	"meshnode/cmd/meshnode/local"
	"meshnode/node/host/stat"
	"meshnode/node/portable/config"
	"meshnode/store/spec"
)

// foreground runs the node of this server until ctx ends: "meshnode [flags]".
func (c *console) foreground(ctx context.Context, args []string) error {
	fs := flag.NewFlagSet("meshnode", flag.ContinueOnError)
	flags := config.NewFlags(fs)
	rest, after, err := config.ParseArgs(fs, args)
	switch {
	case errors.Is(err, flag.ErrHelp):
		return c.helpOverview(true)
	case err != nil:
		return &usageError{err: err}
	}
	if rest = append(rest, after...); len(rest) > 0 {
		if v, ok := findVerb(rest[0]); ok {
			return usagef("the command comes first: meshnode %s [flags]", v.name)
		}
		return c.unknownVerb(rest[0])
	}
	if !local.HasNode && len(args) == 0 {
		return fmt.Errorf("%w. To reach one from here: meshnode help context", local.ErrClientOnly)
	} else if !local.HasNode {
		return local.ErrClientOnly
	}
	if len(args) == 0 && c.newcomer() {
		return c.printText(howToBegin)
	}
	return c.runWith(ctx, flags, nil)
}

// howToBegin is for somebody who types the bare command on a server where nothing was ever set up.
const howToBegin = `Nothing is set up on this server yet. To begin:

  meshnode run server.js      run an app here, on every core; Ctrl-C ends it
  meshnode -bind 10.0.0.1     create a cluster; 10.0.0.1 is this server's address
  meshnode -join 10.0.0.1     join the cluster of the server that has this address

Then, on any server of the cluster: meshnode start server.js
To have it start with the server: meshnode help startup. More: meshnode help
`

// newcomer reports whether the bare command comes from somebody who sees it for the first time: it is typed, no variable sets anything, and there
// is no data folder. For everybody else it runs the node, as it always did.
func (c *console) newcomer() bool {
	return c.typed && !c.sets() && !local.IsNode(c.environ) && !stat.MayExist(config.DefaultDataDir(c.environ))
}

// sets reports whether a variable sets anything of a node. Two are about clusters elsewhere.
func (c *console) sets() bool {
	return slices.ContainsFunc(c.environ, func(kv string) bool {
		name, value, _ := strings.Cut(kv, "=")
		return strings.HasPrefix(name, config.EnvPrefix) && name != config.EnvPrefix+"CONTEXT" &&
			name != config.EnvPrefix+"SUDO_PASSWORD" &&
			value != ""
	})
}

// runWith puts the settings together and runs the node, with what app finds on it where that is not nil.
func (c *console) runWith(ctx context.Context, flags *config.Flags, app func(context.Context) (*spec.App, error)) error {
	settings, err := flags.Resolve(c.environ)
	if err != nil {
		return err
	}
	err = c.runNode(ctx, settings, local.NodeOptions{Out: c.out, Version: c.version, LoadApp: app})
	if exit, ok := errors.AsType[local.ExitError](err); ok {
		return quiet{exit.Code}
	} else if err != nil {
		return &nodeEnded{err}
	}
	return nil
}

// nodeEnded is why a node has ended. Whatever it is, it is a failure and no refusal: to the keeper the code of that one would be a crash, and the node
// would be started again.
type nodeEnded struct{ error }

// Unwrap makes errors.As find what tells how it was said.
func (e *nodeEnded) Unwrap() error { return e.error }
