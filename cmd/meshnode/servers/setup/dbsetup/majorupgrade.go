package dbsetup

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"meshnode/cmd/meshnode/servers/setup/system"
	"meshnode/node/host/stat"
	"meshnode/store/spec"
)

// An upgrade copies the data into a draft, and leaves the present folder as it is. Two renames switch to the draft.
const (
	upgradeFolder = postgresFolder + ".upgrade" // for sockets, and the folders below
	upgradeDraft  = upgradeFolder + "/draft"
	upgradeResult = upgradeFolder + "/result" // the draft, once it is whole
)

func (m Manager) upgradePostgres(ctx context.Context) error {
	if stat.MayExist(patroniDropIn) {
		return errors.New("replicas cannot change their major version; first run: meshnode db replicate postgres -undo")
	}
	if !stat.MayExist(postgresFolder) && stat.Exists(upgradeResult) {
		return m.switchToUpgrade(ctx)
	}
	version, err := readDataVersion()
	if err != nil {
		return err
	}
	err = m.installNextPostgres(ctx, version)
	if err != nil {
		return err
	}
	if findPostgres() == formatProgramFolder(version) {
		m.System.Report("PostgreSQL " + version + " is the newest that this system has")
		return m.startInstance(ctx, newPostgresInstance())
	}
	err = m.checkUpgradable(ctx, version)
	if err != nil {
		return err
	}
	err = m.pinSearchPaths(ctx, version)
	if err != nil {
		return err
	}
	m.System.Report("copying the data for PostgreSQL " + findNewestVersion() + "; the databases are down meanwhile")
	announceRestart(postgresUnit)
	err = m.draftUpgrade(ctx, version)
	if err != nil {
		m.removeUpgradeFolder(ctx)
		return errors.Join(fmt.Errorf("PostgreSQL stays at version %s: %w", version, err), m.startInstance(ctx, newPostgresInstance()))
	}
	aside := nameAside(postgresFolder)
	err = os.Rename(postgresFolder, aside)
	if err != nil {
		m.removeUpgradeFolder(ctx)
		return errors.Join(err, m.startInstance(ctx, newPostgresInstance()))
	}
	m.System.Report("the data of version " + version + " is kept; to free the space, delete " + aside)
	return m.switchToUpgrade(ctx)
}

// installNextPostgres also installs the successor of each extension's package, where there is one. pg_upgrade names any other.
func (m Manager) installNextPostgres(ctx context.Context, version string) error {
	major, err := m.findCandidate(ctx, "postgresql")
	if err != nil || fmt.Sprint(major) <= version {
		return err
	}
	m.System.Report(fmt.Sprint("installing postgresql-", major))
	err = m.installPostgres(ctx, major)
	if err != nil {
		return err
	}
	known, _ := m.System.Run(ctx, "dpkg-query", "-Wf", "${db:Status-Status} ${Package}\n", "postgresql-"+version+"-*")
	for line := range strings.Lines(known) {
		name, isInstalled := strings.CutPrefix(strings.TrimSpace(line), "installed postgresql-"+version+"-")
		if isInstalled && m.installPackage(ctx, fmt.Sprint("postgresql-", major, "-", name)) != nil {
			m.System.Report(fmt.Sprintf("warning: apt has no postgresql-%d-%s", major, name))
		}
	}
	return nil
}

func (m Manager) checkUpgradable(ctx context.Context, version string) error {
	const spareMiB = 512
	if !stat.Exists(formatProgramFolder(version) + "/postgres") {
		return fmt.Errorf("the data needs postgresql-%s, which was removed; install it again from the former release and repeat the "+
			"command, or load each database's last backup: meshnode db restore -force latest", version)
	}
	m.removeUpgradeFolder(ctx)
	var needed uint64
	size, err := m.System.Run(ctx, "du", "-sm", postgresFolder+"/base")
	_, _ = fmt.Sscan(size, &needed) // du prints its sum also if a file has vanished
	if needed == 0 {
		return err
	}
	free := measureFreeMiB(postgresFolder)
	if free < needed+spareMiB {
		return fmt.Errorf("the copy needs %d MiB in %s, which has %d MiB free; add space", needed+spareMiB, spec.DatabasesFolder, free)
	}
	return nil
}

func formatAsPostgres(program string, args ...string) []string {
	return append([]string{"runuser", "-u", "postgres", "--", "env", "-C", upgradeFolder, filepath.Join(findPostgres(), program)}, args...)
}

