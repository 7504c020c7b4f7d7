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
	"meshnode/node/api"
	"meshnode/node/config"
)

// sshClient returns a client that comes by SSH. All clients of a command share one login.
func (r *reached) sshClient(c *console) *api.Client {
	if c.places.tunnel == nil {
		c.places.tunnel = connect.NewTunnel(r.describe(), r.Addresses, c.environ, c.errs)
	}
	return api.NewClient(c.places.tunnel.Dial)
}

// describe names the cluster in an error.
func (r *reached) describe() string {
	if r.name == "" {
		return "the server"
	}
	return "the context " + r.name
}

// bySSH is the context of a command that names its server by an ssh:// address.
func bySSH(name, addr string) (*reached, error) {
	if _, err := connect.ParseSSHAddress(addr); err != nil {
		return nil, &usageError{err: err}
	}
	return &reached{name: name, Context: connect.Context{Addresses: []string{addr}}}, nil
}

// findSSHAddress returns the address of a context that has a host, so that -addr need not repeat user and port.
func findSSHAddress(saved connect.Context, host string) string {
	for _, addr := range saved.Addresses {
		if a, err := connect.ParseSSHAddress(addr); err == nil && a.Host == host {
			return addr
		}
	}
	return host
}

// relay is the server's end of a tunnel.
func relay(ctx context.Context, c *console, args []string) error {
	fs := flag.NewFlagSet(connect.RelayVerb, flag.ContinueOnError)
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
	err := connect.PlainError(connect.CheckNode(ctx, dial))
	if errors.Is(err, os.ErrPermission) && os.Geteuid() != 0 {
		c.say("meshnode: this user may not open %s; log in as root or as the node's user, allow sudo without a password, "+
			"or run meshnode server add with this login", socket)
		return local.RerunAsRoot(c.environ, connect.RelayVerb, "-addr", socket)
	} else if errors.Is(err, os.ErrNotExist) {
		return fmt.Errorf("no node is running with the socket %s; for another data folder, write ssh://host/data/folder", socket)
	} else if err != nil {
		return err
	}
	return connect.ServeRelay(ctx, c.in, out, dial)
}
