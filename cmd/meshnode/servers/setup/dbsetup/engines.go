package dbsetup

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

	"meshnode/cmd/meshnode/servers/setup/system"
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

// findNewestVersion returns the major version of findPostgres, which must have found one.
func findNewestVersion() string { return filepath.Base(filepath.Dir(findPostgres())) }

var candidatePattern = regexp.MustCompile(`Candidate: (?:\d+:)?(\d+)`)

// installEngine keeps the packages from starting an instance of their own. A package that is installed stays as it is.
func (m Manager) installEngine(ctx context.Context, engine spec.Engine) error {
	if system.LookPath("apt-get") == "" || !stat.Exists("/run/systemd/system") {
		return errOtherSystem
	}
	if (engine == spec.Redis && stat.Exists(spec.RedisProgram)) ||
		(engine == spec.Postgres && findPostgres() >= "/usr/lib/postgresql/15") {
		return nil
	}
	name, oldest := "postgresql", 15
	if engine == spec.Redis {
		name, oldest = "redis-server", 7
	}
	m.System.Report("installing " + name)
	major, err := m.findCandidate(ctx, name)
	switch {
	case err != nil:
		return err
	case major < oldest:
		return errOtherSystem
	case engine == spec.Redis:
		return m.installWithoutUnit(ctx, name, name)
	}
	return m.installPostgres(ctx, major)
}

// findCandidate returns the major version that apt would install.
func (m Manager) findCandidate(ctx context.Context, name string) (major int, _ error) {
	updateErr := m.System.RunApt(ctx, "update") // a single unreachable repository fails it
	policy, _ := m.System.Run(ctx, "apt-cache", "policy", name)
	match := candidatePattern.FindStringSubmatch(policy)
	if match == nil || errors.Is(updateErr, system.ErrAptLocked) {
		return 0, cmp.Or(updateErr, fmt.Errorf("apt has no package %s; check its sources", name))
	}
	return strconv.Atoi(match[1])
}

// installExtension serves the version of the data, and that of the trial restores.
func (m Manager) installExtension(ctx context.Context, name string) error {
	if findPostgres() == "" {
		return nil
	}
	version, _ := readDataVersion() // a server with only backups has none
	newest := findNewestVersion()
	for _, major := range []string{cmp.Or(version, newest), newest} {
		if stat.Exists("/usr/share/postgresql/" + major + "/extension/" + name + ".control") {
			continue
		}
		packageName := spec.FindExtensionPackage(name, major)
		_, err := m.findCandidate(ctx, packageName)
		if err != nil {
			return fmt.Errorf("the extension %s is not installed: %w, or install the extension by hand", name, err)
		}
		m.System.Report("installing " + packageName)
		err = m.installPackage(ctx, packageName)
		if err != nil {
			return err
		}
	}
	return nil
}

func (m Manager) installPackage(ctx context.Context, names ...string) error {
	return m.System.RunApt(ctx, append([]string{"install", "-y", "--no-install-recommends", "--no-remove"}, names...)...)
}

// installPostgres names the version, so that an upgrade of the system neither removes it nor adds another.
func (m Manager) installPostgres(ctx context.Context, major int) error {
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

// installWithoutUnit masks the named unit of the packages for good, because their updates start a disabled one too.
func (m Manager) installWithoutUnit(ctx context.Context, name string, packages ...string) error {
	err := m.System.RunAll(ctx, []string{"systemctl", "mask", name})
	if err != nil {
		return err
	}
	return m.installPackage(ctx, packages...)
}

// MaskStockUnits is for a server on which an earlier release has only disabled them. One that has stored something is the operator's.
func (m Manager) MaskStockUnits(ctx context.Context) error {
	if !stat.Exists(spec.DatabasesFolder) && !stat.Exists(filepath.Join(m.DataDir, "databases")) {
		return nil
	}
	for unit, folder := range map[string]string{"redis-server": "/var/lib/redis", "etcd": "/var/lib/etcd/default"} {
		state, _ := m.System.Run(ctx, "systemctl", "show", "--value", "--property=ActiveState,UnitFileState", unit)
		files, _ := os.ReadDir(folder)
		if state != "inactive\ndisabled" || len(files) > 0 {
			continue
		}
		err := m.System.RunAll(ctx, []string{"systemctl", "mask", unit})
		if err != nil {
			return err
		}
	}
	return nil
}

func dialLocal(ctx context.Context, port int) (net.Conn, error) {
	dialer := net.Dialer{Timeout: time.Second}
	dialer.SetMultipathTCP(false)
	return dialer.DialContext(ctx, "tcp", fmt.Sprint("127.0.0.1:", port))
}

func isListening(ctx context.Context, port int) bool {
	conn, err := dialLocal(ctx, port)
	return err == nil && conn.Close() == nil
}
