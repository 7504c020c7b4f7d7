package cli

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"

	"meshnode/cmd/meshnode/connect"
	"meshnode/cmd/meshnode/local"
	"meshnode/node/portable/config"
)

func newSSHContext(name, addr string) (*namedContext, error) {
	if _, err := connect.ParseSSHAddress(addr); err != nil {
		return nil, &usageError{err: err}
	}
	return &namedContext{name: name, Context: connect.Context{Addresses: []string{addr}}, isFixed: true}, nil
}

// findSSHAddress returns the saved address for host, so that -addr need not repeat user and port. Without a match it returns host.
func findSSHAddress(saved connect.Context, host string) string {
	for _, addr := range saved.Addresses {
		if a, err := connect.ParseSSHAddress(addr); err == nil && a.Host == host {
			return addr
		}
	}
	return host
}

// runSSHRelay is the server side of an SSH tunnel. It relays between standard input and output and the node's socket.
func runSSHRelay(ctx context.Context, c *console, args []string) error {
	fs := flag.NewFlagSet(connect.RelayCommand, flag.ContinueOnError)
	t := declareTarget(fs)
	if _, _, err := config.ParseArgs(fs, args); err != nil {
		return &usageError{err: err}
	}
	out, ok := c.out.(io.WriteCloser)
	if !local.HasNode || !ok {
		return local.ErrClientOnly
	}
	socket := t.socket(c)
	dial := connect.DialSocket(socket, "")
	err := connect.UnwrapDialError(connect.CheckNode(ctx, dial))
	if errors.Is(err, os.ErrPermission) && os.Geteuid() != 0 {
		c.say("meshnode: this user may not open %s; log in as root or as the node's user, allow sudo without a password, "+
			"or run meshnode server add with this login", socket)
		return local.RerunAsRoot(c.environ, connect.RelayCommand, "-addr", socket)
	} else if errors.Is(err, os.ErrNotExist) {
		return fmt.Errorf("no node is running with the socket %s; for another data folder, write ssh://host/data/folder", socket)
	} else if err != nil {
		return err
	}
	return connect.ServeRelay(ctx, c.in, out, dial)
}
