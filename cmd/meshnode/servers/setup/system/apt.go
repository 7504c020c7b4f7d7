package system

import (
	"context"
	"errors"
	"os"
	"slices"
	"sync"
	"syscall"
	"time"
)

// aptLockTimeout allows for the automatic updates after a first boot, which hold the package manager's lock.
const aptLockTimeout = 15 * time.Minute

// ErrAptLocked means that RunApt has given up waiting for the locks.
var ErrAptLocked = errors.New("another program keeps apt locked; let it finish, then repeat the command")

// RunApt runs apt-get once apt's locks are free. It polls because DPkg::Lock::Timeout does not cover the list and download locks.
func (r Runner) RunApt(ctx context.Context, args ...string) error {
	const attempts = 3 // another apt may take and release a lock between two polls
	reportOnce := sync.OnceFunc(func() { r.Report("waiting for another program that uses apt") })
	for failures, start := 0, time.Now(); time.Since(start) < aptLockTimeout; {
		if isAptLocked() {
			reportOnce()
		} else if _, err := r.Run(ctx, "apt-get", args...); err == nil {
			return nil
		} else if failures++; failures >= attempts && !isAptLocked() {
			return err
		}
		select {
		case <-time.After(time.Second):
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return ErrAptLocked
}

func isAptLocked() bool {
	locks := []string{"/var/lib/dpkg/lock-frontend", "/var/lib/dpkg/lock", "/var/lib/apt/lists/lock", "/var/cache/apt/archives/lock"}
	return slices.ContainsFunc(locks, func(path string) bool {
		file, err := os.Open(path)
		if err != nil {
			return false
		}
		defer file.Close()
		lock := syscall.Flock_t{Type: syscall.F_WRLCK}
		return syscall.FcntlFlock(file.Fd(), syscall.F_GETLK, &lock) == nil && lock.Type != syscall.F_UNLCK
	})
}
