package setup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"meshnode/cmd/meshnode/servers/setup/system"
	"meshnode/node/host/stat"
	"meshnode/node/portable/api"
	"meshnode/node/portable/text/versions"
)

// listMissingPackages returns Debian package names. The node needs ca-certificates to reach Let's Encrypt.
func listMissingPackages() (names []string) {
	if system.LookPath("node") == "" {
		names = append(names, "nodejs")
	}
	if system.LookPath("npm") == "" {
		names = append(names, "npm")
	}
	if system.LookPath("apt-get") != "" && !stat.Exists("/etc/ssl/certs/ca-certificates.crt") {
		names = append(names, "ca-certificates")
	}
	return names
}

func (m Machine) installNodeJS(ctx context.Context, _ api.None) error {
	if err := m.installPackages(ctx, listMissingPackages()); err != nil {
		return err
	}
	version, err := m.System.Run(ctx, "node", "--version")
	if err := cmp.Or(err, m.checkNodeJS(ctx)); err != nil {
		return err
	}
	if versions.IsOutOfSupport(version, time.Now()) {
		version += ", which is out of support; new projects download the current LTS"
	}
	m.System.Report("its system has Node.js " + version)
	return nil
}

// installWithDNF asks for files, because Fedora's package names vary by release. dnf waits for its own lock.
func (m Machine) installWithDNF(ctx context.Context, missing []string) error {
	if slices.Contains(missing, "nodejs") {
		// Enterprise Linux 9 installs Node.js 16 unless a module stream is enabled. Systems without streams refuse each of them.
		for _, stream := range []string{"nodejs:24", "nodejs:22", "nodejs:20"} {
			if _, err := m.System.Run(ctx, "dnf", "module", "enable", "-y", stream); err == nil {
				break
			}
		}
	}
	return m.System.RunAll(ctx, []string{"dnf", "install", "-y", "/usr/bin/node", "/usr/bin/npm", "libatomic"})
}

// installPackages also installs libatomic, which the official builds of Node.js need since version 25.
func (m Machine) installPackages(ctx context.Context, missing []string) error {
	if len(missing) == 0 {
		return nil
	}
	m.System.Report("installing " + strings.Join(missing, ", "))
	if system.LookPath("apt-get") == "" {
		return m.installWithDNF(ctx, missing)
	}
	missing = append(missing, "libatomic1")
	// A single unreachable repository fails the update, but Node.js may still be installable.
	updateErr := m.System.RunApt(ctx, "update")
	if errors.Is(updateErr, system.ErrAptLocked) {
		return updateErr
	}
	if err := m.checkNodeJS(ctx); err != nil { // a fresh image has no package lists before the update
		return err
	}
	if err := m.System.RunApt(ctx, append([]string{"install", "-y", "--no-install-recommends", "--no-remove"}, missing...)...); err != nil {
		return errors.Join(updateErr, err)
	}
	return nil
}

var nodeVersionPattern = regexp.MustCompile(`(?:^v|Candidate: (?:\d+:)?)(\d+)\.`)

// checkNodeJS fails if the installed Node.js, or else the version apt would install, is too old for meshnode's preload script.
func (m Machine) checkNodeJS(ctx context.Context) error {
	const minMajor = 18
	text, err := m.System.Run(ctx, "node", "--version")
	if err != nil {
		text, _ = m.System.Run(ctx, "apt-cache", "policy", "nodejs") // on failure, the version is unknown
	}
	if match := nodeVersionPattern.FindStringSubmatch(text); match != nil {
		if major, _ := strconv.Atoi(match[1]); major < minMajor {
			return fmt.Errorf("its system has Node.js %d; install %d or newer into /usr/local, or use a newer system", major, minMajor)
		}
	}
	return nil
}
