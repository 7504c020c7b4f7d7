package cli

import (
	"context"
	"fmt"
	"os"
	"time"

	"meshnode/cmd/meshnode/local"
	"meshnode/mesh/peerport"

	"golang.org/x/term"
)

// Run executes a command line and returns the exit code. It wires the console to the real terminal, environment and init system (boot).
func Run(ctx context.Context, args []string) int {
	dir, err := os.Getwd()
	if err != nil {
		dir = "/" // the folder was deleted; only relative paths fail, with their own errors
	}
	width, height, stdoutTTY := terminalSize(os.Stdout)
	_, _, stdinTTY := terminalSize(os.Stdin)
	c := &console{
		in:         os.Stdin,
		out:        os.Stdout,
		screenSize: screenSize{width, height},
		typed:      stdinTTY && stdoutTTY && os.Getpid() != 1, // typed = interactive, which a container's PID 1 is not
		colour:     stdoutTTY && os.Getenv("NO_COLOR") == "" && os.Getenv("TERM") != "dumb",
		errs:       os.Stderr,
		environ:    os.Environ(),
		dir:        dir,
		poll:       200 * time.Millisecond,
		version:    version(),
		runNode:    local.RunNode,
		newKey:     newClusterKey,
		boot:       realBoot(),
		places:     newNodeLocator(),
	}
	return c.execute(ctx, args)
}

// terminalSize returns a terminal's columns and rows, or 0 if unknown. ok is false if f is not a terminal.
func terminalSize(f *os.File) (width, height int, ok bool) {
	raw, err := f.SyscallConn() // Fd would switch the file to blocking mode
	if err != nil {
		return 0, 0, false
	}
	var sizeErr error
	err = raw.Control(func(fd uintptr) { width, height, sizeErr = term.GetSize(int(fd)) })
	return width, height, err == nil && sizeErr == nil
}

func newClusterKey() (string, error) {
	key, err := peerport.NewKey()
	if err != nil {
		return "", fmt.Errorf("make a cluster key: %w", err)
	}
	return key.String(), nil
}
