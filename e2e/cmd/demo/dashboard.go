package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"syscall"

	"golang.org/x/term"

	"meshnode/cmd/meshnode/display/dashboard"
)

// addContext lets the demo's commands reach the cluster as a laptop does, so that they outlast any one server.
func addContext(ctx context.Context, c *cluster) error {
	certificate := c.path("demo.pem")
	if _, err := c.output(ctx, "operator", "create", "-role", "admin", "-out", certificate, "demo"); err != nil {
		return err
	}
	add := exec.CommandContext(ctx, c.path("meshnode"), "context", "add", "demo", c.first.String(), "-cert", certificate)
	if text, err := add.CombinedOutput(); err != nil {
		return fmt.Errorf("add the context: %w: %s", err, text)
	}
	return nil
}

// openDashboard runs "meshnode dashboard" until stop is called.
func openDashboard(ctx context.Context, c *cluster) (url string, stop func(), err error) {
	cmd := exec.CommandContext(ctx, c.path("meshnode"), "dashboard", "-no-open") // its browser would get the demo's folders
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGTERM}
	var stderr strings.Builder
	cmd.Stderr = &stderr
	stdout, err := cmd.StdoutPipe()
	if err != nil {
		return "", nil, err
	}
	if err := cmd.Start(); err != nil {
		return "", nil, fmt.Errorf("start the dashboard: %w", err)
	}
	stop = func() {
		_ = cmd.Process.Kill() // Ctrl-C may have ended it
		_ = cmd.Wait()
	}
	line, err := bufio.NewReader(stdout).ReadString('\n')
	if err != nil {
		stop()
		return "", nil, errors.New("the dashboard has exited: " + stderr.String())
	}
	url = strings.TrimSpace(line)
	if term.IsTerminal(int(os.Stdin.Fd())) && term.IsTerminal(int(os.Stdout.Fd())) {
		dashboard.OpenBrowser(url, os.Environ())
	}
	return url, stop, nil
}
