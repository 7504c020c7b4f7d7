package dbsetup

import (
	"cmp"
	"context"
	"os"
	"regexp"

	"meshnode/node/host/stat"
)

func (m Manager) stopPatroni(ctx context.Context, _ Replica) error {
	if !stat.MayExist(patroniDropIn) {
		return nil
	}
	return m.System.RunAll(ctx, []string{"systemctl", "disable", "--now", postgresUnit})
}

// removePatroni removes the drop-in last, which marks the work as unfinished until then.
func (m Manager) removePatroni(ctx context.Context) (err error) {
	if stat.MayExist(etcdUnitFile) {
		err = m.System.RunAll(ctx, []string{"systemctl", "disable", "--now", etcdUnit})
	}
	if err != nil {
		return err
	}
	return m.System.RunAll(ctx, []string{"rm", "-rf", etcdUnitFile, replicaFolder, patroniDropIn}, []string{"systemctl", "daemon-reload"})
}

// runPostgresAlone returns to the instance of "db create", with this member's data.
func (m Manager) runPostgresAlone(ctx context.Context, r Replica) error {
	const ownSettings = postgresFolder + "/postgresql.base.conf" // where Patroni has moved them
	in := newPostgresInstance()
	announceRestart(postgresUnit)
	err := m.stopPatroni(ctx, r)
	if err == nil && stat.MayExist(ownSettings) {
		err = keepSettings(ownSettings)
		err = cmp.Or(err, m.System.RunAll(ctx, []string{"sed", "-i", "/^hostssl /d", postgresFolder + "/pg_hba.conf"},
			[]string{"rm", "-f", postgresFolder + "/standby.signal", postgresFolder + "/patroni.dynamic.json", ownSettings + ".backup"},
			[]string{"mv", "-T", ownSettings, in.SettingsFile()}))
	}
	if err == nil {
		err = m.removePatroni(ctx)
	}
	if err != nil || !stat.MayExist(in.SettingsFile()) {
		return err
	}
	return m.startInstance(ctx, in)
}

// replicationLineRE matches the lines of Patroni's file that make sense only for a member.
var replicationLineRE = regexp.MustCompile(`(?m)^(?:#|include|cluster_name|listen_addresses|port |ssl|hba_file|ident_file|unix_socket|` +
	`primary_|recovery_|restore_command|synchronous_standby_names|(?:max_slot_)?wal_keep_size|wal_(?:sender|receiver|retrieve)_).*\n`)

// keepSettings adds those of "patronictl edit-config" to a file.
func keepSettings(file string) error {
	text, _ := os.ReadFile(newPostgresInstance().SettingsFile()) // or the earlier settings apply
	return appendSetting(file, replicationLineRE.ReplaceAllString(string(text), ""))
}

// setPostgresAside leaves the server without PostgreSQL.
func (m Manager) setPostgresAside(ctx context.Context, _ Replica) (err error) {
	unitFile := newPostgresInstance().unitFile()
	if stat.MayExist(unitFile) {
		err = m.System.RunAll(ctx, []string{"systemctl", "disable", "--now", postgresUnit}, []string{"rm", unitFile})
	}
	files, _ := os.ReadDir(postgresFolder)
	if err == nil && len(files) > 0 {
		err = m.moveAside(postgresFolder, "PostgreSQL")
	}
	if err != nil {
		return err
	}
	return m.removePatroni(ctx)
}

func (m Manager) moveAside(folder, name string) error {
	aside := nameAside(folder)
	m.System.Report("its copy of " + name + " is no longer used; to free the space, delete " + aside)
	return os.Rename(folder, aside)
}
