package cli

import (
	"context"
	"errors"
	"flag"
	"time"

	"meshnode/cmd/meshnode/local"
	"meshnode/cmd/meshnode/servers/systemd"
	"meshnode/node/portable/api"
)

func killVerb() verb {
	return verb{
		name: "kill", needsNode: true, brief: "stop this server's node; the other servers keep running",
		more: []string{
			"The node ends as with Ctrl-C: its workers finish their connections, and its apps stay",
			"configured. systemd would start it again: use systemctl stop meshnode there.",
		},
		examples: []string{"meshnode kill"},
		declare: func(fs *flag.FlagSet) action {
			t := declareTarget(fs)
			wait := 10 * time.Minute
			fs.Var(timeFlag{&wait}, "wait", "`time` maximum time to wait (default 10m)")
			return func(ctx context.Context, c *console, in input) error {
				if err := in.noArgs(); err != nil {
					return err
				}
				pid, err := t.nodePID(ctx, c)
				if err != nil {
					return err
				}
				if c.boot.systemd && c.boot.systemctl(ctx, "is-active", "--quiet", systemd.UnitName) == nil {
					return errors.New("the node is a service, and would come back; use: systemctl stop meshnode")
				}
				if err := t.announceKill(ctx, c); err != nil {
					return err
				}
				if err := local.TerminateProcess(ctx, pid, wait, c.poll); err != nil {
					return err
				}
				if t.json {
					return c.printJSON(map[string]int{"pid": pid})
				}
				return c.print("the node has ended")
			}
		},
	}
}

// killNote is how long the node may take to log the operator that ends it. A hung node must end too.
const killNote = 2 * time.Second

// announceKill names the operator in the node's audit log, because a signal cannot.
func (t *target) announceKill(ctx context.Context, c *console) error {
	client, err := t.client(c)
	if err != nil {
		return err
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(ctx, killNote)
	defer cancel()
	if _, err = api.Ask(ctx, client, api.OpKill, api.None{}); api.CodeOf(err) == api.CodeForbidden {
		return err
	}
	return nil // a node that does not answer is ended all the same
}

// nodePID is the process that listens on the node's socket.
func (t *target) nodePID(ctx context.Context, c *console) (int, error) {
	by, err := t.resolveContext(c)
	if err != nil {
		return 0, err
	}
	if by != nil || t.cert != "" || t.remote(c) != "" {
		return 0, usagef("kill works only on the node's own server; log in there, or take it out of the cluster with: meshnode leave")
	}
	conn, err := c.places.dial(t.socket(c), "")(ctx)
	if err != nil {
		return 0, err
	}
	defer conn.Close()
	return local.PeerPID(conn)
}
