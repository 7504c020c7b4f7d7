package cli

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"

	"meshnode/cmd/meshnode/connect"
	"meshnode/cmd/meshnode/local"
	"meshnode/cmd/meshnode/servers"
	"meshnode/cmd/meshnode/servers/systemd"
	"meshnode/node/host/stat"
	"meshnode/node/portable/api"
	"meshnode/node/portable/config"
	"meshnode/store/spec"
)

func isolateVerb() verb {
	return verb{
		name: "isolate", needsNode: true, brief: "make this server's service run each project as a user of its own",
		more: []string{
			"To convert a cluster, upgrade all servers, and give jobs that run meshnode's commands the",
			"key manages_cluster. Run meshnode set isolation=on. Then run this as root on one server",
			"after the other. It restarts the service, and returns when the apps serve again.",
			"If the others reach a database through this server, drain them meanwhile.",
			"A server that meshnode server has set up needs none of this.",
		},
		examples: []string{"meshnode isolate", "meshnode isolate -print"},
		declare: func(fs *flag.FlagSet) action {
			show := fs.Bool("print", false, "print the systemd drop-in without changing anything")
			return func(ctx context.Context, c *console, in input) error {
				if err := in.noArgs(); err != nil {
					return err
				}
				if *show {
					return c.printText(systemd.IsolationDropIn)
				}
				if !c.boot.systemd {
					return errors.New("this server does not use systemd; restart the node as root, with -isolate")
				}
				// c.boot gives access to the init system; mayBoot fails unless the user is root.
				if err := c.mayBoot("isolate"); err != nil {
					return err
				}
				return c.isolateServer(ctx)
			}
		},
	}
}

func (c *console) isolateServer(ctx context.Context) error {
	dataDir, searchPath := c.boot.serviceFiles().ReadPaths()
	if err := checkProjectAccess(dataDir, c.boot.program, findNodeProgram(searchPath)); err != nil {
		return err
	}
	if err := local.AddProjectUsers(dataDir); err != nil {
		return err
	}
	if c.boot.systemctl(ctx, "is-active", "--quiet", systemd.UnitName) != nil {
		// answers reports whether a node is listening on the socket.
		if answers(ctx, filepath.Join(dataDir, config.SocketName)) {
			return errors.New("the node is not running as a service; restart it as root, with -isolate")
		}
		if err := c.writeIsolation(ctx); err != nil {
			return err
		}
		return c.print("the service isolates projects from its next start; with existing files, also run: meshnode set isolation=on")
	}
	client := api.NewClient(connect.DialSocket(filepath.Join(dataDir, config.SocketName), ""))
	defer client.Close()
	return connect.UnwrapDialError(c.restartIsolated(ctx, client))
}

func (c *console) restartIsolated(ctx context.Context, client *api.Client) error {
	before, err := api.Ask(ctx, client, api.OpStatus, api.None{})
	switch written, _ := os.ReadFile(filepath.Join(c.boot.folder, systemd.IsolationFile)); {
	case err != nil:
		return err
	case servers.FindMember(before, before.Node).Isolates && string(written) == systemd.IsolationDropIn:
		return c.print("%s isolates projects already", before.Node)
	case before.Settings[spec.SettingIsolation] != spec.IsolationOn:
		return errors.New("the cluster is not set to isolate projects; upgrade all servers, then run: meshnode set isolation=on")
	}
	if err := servers.CheckSafeToRestart(before); err != nil {
		return err
	}
	if err := c.writeIsolation(ctx); err != nil {
		return err
	}
	c.say("restarting the service on %s; open requests may finish", before.Node)
	if err := c.boot.systemctl(ctx, "restart", systemd.UnitName); err != nil {
		return err
	}
	if err := servers.AwaitServing(ctx, client, before); err != nil {
		return err
	}
	return c.print("%s isolates projects, and its apps run", before.Node)
}

func (c *console) writeIsolation(ctx context.Context) error {
	if err := c.boot.serviceFiles().WriteIsolation(); err != nil {
		return fmt.Errorf("change the service: %w", err)
	}
	return c.boot.systemctl(ctx, "daemon-reload")
}

func findNodeProgram(searchPath string) string {
	for _, dir := range filepath.SplitList(searchPath) {
		if path := filepath.Join(dir, "node"); stat.IsRegular(path) {
			return path
		}
	}
	return ""
}

// checkProjectAccess rejects paths under a folder that other users cannot enter, such as a Node.js installed by nvm in root's home.
func checkProjectAccess(paths ...string) error {
	for _, path := range paths {
		resolved, _ := filepath.EvalSymlinks(path) // the path may not exist yet
		for dir := filepath.Dir(cmp.Or(resolved, path)); len(dir) > 1; dir = filepath.Dir(dir) {
			if info, err := os.Stat(dir); err == nil && info.Mode()&0o001 == 0 {
				return fmt.Errorf("the users of projects could not reach %s; move it, or run: chmod o+x %s", path, api.ShellQuote(dir))
			}
		}
	}
	return nil
}
