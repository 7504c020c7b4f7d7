package serves

import (
	"cmp"
	"context"
	"errors"
	"net/url"
	"os"
	"strconv"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
)

// postgresQuery returns NULL on a replica. On a primary it returns the timeline: the first eight hex digits of the WAL file name.
const postgresQuery = "select case when not pg_is_in_recovery() then left(pg_walfile_name(pg_current_wal_lsn()), 8) end"

type postgresSession struct{ conn *pgconn.PgConn }

func connectPostgres(ctx context.Context, addr string, getenv func(string) string) (session, error) {
	// The app must not get to use the node's own password file or client certificate.
	settings := url.Values{"application_name": {"meshnode"}, "sslmode": {cmp.Or(getenv("PGSSLMODE"), "prefer")},
		"passfile": {os.DevNull}, "sslcert": {""}, "sslkey": {""},
		"sslrootcert": {getenv("PGSSLROOTCERT")}, "target_session_attrs": {"any"}}
	config, err := pgconn.ParseConfig((&url.URL{Scheme: "postgres", Host: addr, RawQuery: settings.Encode()}).String())
	if err != nil {
		return nil, err
	}
	config.User, config.Password = cmp.Or(getenv("PGUSER"), "postgres"), getenv("PGPASSWORD")
	config.Database, config.DialFunc, config.MaxProtocolMessageBodyLen = cmp.Or(getenv("PGDATABASE"), "postgres"), dialContext, maxOutput
	conn, err := pgconn.ConnectConfig(ctx, config)
	if pgErr, ok := errors.AsType[*pgconn.PgError](err); ok {
		if pgErr.Code == "57P03" { // cannot_connect_now: starting, recovering or shutting down
			return nil, downError{pgErr.Message}
		}
		return nil, pgErr // the wrapping error only repeats the address for each attempt
	}
	return postgresSession{conn}, err
}

func (s postgresSession) queryRole(ctx context.Context) (instanceInfo, error) {
	results, err := s.conn.Exec(ctx, postgresQuery).ReadAll()
	if err != nil {
		return instanceInfo{}, err
	}
	if len(results) != 1 || len(results[0].Rows) != 1 || len(results[0].Rows[0]) != 1 {
		return instanceInfo{}, errors.New("PostgreSQL has not returned one value")
	}
	timeline := results[0].Rows[0][0]
	if timeline == nil {
		return instanceInfo{replica: true, readOnlyReason: "it is a replica", replication: s.queryReplication(ctx)}, nil
	}
	epoch, err := strconv.ParseUint(string(timeline), 16, 32)
	return instanceInfo{epoch: epoch}, err
}

// A user without pg_read_all_stats sees the receiver's row, but not its status.
const postgresReplicaQuery = `select exists(select from pg_stat_wal_receiver where coalesce(status, 'streaming') = 'streaming'),
	pg_last_wal_receive_lsn() > pg_last_wal_replay_lsn() and current_setting('recovery_min_apply_delay') = '0',
	pg_last_wal_replay_lsn(), extract(epoch from now() - pg_last_xact_replay_timestamp())::int`

func (s postgresSession) queryReplication(ctx context.Context) (r replication) {
	results, err := s.conn.Exec(ctx, postgresReplicaQuery).ReadAll()
	if err != nil ||
		len(results) != 1 ||
		len(results[0].Rows) != 1 ||
		len(results[0].Rows[0]) != 4 {
		return r
	}
	row := results[0].Rows[0]
	r.isDetached, r.position = string(row[0]) == "f", string(row[2])
	if string(row[1]) == "t" { // otherwise the last transaction is old because the primary is idle
		seconds, _ := strconv.Atoi(string(row[3])) // NULL before the first transaction
		r.hasBacklog, r.lag = true, time.Duration(seconds)*time.Second
	}
	return r
}

func (s postgresSession) close() {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	_ = s.conn.Close(ctx) // the socket is closed in any case
}
