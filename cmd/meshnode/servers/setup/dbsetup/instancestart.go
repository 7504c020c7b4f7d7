package dbsetup

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"time"

	"meshnode/cmd/meshnode/servers/setup/system"
	"meshnode/node/databases/replicas"
	"meshnode/node/host/stat"
	"meshnode/node/portable/api"
	"meshnode/store/spec"
	"meshnode/store/wholefile"
)

var errKeepsFailing = errors.New("it ends at each start")

// certificateFile is in the data folder, so that each copy of that folder can start.
const certificateFile = "server.pem"

// startOrReplace sets a folder aside only if the operator has asked for it, and neither time nor room can help.
func (m Manager) startOrReplace(ctx context.Context, in Instance) error {
	const leastFreeMiB = 64
	err := m.startInstance(ctx, in)
	switch {
	case !errors.Is(err, errKeepsFailing):
		return err
	case measureFreeMiB(in.Folder()) < leastFreeMiB:
		return fmt.Errorf("%w; the disk of %s is full: free or add space, and it starts with all its data", err, in.Folder())
	case in.Goal != Replacement:
		return fmt.Errorf("%w; %s; if nothing helps, move its folder aside and load the newest copy: %s -force latest", err,
			describeRepair(in), api.FormatDatabaseCommand("restore", in.DatabaseID))
	}
	aside := nameAside(in.Folder())
	err = m.System.RunAll(ctx, []string{"systemctl", "stop", in.Unit()}, []string{"mv", "-T", in.Folder(), aside})
	if err != nil {
		return err
	}
	m.System.Report("the folder that does not start is kept as " + aside + "; each database in it needs a restore")
	err = m.initializeFolder(ctx, in)
	if err != nil {
		return err
	}
	return m.startInstance(ctx, in)
}

func describeRepair(in Instance) string {
	if in.Engine == spec.Redis {
		return "to keep all writes before the damage, run there: redis-check-aof --fix " + in.Folder() +
			"/appendonlydir/appendonly.aof.manifest"
	}
	return "correct that first"
}

func nameAside(folder string) string {
	return folder + time.Now().UTC().Format("-until-2006-01-02T150405")
}

// measureFreeMiB returns 0 if the disk does not tell.
func measureFreeMiB(folder string) uint64 {
	var disk syscall.Statfs_t
	_ = syscall.Statfs(folder, &disk)
	return disk.Bavail * uint64(disk.Bsize) >> 20
}

var programFolderRE = regexp.MustCompile(`/usr/lib/postgresql/\d+/bin`)

// writeUnit keeps an operator's changes, but makes the programs follow the version of the data.
func writeUnit(in Instance) error {
	unit, err := formatUnit(in)
	if err != nil {
		return err
	}
	present, err := os.ReadFile(in.unitFile())
	if err == nil {
		unit = programFolderRE.ReplaceAllString(string(present), programFolderRE.FindString(unit))
	}
	if unit == string(present) {
		return nil
	}
	return wholefile.Write(in.unitFile(), []byte(unit), 0o644)
}

func checkPostgresPrograms() error {
	version, _ := readDataVersion() // an unreadable one has no programs either
	if !stat.Exists(formatProgramFolder(version) + "/postgres") {
		return fmt.Errorf("%s has not started: %w, because PG_VERSION in its folder asks for the package postgresql-%s, which is "+
			"not installed", postgresUnit, errKeepsFailing, version)
	}
	return nil
}

func (m Manager) startInstance(ctx context.Context, in Instance) error {
	if in.Engine == spec.Postgres {
		err := checkPostgresPrograms()
		if err != nil {
			return err
		}
	}
	err := writeUnit(in)
	action := "start"
	if err == nil && in.Resizes {
		announceRestart(in.Unit())
		action, err = "restart", appendSetting(in.SettingsFile(), formatConnections(in))
	}
	if err == nil {
		err = m.System.RunAll(ctx, []string{"systemctl", "enable", in.Unit()}, []string{"systemctl", action, in.Unit()})
	}
	if err == nil {
		err = m.awaitInstance(ctx, in)
	}
	if err != nil || in.Engine != spec.Postgres {
		return err
	}
	return m.offerTLS(ctx, in)
}

