package tasks

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"meshnode/node/host/processes/procfs"
	"meshnode/node/host/processes/tool"
	"meshnode/node/host/rights"
	"meshnode/node/portable/api"
	"meshnode/node/workers/supervisor"
)

const (
	// stopTimeout is the time between SIGTERM and SIGKILL. Node shutdown waits for it.
	stopTimeout = 2 * time.Second
	// outputTimeout bounds each wait for output after the process exits, in case a surviving child holds the stream open.
	outputTimeout = time.Second
)

type process struct {
	command    []string
	dir        string
	env        []string
	user       *rights.User
	runID      string          // inherited through the environment, to find descendants
	terminal   *api.WindowSize // nil = pipes
	extraFiles []*os.File      // from descriptor 3 on
	onStart    func(pid int)   // may be nil
}

// run waits for the process to finish, kills its remaining children, and returns its exit code.
func (p process) run(ctx context.Context, stdio api.Stdio) (code int, err error) {
	path, err := findProgram(p.command[0], p.dir, p.env)
	if err != nil {
		return 0, err
	}
	cmd := &exec.Cmd{Path: path, Args: p.command, Dir: p.dir, Env: append(slices.Clip(p.env), procfs.RunVariable+"="+p.runID),
		ExtraFiles:  p.extraFiles,
		SysProcAttr: &syscall.SysProcAttr{Setsid: true, Setctty: p.terminal != nil, Pdeathsig: syscall.SIGKILL}}
	if p.user != nil && os.Geteuid() == 0 {
		cmd.SysProcAttr.Credential = &syscall.Credential{Uid: p.user.UID, Gid: p.user.GID, Groups: p.user.Groups}
	}
	streams, err := p.openStreams(cmd)
	defer streams.close()
	if err != nil {
		return 0, fmt.Errorf("open the streams of %s: %w", p.command[0], err)
	}
	err = tool.WithoutPrivileges(p.user != nil, func() error {
		if err := cmd.Start(); err != nil {
			return fmt.Errorf("start %s in %s: %w", p.command[0], p.dir, cmp.Or(errors.Unwrap(err), err))
		}
		finish := streams.startCopying(stdio)
		defer finish()
		if p.onStart != nil {
			p.onStart(cmd.Process.Pid)
		}
		code = p.waitAndKill(ctx, cmd)
		return context.Cause(ctx)
	})
	return code, err
}

// waitAndKill waits for the process to exit, stopping it if ctx ends. It then kills descendants by process group, session and run ID.
func (p process) waitAndKill(ctx context.Context, cmd *exec.Cmd) (code int) {
	pid, exited := cmd.Process.Pid, make(chan struct{})
	go func() {
		defer close(exited)
		// WNOWAIT leaves the process unreaped, so that its group ID cannot be reused.
		for errors.Is(unix.Waitid(unix.P_PID, pid, nil, unix.WEXITED|unix.WNOWAIT, nil), unix.EINTR) {
		}
	}()
	select {
	case <-exited:
	case <-ctx.Done():
		sig := syscall.SIGTERM
		if p.terminal != nil { // shells ignore SIGTERM
			sig = syscall.SIGHUP
		}
		_ = syscall.Kill(-pid, sig) // the process may have exited, here and below
		select {
		case <-exited:
		case <-time.After(stopTimeout):
		}
	}
	_ = syscall.Kill(-pid, syscall.SIGKILL)
	(&procfs.Family{Leader: pid, Run: p.runID}).Kill()
	procfs.KillRun(p.runID)
	<-exited
	_ = cmd.Wait() // ProcessState has the result
	if status, ok := cmd.ProcessState.Sys().(syscall.WaitStatus); ok && status.Signaled() {
		return 128 + int(status.Signal())
	}
	return cmd.ProcessState.ExitCode()
}

var errNoProgram = errors.New("there is no such program")

// findProgram is like exec.LookPath, but uses the child's PATH and working directory.
func findProgram(name, dir string, env []string) (string, error) {
	folders := filepath.SplitList(getEnv(env, "PATH"))
	if strings.Contains(name, "/") {
		folders = []string{""}
	}
	for _, folder := range folders {
		path := filepath.Join(folder, name)
		if !filepath.IsAbs(path) {
			path = filepath.Join(dir, path)
		}
		if info, err := os.Stat(path); err == nil &&
			info.Mode().IsRegular() &&
			(info.Mode()&0o111 != 0 || folder == "") {
			return path, nil
		}
	}
	return "", fmt.Errorf("%s: %w", name, errNoProgram)
}

func getEnv(env []string, name string) (value string) {
	for _, entry := range env {
		if v, ok := strings.CutPrefix(entry, name+"="); ok {
			value = v
		}
	}
	return value
}

func prependPath(env []string, folder string) []string {
	return append(slices.Clip(env), "PATH="+folder+":"+cmp.Or(getEnv(env, "PATH"), "/usr/local/bin:/usr/bin:/bin"))
}

// withProjectTools puts node_modules/.bin of dir, and of the folders above it up to top, in front of PATH, as npm run does.
func withProjectTools(env []string, top, dir string) []string {
	return prependPath(env, strings.Join(supervisor.ListToolFolders(top, dir), ":"))
}
