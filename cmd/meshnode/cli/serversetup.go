package cli

import (
	"cmp"
	"context"
	"errors"
	"io"
	"os"
	"os/signal"
	"strings"
	"syscall"

	"meshnode/cmd/meshnode/local"
	"meshnode/cmd/meshnode/servers/setup"
	"meshnode/cmd/meshnode/servers/setup/system"
	"meshnode/cmd/meshnode/servers/systemd"
)

func (c *console) describeMachine() setup.Machine {
	dataDir, _ := c.boot.serviceFiles().ReadPaths()
	return setup.Machine{Program: c.boot.program, Version: c.version, DataDir: dataDir, EnvFile: systemd.EnvFile,
		Service: c.boot.serviceFiles(), System: system.Runner{Environ: c.environ, Report: func(note string) { c.say("%s", note) }}}
}

func (f *serverFlags) setUpThisServer(ctx context.Context, c *console) error {
	if !local.HasNode {
		return local.ErrClientOnly
	} else if c.boot.user != "root" {
		return errors.New("only root may set up a server; run this with sudo")
	}
	for name, secret := range map[string]string{"key": cmp.Or(f.Key, c.getenv("KEY")), "token": c.getenv("TOKEN")} {
		if secret = strings.TrimSpace(secret); secret != "" {
			f.Flags[name] = secret
		}
	}
	if err := c.describeMachine().SetUp(ctx, f.Flags); err != nil {
		return err
	}
	return f.printResult(c, struct{}{}, "this server is a member of its cluster; see: meshnode status")
}

// runAgent is the server side of "meshnode server add". args holds the binary to install, and the data folder or "".
func runAgent(ctx context.Context, c *console, args []string) error {
	out, ok := c.out.(io.WriteCloser)
	if !ok || len(args) != 2 {
		return usagef("%s is an internal command that \"meshnode server\" runs over SSH", setup.AgentCommand)
	}
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE) // finish the current change even if the client disconnects
	m := c.describeMachine()
	m.Program, m.DataDir = args[0], cmp.Or(args[1], m.DataDir)
	return m.ServeAgent(ctx, c.in, out)
}
