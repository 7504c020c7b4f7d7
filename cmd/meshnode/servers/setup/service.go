package setup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"meshnode/cmd/meshnode/servers/setup/system"
	"meshnode/node/host/stat"
	"meshnode/node/portable/api"
	"meshnode/node/portable/config"
	"meshnode/store/wholefile"
)

const (
	defaultProgram = "/usr/local/bin/meshnode"
	joinTimeout    = time.Minute
)

func systemctlArgs(args ...string) []string {
	return slices.Concat([]string{"systemctl"}, args, []string{"meshnode.service"})
}

func (m Machine) findServiceProgram(ctx context.Context) string {
	_, rest, _ := strings.Cut(m.System.ReadProperty(ctx, "ExecStart"), "path=")
	path, _, _ := strings.Cut(rest, " ; ")
	return path
}

// checkProgramName keeps a wrapper in a hand-written unit, such as /bin/sh, from being replaced.
func checkProgramName(path string) error {
	if !strings.HasPrefix(filepath.Base(path), "meshnode") {
		return errors.New("it has no meshnode.service that starts meshnode directly; " +
			"see there: meshnode help startup, meshnode help upgrade")
	}
	return nil
}

// copyProgram replaces the destination by renaming a copy over it, because a node may be running from that file.
func copyProgram(from, to string) error {
	if haveSameContent(from, to) {
		return nil
	}
	content, err := os.ReadFile(from)
	if err != nil {
		return err
	}
	return wholefile.Write(to, content, 0o755)
}

// startService installs the binary and its service and waits for the node. An existing unit, such as a package's, is kept.
func (m Machine) startService(ctx context.Context, v Variables) error {
	m.probeListener.Close()
	if m.fetchStatus(ctx).Cluster != "" { // the node joined after the machine was inspected
		return nil
	}
	program := m.findServiceProgram(ctx)
	commands := [][]string{systemctlArgs("stop"), {program, "isolate"}, systemctlArgs("enable"), systemctlArgs("start", "--no-block")}
	source := m.Program
	if program == "" {
		program = defaultProgram
		commands = [][]string{{program, "isolate"}, {program, "startup"}}
	} else if m.hasState() { // a stopped member keeps its binary and skips "isolate" (per-project users)
		source, commands = program, slices.Delete(commands, 1, 2)
	}
	err := checkProgramName(program)
	if err == nil {
		err = cmp.Or(copyProgram(source, program), v.writeTo(m.EnvFile), m.updateService(ctx, api.None{}))
	}
	if err == nil {
		err = m.System.RunAll(ctx, commands...)
	}
	if err != nil {
		return err
	}
	return m.awaitCluster(ctx)
}

func (m Machine) awaitStatus(ctx context.Context, isWanted func(api.Status) bool) bool {
	client := m.newClient()
	defer client.Close()
	waitCtx, cancel := context.WithTimeout(ctx, joinTimeout)
	defer cancel()
	for status, err := range api.Watch(waitCtx, client, api.OpStatus, api.None{}) {
		if err == nil && isWanted(status) {
			return true
		}
	}
	return false
}

func (m Machine) awaitCluster(ctx context.Context) error {
	if m.awaitStatus(ctx, func(status api.Status) bool { return status.Cluster != "" && status.Quorum }) {
		return nil
	}
	log, _ := m.System.Run(ctx, "journalctl", "--lines=3", "--output=cat", "_SYSTEMD_UNIT=meshnode.service") // best effort
	return fmt.Errorf("the node has not joined a cluster yet, and goes on trying (%s); run there: meshnode doctor",
		system.JoinLastLines(log))
}

// grantSocket chowns a root-owned node socket to uid, so commands need no sudo, even after restarts. It reports whether uid owns it.
func (m Machine) grantSocket(_ context.Context, uid int) (bool, error) {
	var st syscall.Stat_t
	if err := syscall.Lstat(m.socketPath(), &st); err != nil || st.Uid != 0 {
		return int(st.Uid) == uid, err
	}
	return true, os.Lchown(m.socketPath(), uid, -1)
}

