package setup

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"time"

	"github.com/gofrs/flock"

	"meshnode/cmd/meshnode/connect"
	"meshnode/cmd/meshnode/servers/setup/system"
	"meshnode/cmd/meshnode/servers/systemd"
	"meshnode/node/portable/api"
	"meshnode/node/portable/config"
)

// Machine is the server that this process runs on.
type Machine struct {
	// Program and Version are the path and version of the binary to install.
	Program, Version string
	// DataDir and EnvFile are the systemd service's data directory and environment file.
	DataDir, EnvFile string
	Service          systemd.Files
	System           system.Runner

	probeListener *system.HeldPorts // holds the peer port open for connectivity tests
}

func (m Machine) socketPath() string { return filepath.Join(m.DataDir, config.SocketName) }

func (m Machine) newClient() *api.Client {
	return api.NewClient(connect.DialSocket(m.socketPath(), ""))
}

func (m Machine) runLocked(ctx context.Context, fn func() error) error {
	lock := flock.New("/run/meshnode-setup.lock")
	defer lock.Close()
	if locked, _ := lock.TryLock(); !locked { // TryLockContext reports any error
		m.System.Report("waiting for an earlier set-up to end")
		if _, err := lock.TryLockContext(ctx, 200*time.Millisecond); err != nil {
			return err
		}
	}
	return fn()
}

// SetUp performs the whole setup locally, without an SSH client. A node that is already running is left unchanged.
func (m Machine) SetUp(ctx context.Context, vars Variables) error {
	facts, err := m.gatherFacts(ctx, api.None{})
	switch {
	case err != nil:
		return err
	case facts.Status.Cluster != "" && !facts.Variables.Contains(vars):
		return fmt.Errorf("the node here runs with other flags; change them in %s, then run: systemctl restart meshnode", m.EnvFile)
	case facts.Status.Cluster != "":
		return nil
	case len(facts.Blockers) > 0:
		return errors.New(strings.Join(facts.Blockers, "\n"))
	case facts.HasState && vars["key"] != "" && vars["key"] != facts.Key:
		return fmt.Errorf("this server belongs to a cluster with another key; to give that up, move %s away", m.DataDir)
	}
	return m.runLocked(ctx, func() error {
		if err := m.installNodeJS(ctx, api.None{}); err != nil {
			return err
		}
		return m.startService(ctx, vars)
	})
}
