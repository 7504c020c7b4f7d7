package engine

import (
	"context"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"meshnode/node/host/processes/procfs"
	"meshnode/node/host/rights"
	"meshnode/node/portable/api"
	"meshnode/store/spec"
)

// replicaQuery returns an api.LocalReplica. A WAL file's name begins with the timeline.
const replicaQuery = `select case when pg_is_in_recovery() then '{}' else json_build_object('primary', true,
	'timeline', ('x' || left(pg_walfile_name(pg_current_wal_lsn()), 8))::bit(32)::int,
	'stalled', cardinality(string_to_array(current_setting('synchronous_standby_names'), ',')) >
		(select count(*) from pg_stat_replication where sync_state = 'sync'),
	'lags', (select json_object_agg(application_name, greatest(pg_current_wal_lsn() - replay_lsn, 0)) from pg_stat_replication)) end`

// InspectReplica asks this server's PostgreSQL for its role, on a new connection.
func InspectReplica(ctx context.Context) (r api.LocalReplica, _ error) {
	row, err := postgresDatabase{socket: spec.PostgresSocketFolder}.query(ctx, superuser, replicaQuery)
	if err == nil {
		err = json.Unmarshal(row[0], &r)
	}
	return r, err
}

// Commit flushes one record of the WAL, and changes no data. It does not wait for standbys.
func Commit(ctx context.Context) error {
	return postgresDatabase{socket: spec.PostgresSocketFolder}.run(ctx, "set synchronous_commit = local",
		"select pg_logical_emit_message(true, 'meshnode', '') where not pg_is_in_recovery()")
}

// WriteProbe flushes one byte to the disk of this server's member. It needs no new room after the first time.
func WriteProbe() error {
	file, err := rights.OpenFile(spec.DatabasesFolder+"/replica/probe", os.O_WRONLY|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	_, err = file.WriteString("\n")
	return errors.Join(err, syscall.Fdatasync(int(file.Fd())), file.Close())
}

// IsDiskError tells a disk that has failed from a node that lacks the rights.
func IsDiskError(err error) bool { return errors.Is(err, syscall.EIO) }

// KillMember ends Patroni, whose leader key then expires, and reports whether it ran. systemd ends PostgreSQL with it, and starts both
// again. Until then no commit is confirmed without the standbys. It reads only /proc, because the disk may hang.
func KillMember() (hasKilled bool) {
	paths, _ := filepath.Glob("/proc/[0-9]*") // the pattern is valid
	for _, path := range paths {
		pid, _ := strconv.Atoi(filepath.Base(path))
		group := string(procfs.AppendFile(nil, path+"/cgroup"))
		if strings.HasSuffix(group, "/meshnode-postgres.service\n") && slices.Contains(procfs.ReadCommandLine(pid), "/usr/bin/patroni") {
			hasKilled = syscall.Kill(pid, syscall.SIGKILL) == nil || hasKilled
		}
	}
	return hasKilled
}
