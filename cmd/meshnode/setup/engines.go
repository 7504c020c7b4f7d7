package setup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"time"

	"meshnode/node/host/stat"
	"meshnode/store/spec"
)

var errOtherSystem = errors.New("meshnode installs databases only on Debian 12, Ubuntu 24.04 and newer, with systemd; " +
	"run your own, and give its URL with -secret-env")

// findPostgres returns the folder with the newest server's programs, or "".
func findPostgres() string {
	found, _ := filepath.Glob(filepath.Join(spec.PostgresPrograms, "initdb")) // the pattern is valid
	if len(found) == 0 {
		return ""
	}
	return filepath.Dir(found[len(found)-1])
}

var candidatePattern = regexp.MustCompile(`Candidate: (?:\d+:)?(\d+)`)

// installEngine keeps the packages from starting an instance of their own. A package that is installed stays as it is.
func (m Machine) installEngine(ctx context.Context, engine spec.Engine) error {
	if lookSystemPath("apt-get") == "" || !stat.Exists("/run/systemd/system") {
		return errOtherSystem
	}
	if engine == spec.Redis && stat.Exists(spec.RedisProgram) || engine == spec.Postgres && findPostgres() >= "/usr/lib/postgresql/15" {
		return nil
	}
	name, oldest := "postgresql", 15
	if engine == spec.Redis {
		name, oldest = "redis-server", 7
	}
	m.Report("installing " + name)
	updateErr := m.runApt(ctx, "update") // a single unreachable repository fails it
	policy, _ := m.runCommand(ctx, "apt-cache", "policy", name)
	match := candidatePattern.FindStringSubmatch(policy)
	if match == nil || errors.Is(updateErr, errLocked) {
		return cmp.Or(updateErr, fmt.Errorf("apt has no package %s; check its sources", name))
	}
	major, _ := strconv.Atoi(match[1])
	switch {
	case major < oldest:
		return errOtherSystem
	case engine == spec.Redis:
		return m.installWithoutUnit(ctx, name, name)
	}
	return m.installPostgres(ctx, major)
}

func (m Machine) installPackage(ctx context.Context, names ...string) error {
	return m.runApt(ctx, append([]string{"install", "-y", "--no-install-recommends", "--no-remove"}, names...)...)
}

// installPostgres names the version, so that an upgrade of the system neither removes it nor adds another.
func (m Machine) installPostgres(ctx context.Context, major int) error {
	const setting = "/etc/postgresql-common/createcluster.d/meshnode.conf"
	err := cmp.Or(os.MkdirAll(filepath.Dir(setting), 0o755), writeSetting(setting, "create_main_cluster = false\n"))
	if err == nil {
		err = m.installPackage(ctx, fmt.Sprint("postgresql-", major))
	}
	if err != nil {
		return err
	}
	return os.Remove(setting)
}

// installWithoutUnit leaves the named unit of the packages off.
func (m Machine) installWithoutUnit(ctx context.Context, name string, packages ...string) error {
	err := m.runCommands(ctx, []string{"systemctl", "mask", name})
	if err == nil {
		err = m.installPackage(ctx, packages...)
	}
	if err != nil {
		return err
	}
	return m.runCommands(ctx, []string{"systemctl", "unmask", name}, []string{"systemctl", "disable", name})
}

func isListening(ctx context.Context, port int) bool {
	dialer := net.Dialer{Timeout: time.Second}
	dialer.SetMultipathTCP(false)
	conn, err := dialer.DialContext(ctx, "tcp", fmt.Sprint("127.0.0.1:", port))
	return err == nil && conn.Close() == nil
}
