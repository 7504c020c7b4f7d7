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

	"meshnode/node/api"
	"meshnode/store/wholefile"
)

const (
	defaultProgram = "/usr/local/bin/meshnode"
	joinLimit      = time.Minute
)

func systemctl(args ...string) []string {
	return slices.Concat([]string{"systemctl"}, args, []string{"meshnode.service"})
}

// readProperty returns "" if there is no service.
func (m Machine) readProperty(ctx context.Context, name string) string {
	value, _ := m.runCommand(ctx, "systemctl", "show", "--value", "--property="+name, "meshnode.service")
	return value
}

// findServiceProgram returns "" if there is no service.
func (m Machine) findServiceProgram(ctx context.Context) string {
	_, rest, _ := strings.Cut(m.readProperty(ctx, "ExecStart"), "path=")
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

// copyProgram renames a copy into place, because a node may run from the target.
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

// startService installs the program and its service, and waits for the node. It keeps a unit that exists, such as a package's.
func (m Machine) startService(ctx context.Context, v Variables) error {
	m.listener.close()
	if m.askStatus(ctx).Cluster != "" { // it has joined since it was inspected
		return nil
	}
	program := m.findServiceProgram(ctx)
	commands := [][]string{systemctl("stop"), {program, "isolate"}, systemctl("enable"), systemctl("start", "--no-block")}
	source := m.Program
	if program == "" {
		program = defaultProgram
		commands = [][]string{{program, "isolate"}, {program, "startup"}}
	} else if m.hasState() { // a member that is only stopped must not be converted or downgraded on the side
		source, commands = program, slices.Delete(commands, 1, 2)
	}
	err := checkProgramName(program)
	if err == nil {
		err = cmp.Or(copyProgram(source, program), v.writeTo(m.EnvFile))
	}
	if err == nil {
		err = m.runCommands(ctx, commands...)
	}
	if err != nil {
		return err
	}
	return m.awaitCluster(ctx)
}

func (m Machine) awaitStatus(ctx context.Context, isWanted func(api.Status) bool) bool {
	client := m.newClient()
	defer client.Close()
	bounded, cancel := context.WithTimeout(ctx, joinLimit)
	defer cancel()
	for status, err := range api.Watch(bounded, client, api.OpStatus, api.None{}) {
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
	log, _ := m.runCommand(ctx, "journalctl", "--lines=3", "--output=cat", "_SYSTEMD_UNIT=meshnode.service") // it is only a hint
	return fmt.Errorf("the node has not joined a cluster yet, and goes on trying (%s); run there: meshnode doctor", joinLastLines(log))
}

// grantSocket lets a user run commands without sudo, and reports whether it has. The node keeps the owner over restarts.
func (m Machine) grantSocket(_ context.Context, uid int) (bool, error) {
	var st syscall.Stat_t
	if err := syscall.Lstat(m.socket(), &st); err != nil || st.Uid != 0 {
		return int(st.Uid) == uid, err
	}
	return true, os.Lchown(m.socket(), uid, -1)
}

// upgrade puts the former program back if the new one does not take over, because the next boot would start it.
func (m Machine) upgrade(ctx context.Context, _ api.None) error {
	program := m.findServiceProgram(ctx)
	if err := checkProgramName(program); err != nil {
		return err
	}
	// The file may have been replaced since the node has started. The lock of the data folder names the node's process.
	node, err := os.ReadFile(filepath.Join(m.DataDir, "lock"))
	former := program + ".former"
	if err = cmp.Or(err, copyProgram(filepath.Join("/proc", strings.TrimSpace(string(node)), "exe"), former)); err != nil {
		return fmt.Errorf("keep a copy of the running program: %w", err)
	}
	self, err := os.Executable()
	if err = cmp.Or(err, copyProgram(m.Program, program)); err == nil {
		_, err = m.runCommand(ctx, self, "upgrade", "-addr", m.socket(), program)
	}
	if err != nil {
		return errors.Join(err, os.Rename(former, program))
	}
	if m.awaitStatus(ctx, hasStayedUp) {
		return nil
	}
	return errors.Join(
		errors.New("the new program does not stay up, so the service restarts with the former one; see there: journalctl -u meshnode"),
		os.Rename(former, program), m.runCommands(ctx, systemctl("restart", "--no-block")))
}

func hasStayedUp(status api.Status) bool {
	const seconds = 5
	return slices.ContainsFunc(status.Members, func(m api.MemberStatus) bool { return m.Node == status.Node && m.Uptime >= seconds })
}

// remove takes this server out of its cluster. Shared files and logs stay.
func (m Machine) remove(ctx context.Context, _ api.None) error {
	if err := m.runCommands(ctx, systemctl("disable")); err != nil {
		return err
	}
	if node := m.askStatus(ctx).Node; node != "" {
		// A node that is told by its name stays out, where systemd would start another one again.
		if _, err := m.runCommand(ctx, m.Program, "leave", "-yes", "-addr", m.socket(), "-node", node); err != nil {
			return errors.Join(err, m.runCommands(ctx, systemctl("enable")))
		}
	}
	if err := m.runCommands(ctx, systemctl("stop")); err != nil || m.hasState() {
		return err
	}
	return cmp.Or(Variables{"key": ""}.writeTo(m.EnvFile), os.RemoveAll(filepath.Join(m.DataDir, keyFile)))
}
