package setup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/gofrs/flock"

	"meshnode/cmd/meshnode/connect"
	"meshnode/cmd/meshnode/servers/systemd"
	"meshnode/node/host/processes/tool"
	"meshnode/node/host/stat"
	"meshnode/node/portable/api"
	"meshnode/node/portable/config"
)

// systemPath is the PATH that systemd gives a service (systemd.exec(5)).
const systemPath = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"

// Machine is the server that this process runs on.
type Machine struct {
	// Program and Version are the path and version of the binary to install.
	Program, Version string
	// DataDir and EnvFile are the systemd service's data directory and environment file.
	DataDir, EnvFile string
	Service          systemd.Files
	Environ          []string
	Report           func(note string) // shows progress to the operator

	probeListener *probeListener // holds the peer port open for connectivity tests
}

func (m Machine) socketPath() string { return filepath.Join(m.DataDir, config.SocketName) }

func (m Machine) newClient() *api.Client {
	return api.NewClient(connect.DialSocket(m.socketPath(), ""))
}

func (m Machine) runLocked(ctx context.Context, fn func() error) error {
	lock := flock.New("/run/meshnode-setup.lock")
	defer lock.Close()
	if locked, _ := lock.TryLock(); !locked { // TryLockContext reports any error
		m.Report("waiting for an earlier set-up to end")
		if _, err := lock.TryLockContext(ctx, 200*time.Millisecond); err != nil {
			return err
		}
	}
	return fn()
}

func lookSystemPath(name string) string {
	for _, dir := range filepath.SplitList(systemPath) {
		if path := filepath.Join(dir, name); stat.Exists(path) {
			return path
		}
	}
	return ""
}

// runCommand returns a command's stdout, within limits on time and output size. On failure, the error includes the last lines of output.
func (m Machine) runCommand(ctx context.Context, name string, args ...string) (string, error) {
	environ := slices.DeleteFunc(slices.Clone(m.Environ), func(v string) bool { return strings.HasPrefix(v, config.EnvPrefix) })
	result, err := tool.Evaluate(ctx, tool.Evaluation{Command: append([]string{cmp.Or(lookSystemPath(name), name)}, args...), Dir: "/",
		// Ubuntu's needrestart would restart other services after an install.
		Env:  append(environ, "PATH="+systemPath, "LC_ALL=C", "DEBIAN_FRONTEND=noninteractive", "NEEDRESTART_SUSPEND=1"),
		Time: time.Hour, Size: 16 << 20})
	if err == nil && result.Code != 0 {
		err = fmt.Errorf("%s has failed with exit code %d: %s", filepath.Base(name), result.Code,
			joinLastLines(cmp.Or(string(result.Err), string(result.Out))))
	}
	return strings.TrimSpace(string(result.Out)), err
}

func (m Machine) runCommands(ctx context.Context, commands ...[]string) error {
	for _, command := range commands {
		if _, err := m.runCommand(ctx, command[0], command[1:]...); err != nil {
			return err
		}
	}
	return nil
}

func joinLastLines(text string) string {
	lines := slices.Compact(strings.FieldsFunc(text, func(r rune) bool { return r == '\n' }))
	return strings.Join(lines[max(len(lines)-3, 0):], "; ")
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
