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
	"meshnode/node/api"
	"meshnode/node/config"
	"meshnode/node/host/stat"
	"meshnode/node/host/tool"
)

// systemPath is the PATH that systemd gives a service (systemd.exec(5)).
const systemPath = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"

// Machine is the server that this process runs on.
type Machine struct {
	// Program is the file to install, and Version its version.
	Program, Version string
	// DataDir and EnvFile are the service's.
	DataDir, EnvFile string
	// ReadVariables returns the lines of EnvFile as NAME=value.
	ReadVariables func() []string
	Environ       []string
	Say           func(note string)

	listener *probeListener
}

func (m Machine) socket() string { return filepath.Join(m.DataDir, config.SocketName) }

func (m Machine) newClient() *api.Client { return api.NewClient(connect.DialSocket(m.socket(), "")) }

func (m Machine) runLocked(ctx context.Context, do func() error) error {
	lock := flock.New("/run/meshnode-setup.lock")
	defer lock.Close()
	if free, _ := lock.TryLock(); !free { // the next attempt reports an error
		m.Say("waiting for an earlier set-up to end")
		if _, err := lock.TryLockContext(ctx, 200*time.Millisecond); err != nil {
			return err
		}
	}
	return do()
}

// findProgram returns "" if the service would not find a program.
func findProgram(name string) string {
	for _, dir := range filepath.SplitList(systemPath) {
		if path := filepath.Join(dir, name); stat.Exists(path) {
			return path
		}
	}
	return ""
}

// runCommand returns a command's output. Its error has the command's last lines.
func (m Machine) runCommand(ctx context.Context, name string, args ...string) (string, error) {
	environ := slices.DeleteFunc(slices.Clone(m.Environ), func(v string) bool { return strings.HasPrefix(v, config.EnvPrefix) })
	answer, err := tool.Evaluate(ctx, tool.Evaluation{Command: append([]string{cmp.Or(findProgram(name), name)}, args...), Dir: "/",
		// Ubuntu's needrestart would restart other services after an install.
		Env:  append(environ, "PATH="+systemPath, "LC_ALL=C", "DEBIAN_FRONTEND=noninteractive", "NEEDRESTART_SUSPEND=1"),
		Time: time.Hour, Size: 16 << 20})
	if err == nil && answer.Code != 0 {
		err = fmt.Errorf("%s has failed with exit code %d: %s", filepath.Base(name), answer.Code,
			joinLastLines(cmp.Or(string(answer.Err), string(answer.Out))))
	}
	return strings.TrimSpace(string(answer.Out)), err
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

// SetUp does all of it without a client. A node that runs is left as it is.
func (m Machine) SetUp(ctx context.Context, given Variables) error {
	facts, err := m.inspect(ctx, api.None{})
	switch {
	case err != nil:
		return err
	case facts.Status.Cluster != "" && !facts.Variables.Contains(given):
		return fmt.Errorf("the node here runs with other flags; change them in %s, then run: systemctl restart meshnode", m.EnvFile)
	case facts.Status.Cluster != "":
		return nil
	case len(facts.Obstacles) > 0:
		return errors.New(strings.Join(facts.Obstacles, "\n"))
	case facts.HasState && given["key"] != "" && given["key"] != facts.Key:
		return fmt.Errorf("this server belongs to a cluster with another key; to give that up, move %s away", m.DataDir)
	}
	return m.runLocked(ctx, func() error {
		if err := m.addNodeJS(ctx, api.None{}); err != nil {
			return err
		}
		return m.startService(ctx, given)
	})
}
