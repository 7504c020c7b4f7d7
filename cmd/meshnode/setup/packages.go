package setup

import (
	"context"
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"meshnode/node/api"
	"meshnode/node/host/stat"
)

// aptLockTimeout allows for the automatic updates after a first boot, which hold the package manager's lock.
const aptLockTimeout = 15 * time.Minute

// listMissingPackages returns Debian package names. The node needs ca-certificates to reach Let's Encrypt.
func listMissingPackages() (names []string) {
	if lookSystemPath("node") == "" {
		names = append(names, "nodejs")
	}
	if lookSystemPath("npm") == "" {
		names = append(names, "npm")
	}
	if lookSystemPath("apt-get") != "" && !stat.Exists("/etc/ssl/certs/ca-certificates.crt") {
		names = append(names, "ca-certificates")
	}
	return names
}

func (m Machine) installNodeJS(ctx context.Context, _ api.None) error {
	missing := listMissingPackages()
	if len(missing) == 0 {
		return nil
	}
	m.Report("installing " + strings.Join(missing, ", "))
	if lookSystemPath("apt-get") == "" { // Fedora's package names vary by release; dnf waits for its own lock
		return m.runCommands(ctx, []string{"dnf", "install", "-y", "/usr/bin/node", "/usr/bin/npm"})
	}
	// A single unreachable repository fails the update, but Node.js may still be installable.
	updateErr := m.runApt(ctx, "update")
	if errors.Is(updateErr, errLocked) {
		return updateErr
	}
	if err := m.checkNodeJS(ctx); err != nil { // a fresh image has no package lists before the update
		return err
	}
	if err := m.runApt(ctx, append([]string{"install", "-y", "--no-install-recommends", "--no-remove"}, missing...)...); err != nil {
		return errors.Join(updateErr, err)
	}
	return nil
}

var nodeVersionPattern = regexp.MustCompile(`(?:^v|Candidate: (?:\d+:)?)(\d+)\.`)

// checkNodeJS fails if the installed Node.js, or else the version apt would install, is too old for meshnode's preload script.
func (m Machine) checkNodeJS(ctx context.Context) error {
	const minMajor = 18
	text, err := m.runCommand(ctx, "node", "--version")
	if err != nil {
		text, _ = m.runCommand(ctx, "apt-cache", "policy", "nodejs") // on failure, the version is unknown
	}
	if match := nodeVersionPattern.FindStringSubmatch(text); match != nil {
		if major, _ := strconv.Atoi(match[1]); major < minMajor {
			return fmt.Errorf("its system has Node.js %d; install %d or newer into /usr/local, or use a newer system", major, minMajor)
		}
	}
	return nil
}

var errLocked = errors.New("another program keeps apt locked; let it finish, then repeat the command")

// runApt runs apt-get once apt's locks are free. It polls because DPkg::Lock::Timeout does not cover the list and download locks.
func (m Machine) runApt(ctx context.Context, args ...string) error {
	const attempts = 3 // another apt may take and release a lock between two polls
	reportOnce := sync.OnceFunc(func() { m.Report("waiting for another program that uses apt") })
	for failures, start := 0, time.Now(); time.Since(start) < aptLockTimeout; {
		if isAptLocked() {
			reportOnce()
		} else if _, err := m.runCommand(ctx, "apt-get", args...); err == nil {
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
	return errLocked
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
