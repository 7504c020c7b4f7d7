package tool

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"strings"
	"syscall"
	"time"

	"meshnode/node/host/processes/privilege"
)

// Run runs a command without the node's network capabilities, writes its stdout and stderr to out, and returns its exit code. Canceling ctx
// kills its process group. After the exit, its children may keep the output open for evaluationGrace.
func Run(ctx context.Context, command []string, dir string, env []string, out io.Writer) (int, error) {
	c := exec.CommandContext(ctx, command[0], command[1:]...)
	c.Dir, c.Env, c.Stdout, c.Stderr = dir, env, out, out
	c.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	c.Cancel = func() error { return syscall.Kill(-c.Process.Pid, syscall.SIGKILL) }
	c.WaitDelay = evaluationGrace
	err := privilege.Withhold(c.Run)
	var exit *exec.ExitError
	switch {
	case ctx.Err() != nil:
		return 0, context.Cause(ctx)
	case err != nil && !errors.As(err, &exit) && !errors.Is(err, exec.ErrWaitDelay):
		return 0, fmt.Errorf("run it: %w", err)
	}
	return c.ProcessState.ExitCode(), nil
}

const (
	outputTimeout  = 5 * time.Second
	maxOutputBytes = 4 << 10
)

// Output returns the trimmed stdout of a quick command such as "node --version", or "" if the command is missing or fails.
func Output(ctx context.Context, dir string, env []string, command ...string) string {
	result, err := Evaluate(ctx, Evaluation{Command: command, Dir: dir, Env: env, Time: outputTimeout, Size: maxOutputBytes})
	if err != nil || result.Code != 0 {
		return ""
	}
	return strings.TrimSpace(string(result.Out))
}

// Find returns the path of a program in PATH, or "".
func Find(name string) string {
	path, err := exec.LookPath(name)
	if err != nil {
		return ""
	}
	return path
}
