//go:build linux && !client

package local

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// PeerPID returns the PID of the process at the other end of a Unix socket connection.
func PeerPID(conn net.Conn) (pid int, err error) {
	raw, err := conn.(*net.UnixConn).SyscallConn()
	if err != nil {
		return 0, fmt.Errorf("identify the control socket's process: %w", err)
	}
	var peer *unix.Ucred
	var sockErr error
	err = raw.Control(func(fd uintptr) { peer, sockErr = unix.GetsockoptUcred(int(fd), unix.SOL_SOCKET, unix.SO_PEERCRED) })
	if err := errors.Join(err, sockErr); err != nil {
		return 0, fmt.Errorf("identify the control socket's process: %w", err)
	}
	return int(peer.Pid), nil
}

var errStillRunning = errors.New("the node was told to end, and has not yet; its workers finish their connections")

// TerminateProcess sends SIGTERM to a process and waits up to timeout for it to exit.
func TerminateProcess(ctx context.Context, pid int, timeout, pollInterval time.Duration) error {
	fd, err := unix.PidfdOpen(pid, 0)                                    // a pidfd is safe against PID reuse
	if errors.Is(err, syscall.ENOSYS) || errors.Is(err, syscall.EPERM) { // kernel before 5.3, or a restricted container
		return terminateByPID(ctx, pid, timeout, pollInterval)
	}
	if err != nil {
		return fmt.Errorf("find the node's process %d: %w", pid, err)
	}
	defer unix.Close(fd)
	err = unix.PidfdSendSignal(fd, syscall.SIGTERM, nil, 0)
	if errors.Is(err, syscall.ENOSYS) || errors.Is(err, syscall.EPERM) {
		return terminateByPID(ctx, pid, timeout, pollInterval)
	}
	if err != nil {
		return fmt.Errorf("tell the node's process %d to end: %w", pid, err)
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	for ctx.Err() == nil {
		n, err := unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: unix.POLLIN}}, int(pollInterval.Milliseconds()))
		switch {
		case errors.Is(err, syscall.EINTR):
		case err != nil:
			return fmt.Errorf("wait for the end of the node: %w", err)
		case n > 0:
			return nil
		}
	}
	return errStillRunning
}

// terminateByPID is the fallback for systems without pidfds. It relies on the PID having been looked up just before.
func terminateByPID(ctx context.Context, pid int, timeout, pollInterval time.Duration) error {
	if err := syscall.Kill(pid, syscall.SIGTERM); err != nil {
		return fmt.Errorf("tell the node's process %d to end: %w", pid, err)
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	ticker := time.NewTicker(pollInterval)
	defer ticker.Stop()
	for {
		if errors.Is(syscall.Kill(pid, 0), syscall.ESRCH) {
			return nil
		}
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return errStillRunning
		}
	}
}

// RerunAsRoot replaces this process with sudo running the same executable with args. It returns only if the exec fails.
func RerunAsRoot(environ []string, args ...string) error {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	return syscall.Exec("/usr/bin/env", append([]string{"env", "sudo", "-n", "--", self}, args...), environ)
}