// removeUpgradeFolder also ends the server that an interrupted attempt has left.
func (m Manager) removeUpgradeFolder(ctx context.Context) {
	if stat.Exists(upgradeDraft + "/postmaster.pid") {
		_ = m.System.RunAll(ctx, formatAsPostgres("pg_ctl", "stop", "-D", upgradeDraft, "-m", "immediate")) // it need not run
	}
	_ = os.RemoveAll(upgradeFolder) // the next attempt reports what is in its way
}

func (m Manager) draftUpgrade(ctx context.Context, version string) error {
	err := m.System.RunAll(ctx, formatMakeFolder(upgradeFolder), formatInitdb(upgradeDraft), []string{"systemctl", "stop", postgresUnit})
	if err != nil {
		return err
	}
	stopLeftover := func() { // a killed pg_upgrade leaves its server running
		_ = m.System.RunAll(ctx, formatAsPostgres("pg_ctl", "stop", "-D", postgresFolder, "-m", "fast")) // usually there is none
	}
	stopLeftover()
	defer stopLeftover()
	for _, name := range []string{"postgresql.conf", "postgresql.auto.conf", "pg_hba.conf", "pg_ident.conf", certificateFile} {
		if err == nil && stat.MayExist(filepath.Join(postgresFolder, name)) {
			err = m.System.RunAll(ctx, []string{"cp", "-a", filepath.Join(postgresFolder, name), upgradeDraft})
		}
	}
	if err != nil {
		return err
	}
	err = m.System.RunAll(ctx, formatAsPostgres("pg_upgrade", "--old-bindir", formatProgramFolder(version), "--old-datadir", postgresFolder,
		"--new-datadir", upgradeDraft))
	if err != nil {
		findings, _ := filepath.Glob(upgradeDraft + "/pg_upgrade_output.d/*/*.txt") // the pattern is valid
		for _, path := range findings {
			text, _ := os.ReadFile(path) // pg_upgrade's own message remains
			err = fmt.Errorf("%w; %s: %s", err, filepath.Base(path), system.JoinLastLines(string(text)))
		}
		return err
	}
	options := "-c listen_addresses= -c unix_socket_directories=" + upgradeFolder
	err = m.System.RunAll(ctx, formatAsPostgres("pg_ctl", "start", "-D", upgradeDraft, "-l", "log", "-o", options))
	if err == nil {
		err = m.renewIndexes(ctx)
	}
	if err != nil {
		return err
	}
	return m.System.RunAll(ctx, formatAsPostgres("pg_ctl", "stop", "-t", "3600", "-D", upgradeDraft),
		[]string{"mv", "-T", upgradeDraft, upgradeResult})
}

// renewIndexes is needed because a newer system sorts text differently. pg_upgrade also leaves the statistics behind.
func (m Manager) renewIndexes(ctx context.Context) error {
	formatClient := func(program string, args ...string) []string {
		return formatAsPostgres(program, append([]string{"-h", upgradeFolder, "-p", fmt.Sprint(spec.PostgresPort)}, args...)...)
	}
	list := formatClient("psql", "-XAt", "-c",
		"select datname from pg_database where datallowconn and datcollversion <> pg_database_collation_actual_version(oid)")
	outdated, err := m.System.Run(ctx, list[0], list[1:]...)
	if err != nil {
		return err
	}
	var commands [][]string
	for name := range strings.Lines(outdated) {
		name = strings.TrimSuffix(name, "\n")
		refresh := `alter database "` + strings.ReplaceAll(name, `"`, `""`) + `" refresh collation version`
		commands = append(commands, formatClient("reindexdb", "-d", name), formatClient("psql", "-Xc", refresh))
	}
	for _, command := range append(commands, formatClient("vacuumdb", "--all", "--analyze-only")) {
		// A project's own settings must not hinder this.
		err = m.System.RunAll(ctx,
			append([]string{"env", "PGOPTIONS=-c statement_timeout=0 -c default_transaction_read_only=off -c role=none"},
				command...))
		if err != nil {
			return err
		}
	}
	return nil
}

func (m Manager) switchToUpgrade(ctx context.Context) error {
	err := m.System.RunAll(ctx, []string{"mv", "-T", upgradeResult, postgresFolder}, []string{"sync", spec.DatabasesFolder})
	if err != nil {
		return err
	}
	m.removeUpgradeFolder(ctx)
	return m.startInstance(ctx, newPostgresInstance())
}