// upgradeNode switches to the new binary. On failure it restores the previous one, so the next boot does not start a bad binary.
func (m Machine) upgradeNode(ctx context.Context, _ api.None) error {
	program := m.findServiceProgram(ctx)
	if err := checkProgramName(program); err != nil {
		return err
	}
	// Copy from /proc, since the binary may have been replaced after the node started. The lock file holds the node's PID.
	pid, err := os.ReadFile(filepath.Join(m.DataDir, "lock"))
	previous := program + ".former"
	if err = cmp.Or(err, copyProgram(filepath.Join("/proc", strings.TrimSpace(string(pid)), "exe"), previous)); err != nil {
		return fmt.Errorf("keep a copy of the running program: %w", err)
	}
	self, err := os.Executable()
	if err = cmp.Or(err, copyProgram(m.Program, program)); err == nil {
		_, err = m.System.Run(ctx, self, "upgrade", "-addr", m.socketPath(), program)
	}
	if err != nil {
		return errors.Join(err, os.Rename(previous, program))
	}
	if m.awaitStatus(ctx, hasStayedUp) {
		return nil
	}
	return errors.Join(
		errors.New("the new program does not stay up, so the service restarts with the previous one; see there: journalctl -u meshnode"),
		os.Rename(previous, program), m.System.RunAll(ctx, systemctlArgs("restart", "--no-block")))
}

// updateService never restarts the service, which would stop the server's workers.
func (m Machine) updateService(ctx context.Context, _ api.None) error {
	err := m.Service.Update()
	if err != nil {
		return err
	}
	return errors.Join(m.databases().MaskStockUnits(ctx), m.System.RunAll(ctx, []string{"systemctl", "daemon-reload"}))
}

func hasStayedUp(status api.Status) bool {
	const minSeconds = 5
	return slices.ContainsFunc(status.Members, func(m api.MemberStatus) bool { return m.Node == status.Node && m.Uptime >= minSeconds })
}

// removeFromCluster takes this server out of its cluster. Apps' shared files and logs stay on disk.
func (m Machine) removeFromCluster(ctx context.Context, _ api.None) error {
	if err := m.System.RunAll(ctx, systemctlArgs("disable")); err != nil {
		return err
	}
	if node := m.fetchStatus(ctx).Node; node != "" {
		// With -node, the node stays out of the cluster; without it, systemd would start the node again.
		if _, err := m.System.Run(ctx, m.Program, "leave", "-yes", "-addr", m.socketPath(), "-node", node); err != nil {
			return errors.Join(err, m.System.RunAll(ctx, systemctlArgs("enable")))
		}
	}
	if err := m.System.RunAll(ctx, systemctlArgs("stop")); err != nil || m.hasState() {
		return err
	}
	return cmp.Or(Variables{"key": ""}.writeTo(m.EnvFile), os.RemoveAll(filepath.Join(m.DataDir, keyFile)))
}

// forgetCluster stops the node, and moves its identity, configuration and key aside. Apps' shared files and logs stay.
func (m Machine) forgetCluster(ctx context.Context, _ api.None) error {
	aside := filepath.Join(m.DataDir, time.Now().UTC().Format("former-2006-01-02T150405"))
	err := m.System.RunAll(ctx, systemctlArgs("disable", "--now"))
	if err == nil {
		err = os.MkdirAll(aside, 0o700)
	}
	for _, name := range []string{config.IdentityFile, "raft", keyFile + ".next", keyFile} {
		if err == nil && stat.Exists(filepath.Join(m.DataDir, name)) {
			err = os.Rename(filepath.Join(m.DataDir, name), filepath.Join(aside, name))
		}
	}
	if err != nil {
		return err
	}
	return Variables{"key": ""}.writeTo(m.EnvFile)
}
