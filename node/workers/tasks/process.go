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

	"meshnode/node/api"
	"meshnode/node/host/procfs"
	"meshnode/node/host/rights"
	"meshnode/node/host/tool"
	"meshnode/node/supervisor"
)

const (
	// stopTime is how long a process has from SIGTERM to SIGKILL. A node that stops waits for it.
	stopTime = 2 * time.Second
	// outputPatience is how long output may pause after a process has ended. Only a child that has escaped can hold it open.
	outputPatience = time.Second
)

// process is one program of a task.
type process struct {
	command  []string
	dir      string
	env      []string
	user     *rights.User
	mark     string
	terminal *api.WindowSize // nil = pipes
	extra    []*os.File      // from descriptor 3 on
	started  func(pid int)   // may be nil
}

// run runs the process to its end, ends what it has left behind, and returns its exit code.
func (p process) run(ctx context.Context, stdio api.Stdio) (code int, err error) {
	path, err := findProgram(p.command[0], p.dir, p.env)
	if err != nil {
		return 0, err
	}
	cmd := &exec.Cmd{Path: path, Args: p.command, Dir: p.dir, Env: append(slices.Clip(p.env), procfs.RunVariable+"="+p.mark),
		ExtraFiles:  p.extra,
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
		finish := streams.connect(stdio)
		defer finish()
		if p.started != nil {
			p.started(cmd.Process.Pid)
		}
		code = p.wait(ctx, cmd)
		return context.Cause(ctx)
	})
	return code, err
}

// wait stops the process when ctx ends. Nothing of it is left when it returns.
func (p process) wait(ctx context.Context, cmd *exec.Cmd) (code int) {
	pid, ended := cmd.Process.Pid, make(chan struct{})
	go func() {
		defer close(ended)
		// WNOWAIT: until it is reaped, no other process can get the number of its group.
		for errors.Is(unix.Waitid(unix.P_PID, pid, nil, unix.WEXITED|unix.WNOWAIT, nil), unix.EINTR) {
		}
	}()
	select {
	case <-ended:
	case <-ctx.Done():
		stop := syscall.SIGTERM
		if p.terminal != nil { // shells ignore SIGTERM
			stop = syscall.SIGHUP
		}
		_ = syscall.Kill(-pid, stop) // it may have ended, here and below
		select {
		case <-ended:
		case <-time.After(stopTime):
		}
	}
	_ = syscall.Kill(-pid, syscall.SIGKILL)
	(&procfs.Family{Leader: pid, Run: p.mark}).Kill()
	procfs.KillRun(p.mark)
	<-ended
	_ = cmd.Wait() // the state says how it has ended
	if status, ok := cmd.ProcessState.Sys().(syscall.WaitStatus); ok && status.Signaled() {
		return 128 + int(status.Signal())
	}
	return cmd.ProcessState.ExitCode()
}

// errNoProgram is wrapped by the error for a program that is not there.
var errNoProgram = errors.New("there is no such program")

// findProgram looks in the PATH of the process to be, which exec.LookPath cannot.
func findProgram(name, dir string, env []string) (string, error) {
	folders := filepath.SplitList(valueOf(env, "PATH"))
	if strings.Contains(name, "/") {
		folders = []string{""}
	}
	for _, folder := range folders {
		path := filepath.Join(folder, name)
		if !filepath.IsAbs(path) {
			path = filepath.Join(dir, path)
		}
		if info, err := os.Stat(path); err == nil && info.Mode().IsRegular() && (info.Mode()&0o111 != 0 || folder == "") {
			return path, nil
		}
	}
	return "", fmt.Errorf("%s: %w", name, errNoProgram)
}

func valueOf(env []string, name string) (value string) {
	for _, entry := range env {
		if v, ok := strings.CutPrefix(entry, name+"="); ok {
			value = v
		}
	}
	return value
}

// withPath returns an environment whose PATH begins with a folder.
func withPath(env []string, folder string) []string {
	return append(slices.Clip(env), "PATH="+folder+":"+cmp.Or(valueOf(env, "PATH"), "/usr/local/bin:/usr/bin:/bin"))
}

// withProjectTools puts node_modules/.bin of dir, and of the folders above it up to top, in front of PATH, as npm run does.
func withProjectTools(env []string, top, dir string) []string {
	return withPath(env, strings.Join(supervisor.ListToolFolders(top, dir), ":"))
}
