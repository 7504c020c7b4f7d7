package engine

import (
	"context"
	"encoding/json"

	"meshnode/node/api"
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
