//go:build linux && !client

package local

import (
	"context"
	"fmt"
	"net/netip"
	"os"
	"os/signal"
	"strconv"
	"syscall"
	"time"

	"meshnode/cmd/meshnode/connect"
	"meshnode/node"
	"meshnode/node/cluster/advertise"
	"meshnode/node/control/doctor"
	"meshnode/node/host/isolation"
	"meshnode/node/portable/api"
	"meshnode/node/portable/config"
	"meshnode/node/telemetry"
	"meshnode/node/workers/supervisor/keeper"
	"meshnode/store/spec"
)

// HasNode reports whether this program can be a server's node.
const HasNode = true

// IsNode reports whether a process with this environment is the child of a keeper.
func IsNode(environ []string) bool { return keeper.IsNode(environ) }

// DiagnoseServer looks at a server on which no node runs.
func DiagnoseServer(ctx context.Context, s config.Settings) []api.Check {
	return doctor.DiagnoseStopped(ctx, s)
}

// RunNode runs the node until ctx ends. The process that was started becomes the node's keeper, and runs the node as a child: this same
// program with the same arguments. The keeper needs the settings alone. The caller is locked to the main thread, on which the keeper forks.
func RunNode(ctx context.Context, s config.Settings, o NodeOptions) error {
	outlivePipes()
	if env := os.Environ(); !keeper.IsNode(env) {
		log := telemetry.NewLogger(os.Stderr, s.LogLevel, s.LogJSON)
		if code := keeper.Main(ctx, keeper.Options{Args: os.Args, Env: env, Logger: log}); code != 0 {
			return ExitError{code}
		}
		return nil
	}
	if err := node.CheckSettings(s); err != nil { // before the node that serves makes way for this one
		return err
	}
	if keeper.IsSuccessor(os.Environ()) {
		if err := checkPredecessor(ctx, s); err != nil {
			return err
		}
	}
	client, err := keeper.Connect(os.Environ())
	if err != nil {
		return fmt.Errorf("reach the node's keeper: %w", err)
	}
	defer client.Close()
	go func() { // as long as this process lives
		<-client.Left()
		os.Exit(1)
	}()
	run := node.RunOptions{Out: o.Out, Version: o.Version, Keeper: client,
		IsService: os.Getenv("SYSTEMD_EXEC_PID") == strconv.Itoa(os.Getppid())}
	if run.App, err = appToPut(ctx, o, client); err != nil {
		return err
	}
	return node.Run(ctx, s, run)
}

// checkPredecessor refuses to take over from a node that is too old. A node that does not answer may be replaced, as that may repair it.
func checkPredecessor(ctx context.Context, s config.Settings) error {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	client := api.NewClient(connect.DialSocket(s.Socket(), ""))
	defer client.Close()
	err := client.CheckVersion(ctx)
	if api.CodeOf(err) == api.CodeOutdated {
		return err
	}
	return nil
}

// appToPut is the app of the command line, unless it was put on the cluster before.
func appToPut(ctx context.Context, o NodeOptions, client *keeper.Client) (*spec.App, error) {
	if o.LoadApp == nil {
		return nil, nil
	}
	done, err := client.Holds(node.KeptApp)
	if err != nil {
		return nil, fmt.Errorf("ask the node's keeper: %w", err)
	}
	if done {
		return nil, nil
	}
	return o.LoadApp(ctx)
}

// outlivePipes keeps the node alive when the program that reads its output is gone. The signal is caught and not
// ignored, as workers would inherit the latter.
func outlivePipes() { signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE) }

// ListAddresses returns the addresses that this server could tell others, the best first.
func ListAddresses() []netip.Addr {
	host, _ := advertise.ReadHost() // then it has none
	return host.ListGood()
}

// AddProjectUsers makes the accounts of the projects of a data folder.
func AddProjectUsers(dataDir string) error { return isolation.AddProjectUsers(dataDir) }