func (m Manager) awaitInstance(ctx context.Context, in Instance) error {
	const failures = 3
	countRestarts := func() int {
		text, _ := m.System.Run(ctx, "systemctl", "show", "--value", "--property=NRestarts", in.Unit())
		n, _ := strconv.Atoi(text) // 0 if systemd does not tell
		return n
	}
	before, cause := countRestarts(), errors.New("it may still be reading its data")
	for end := time.Now().Add(time.Minute); time.Now().Before(end) && ctx.Err() == nil; time.Sleep(100 * time.Millisecond) {
		if m.isAccepting(ctx, in) {
			return nil
		}
		if countRestarts() >= before+failures {
			cause = errKeepsFailing
			break
		}
	}
	log, _ := m.System.Run(ctx, "journalctl", "--lines=3", "--output=cat", "_SYSTEMD_UNIT="+in.Unit()+".service") // best effort
	return fmt.Errorf("%s has not started: %w (%s); see there: journalctl -u %[1]s", in.Unit(), cause, system.JoinLastLines(log))
}

func (m Manager) isAccepting(ctx context.Context, in Instance) bool {
	if in.Engine == spec.Redis {
		return hasRedisLoaded(ctx, in)
	}
	_, err := m.System.Run(ctx, filepath.Join(findPostgres(), "pg_isready"), "-U", "postgres", "-h", spec.PostgresSocketFolder,
		"-p", fmt.Sprint(spec.PostgresPort))
	return err == nil
}

// hasRedisLoaded asks, because Redis listens before it has read its files.
func hasRedisLoaded(ctx context.Context, in Instance) bool {
	conn, err := dialLocal(ctx, in.InstancePort())
	if err != nil {
		return false
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(time.Second))
	fmt.Fprintf(conn, "AUTH %s\r\nPING\r\n", in.Password)
	answers := bufio.NewScanner(conn)
	hasLoggedIn := answers.Scan()
	return hasLoggedIn && answers.Scan() && !strings.HasPrefix(answers.Text(), "-LOADING")
}

var sslSettingRE = regexp.MustCompile(`(?m)^\s*ssl\s*=`)

// offerTLS is for drivers that insist on it. The traffic is encrypted anyway, so no authority vouches for the certificate.
func (m Manager) offerTLS(ctx context.Context, in Instance) error {
	settings, err := os.ReadFile(in.SettingsFile())
	if err != nil || sslSettingRE.Match(settings) {
		return err
	}
	path := filepath.Join(in.Folder(), certificateFile)
	if !stat.MayExist(path) {
		err = writeOwnCertificate(path)
	}
	if err == nil {
		err = m.System.RunAll(ctx, []string{"chown", "-h", "postgres:", path})
	}
	if err == nil {
		err = appendSetting(in.SettingsFile(), fmt.Sprintf("ssl_cert_file = '%s'\nssl_key_file = '%[1]s'\nssl = on\n", certificateFile))
	}
	if err != nil {
		return err
	}
	return m.System.RunAll(ctx, []string{"systemctl", "kill", "--kill-whom=main", "--signal=HUP", in.Unit()})
}

func writeOwnCertificate(path string) error {
	authority, err := replicas.NewAuthority()
	if err != nil {
		return err
	}
	identity, _, err := replicas.IssueCertificate(authority, netip.AddrFrom4([4]byte{127, 0, 0, 1}))
	if err != nil {
		return err
	}
	return wholefile.Write(path, []byte(identity), 0o600)
}

// announceRestart keeps the node from reporting a failure. Without it, the restart works all the same.
func announceRestart(unit string) {
	_ = os.MkdirAll(spec.RestartsFolder, 0o755)
	_ = os.Chmod(spec.RestartsFolder, 0o755)
	_ = writeSetting(filepath.Join(spec.RestartsFolder, unit), "")
}
