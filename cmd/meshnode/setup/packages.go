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

// lockLimit is how long the updates after a first boot may keep the package manager.
const lockLimit = 15 * time.Minute

// listMissingPackages uses Debian's names. Without the CAs' certificates the node could not reach Let's Encrypt.
func listMissingPackages() (names []string) {
	if findProgram("node") == "" {
		names = append(names, "nodejs")
	}
	if findProgram("npm") == "" {
		names = append(names, "npm")
	}
	if findProgram("apt-get") != "" && !stat.Exists("/etc/ssl/certs/ca-certificates.crt") {
		names = append(names, "ca-certificates")
	}
	return names
}

func (m Machine) addNodeJS(ctx context.Context, _ api.None) error {
	missing := listMissingPackages()
	if len(missing) == 0 {
		return nil
	}
	m.Say("installing " + strings.Join(missing, ", "))
	if findProgram("apt-get") == "" { // Fedora's package names change with its releases; dnf waits for its lock by itself
		return m.runCommands(ctx, []string{"dnf", "install", "-y", "/usr/bin/node", "/usr/bin/npm"})
	}
	// One dead repository fails the update, and need not be the one with Node.js.
	updateErr := m.runApt(ctx, "update")
	if errors.Is(updateErr, errLocked) {
		return updateErr
	}
	if err := m.checkNodeJS(ctx); err != nil { // a new image has had no lists until now
		return err
	}
	if err := m.runApt(ctx, append([]string{"install", "-y", "--no-install-recommends", "--no-remove"}, missing...)...); err != nil {
		return errors.Join(updateErr, err)
	}
	return nil
}

var nodeVersion = regexp.MustCompile(`(?:^v|Candidate: (?:\d+:)?)(\d+)\.`)

// checkNodeJS refuses one in which the preload would not run: the installed one, or else the one that apt offers.
func (m Machine) checkNodeJS(ctx context.Context) error {
	const oldest = 18
	text, err := m.runCommand(ctx, "node", "--version")
	if err != nil {
		text, _ = m.runCommand(ctx, "apt-cache", "policy", "nodejs") // then nothing is known
	}
	if found := nodeVersion.FindStringSubmatch(text); found != nil {
		if major, _ := strconv.Atoi(found[1]); major < oldest {
			return fmt.Errorf("its system has Node.js %d; install %d or newer into /usr/local, or use a newer system", major, oldest)
		}
	}
	return nil
}

var errLocked = errors.New("another program keeps apt locked; let it finish, then repeat the command")

// runApt waits for the locks itself, because DPkg::Lock::Timeout does not cover those of the lists and the downloads.
func (m Machine) runApt(ctx context.Context, args ...string) error {
	const attempts = 3 // another apt may take and free a lock between two looks
	sayOnce := sync.OnceFunc(func() { m.Say("waiting for another program that uses apt") })
	for failures, begun := 0, time.Now(); time.Since(begun) < lockLimit; {
		if isAptLocked() {
			sayOnce()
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
