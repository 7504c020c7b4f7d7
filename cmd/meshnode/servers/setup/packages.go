package setup

import (
	"cmp"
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

	"meshnode/node/host/stat"
	"meshnode/node/portable/api"
	"meshnode/node/portable/text/versions"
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
	if err := m.installPackages(ctx, listMissingPackages()); err != nil {
		return err
	}
	version, err := m.runCommand(ctx, "node", "--version")
	if err := cmp.Or(err, m.checkNodeJS(ctx)); err != nil {
		return err
	}
	if versions.IsOutOfSupport(version, time.Now()) {
		version += ", which is out of support; new projects download the current LTS"
	}
	m.Report("its system has Node.js " + version)
	return nil
}

// installWithDNF asks for files, because Fedora's package names vary by release. dnf waits for its own lock.
func (m Machine) installWithDNF(ctx context.Context, missing []string) error {
	if slices.Contains(missing, "nodejs") {
		// Enterprise Linux 9 installs Node.js 16 unless a module stream is enabled. Systems without streams refuse each of them.
		for _, stream := range []string{"nodejs:24", "nodejs:22", "nodejs:20"} {
			if _, err := m.runCommand(ctx, "dnf", "module", "enable", "-y", stream); err == nil {
				break
			}
		}
	}
	return m.runCommands(ctx, []string{"dnf", "install", "-y", "/usr/bin/node", "/usr/bin/npm", "libatomic"})
}

// installPackages also installs libatomic, which the official builds of Node.js need since version 25.
func (m Machine) installPackages(ctx context.Context, missing []string) error {
	if len(missing) == 0 {
		return nil
	}
	m.Report("installing " + strings.Join(missing, ", "))
	if lookSystemPath("apt-get") == "" {
		return m.installWithDNF(ctx, missing)
	}
	missing = append(missing, "libatomic1")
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
