package engine

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"meshnode/node/portable/api"
	"meshnode/store/spec"
)

const superuser = "postgres"

// postgresDatabase puts names and the password into SQL unquoted, because meshnode makes them of letters, digits and underscores.
type postgresDatabase struct {
	api.DatabaseResult
	folder, socket string
}

// findPostgresProgram returns the newest version, which also works with older servers, or "".
func findPostgresProgram(name string) string {
	found, _ := filepath.Glob(filepath.Join(spec.PostgresPrograms, name)) // the pattern is valid
	if len(found) == 0 {
		return ""
	}
	return found[len(found)-1]
}

func (p postgresDatabase) connect(ctx context.Context, user, database string) (*pgconn.PgConn, error) {
	config, err := pgconn.ParseConfig("host=/ sslmode=disable connect_timeout=30 application_name=meshnode passfile=" + os.DevNull)
	if err != nil {
		return nil, err
	}
	config.Host, config.Port, config.User, config.Password, config.Database = p.socket, spec.PostgresPort, user, p.Password, database
	// These override what a project has set for its database or its role.
	config.RuntimeParams["default_transaction_read_only"], config.RuntimeParams["statement_timeout"] = "off", "0"
	config.RuntimeParams["role"] = "none"
	config.RuntimeParams["client_connection_check_interval"] = "1s" // a long statement ends with its caller
	if user == superuser {                                          // some of these statements have passwords
		config.RuntimeParams["pg_stat_statements.track"] = "none"
	}
	conn, err := pgconn.ConnectConfig(ctx, config)
	if errors.Is(err, os.ErrNotExist) {
		return nil, errors.New("PostgreSQL does not run")
	}
	return conn, err
}

// query runs each text as the superuser, in a transaction of its own. It returns the first row of the last, if there is one.
func (p postgresDatabase) query(ctx context.Context, database string, texts ...string) (row [][]byte, err error) {
	conn, err := p.connect(ctx, superuser, database)
	if err != nil {
		return nil, err
	}
	defer conn.Close(ctx)
	for _, text := range texts {
		results, err := conn.Exec(ctx, text).ReadAll()
		if err != nil {
			return nil, err
		}
		row = nil
		if len(results) > 0 && len(results[0].Rows) > 0 {
			row = results[0].Rows[0]
		}
	}
	return row, nil
}

func (p postgresDatabase) run(ctx context.Context, texts ...string) error {
	_, err := p.query(ctx, superuser, texts...)
	return err
}

func (p postgresDatabase) exists(ctx context.Context, name string) (bool, error) {
	row, err := p.query(ctx, superuser, "select 1 from pg_database where datname = '"+name+"'")
	return row != nil, err
}

func (p postgresDatabase) Create(ctx context.Context) error { return p.createAs(ctx, p.Name) }

func (p postgresDatabase) createAs(ctx context.Context, name string) error {
	exists, err := p.exists(ctx, name)
	if err != nil {
		return err
	}
	texts := []string{"do $$ begin create role " + p.Name + "; exception when duplicate_object then null; end $$",
		fmt.Sprintf("alter role %s login password '%s'", p.Name, p.Password)}
	if !exists {
		texts = append(texts, fmt.Sprintf("create database %s owner %s template template0 allow_connections false", name, p.Name))
	}
	return p.run(ctx, append(texts, "revoke all on database "+name+" from public", "alter database "+name+" allow_connections true",
		"revoke all on database postgres, template1 from public")...)
}

func (p postgresDatabase) ResetPassword(ctx context.Context) error {
	return p.run(ctx, fmt.Sprintf("alter role %s password '%s'", p.Name, p.Password))
}

func (p postgresDatabase) Inspect(ctx context.Context) (Usage, error) {
	row, err := p.query(ctx, superuser, fmt.Sprintf(`select pg_database_size('%s'), clients.total, current_setting('max_connections'),
		rolcanlogin, pg_is_in_recovery(), clients.own, rolconnlimit, coalesce('%s=on' = any(rolconfig), false),
		substring(array_to_string(rolconfig, ' ') from 'temp_file_limit=(\d+)MB')
		from pg_roles, (select count(*) total, count(*) filter (where usename = '%[1]s') own
			from pg_stat_activity where backend_type = 'client backend') clients
		where rolname = '%[1]s'`, p.Name, fullDiskMark))
	if err != nil || row == nil {
		return Usage{}, cmp.Or(err, errors.New("PostgreSQL does not have the database"))
	}
	u := Usage{Bytes: parseCount(string(row[0])), Connections: parseCount(string(row[1])), MaxConnections: parseCount(string(row[2])),
		IsFrozen: string(row[3]) == "f", IsStandby: string(row[4]) == "t", OwnConnections: parseCount(string(row[5]))}
	u.ConnectionLimit, _ = strconv.Atoi(string(row[6]))
	u.IsReadOnly, u.TempMiB, u.IsOutdated = string(row[7]) == "t", parseCount(string(row[8])), p.isOutdated(ctx)
	return u, nil
}

// fullDiskMark tells meshnode's read-only setting of a role from the app's own.
const fullDiskMark = "meshnode.disk_full"

// SetLimits ends the sessions if they have to become read-only, or may write again.
func (p postgresDatabase) SetLimits(ctx context.Context, limits Limits) error {
	before, err := p.Inspect(ctx)
	if err != nil {
		return err
	}
	alter := "alter role " + p.Name
	change := fmt.Sprintf("%s connection limit %d;", alter, limits.ConnectionLimit)
	if limits.TempMiB > 0 {
		change += fmt.Sprintf("%s set temp_file_limit = '%dMB';", alter, min(limits.TempMiB, math.MaxInt32>>10))
	} else if before.TempMiB > 0 {
		change += alter + " reset temp_file_limit;"
	}
	if limits.IsReadOnly == before.IsReadOnly {
		return p.run(ctx, change)
	}
	for _, name := range []string{"default_transaction_read_only", fullDiskMark} {
		if limits.IsReadOnly {
			change += alter + " set " + name + " = 'on';"
		} else {
			change += alter + " reset " + name + ";"
		}
	}
	return p.run(ctx, change, "select pg_terminate_backend(pid) from pg_stat_activity where usename = '"+p.Name+"'")
}

func (p postgresDatabase) AddExtension(ctx context.Context, name string) error {
	if !spec.IsExtensionName(name) {
		return fmt.Errorf("%q is not the name of an extension", name)
	}
	_, err := p.query(ctx, p.Name, "set search_path = public", `create extension if not exists "`+name+`" cascade`,
		fmt.Sprintf(grantExtensionTables, p.Name))
	return err
}

// ListExtensions leaves out those that the project has created itself, because its migration will do so again.
func (p postgresDatabase) ListExtensions(ctx context.Context) ([]string, error) {
	row, err := p.query(ctx, p.Name, "set search_path = pg_catalog",
		"select string_agg(extname, ' ' order by oid) from pg_extension where extowner = current_user::regrole and extname <> 'plpgsql'")
	if err != nil {
		return nil, err
	}
	return strings.Fields(string(row[0])), nil
}

// parseCount returns 0 for a figure that the engine does not tell.
func parseCount(text string) uint64 {
	n, _ := strconv.ParseUint(text, 10, 64)
	return n
}

// roleSettingsMark is a setting of each database that is dumped. It shows that a dump is meshnode's, and carries the settings of the
// project's role, which pg_dump leaves out.
const roleSettingsMark = "meshnode.role_settings"

func (p postgresDatabase) markDump(ctx context.Context, database string) error {
	return p.run(ctx, "set synchronous_commit = local", fmt.Sprintf(`do $$ declare mark text; begin
		select encode(convert_to(coalesce(json_agg(s), '[]')::text, 'UTF8'), 'hex') into mark from pg_roles, unnest(rolconfig) s
			where rolname = '%s' and s !~ '^(temp_file_limit|meshnode\.)'
			and not (s ~ '^default_transaction_read_only' and '%s=on' = any(rolconfig));
		if not exists (select from pg_db_role_setting, pg_database d
			where d.oid = setdatabase and datname = '%s' and '%s=' || mark = any(setconfig)) then
			execute format('alter database %[3]s set %[4]s = %%L', mark);
		end if; end $$`, p.Name, fullDiskMark, database, roleSettingsMark))
}

func (p postgresDatabase) Dump(ctx context.Context, former string, to io.Writer) error {
	if former == "" {
		_ = p.markDump(ctx, p.Name) // a full disk must not prevent the dump
	}
	// The pg_dump of another installed version would write what the other servers cannot read.
	row, err := p.query(ctx, superuser, "select setting from pg_config where name = 'BINDIR'")
	if err != nil {
		return err
	}
	return program{out: to, command: []string{filepath.Join(string(row[0]), "pg_dump"), "--format=custom", "--compress=1", "--no-password",
		"--encoding=UTF8", "--lock-wait-timeout=5min",
		"--host", p.socket, "--port", strconv.Itoa(spec.PostgresPort), "--username", superuser,
		cmp.Or(former, p.Name)}}.run(ctx)
}

func (p postgresDatabase) Replace(ctx context.Context, load Load, nameFormer func() (string, error)) error {
	next := p.Name + "_next"
	defer func() {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Minute)
		defer cancel()
		_ = p.Drop(ctx, next) // or the next restore drops it
	}()
	err := p.Drop(ctx, next)
	if err != nil {
		return err
	}
	_ = p.markDump(ctx, p.Name) // if it exists, so that the way back has the role's present settings
	err = p.load(ctx, next, load)
	if err != nil {
		return err
	}
	renames := formatRename(next, p.Name)
	exists, err := p.exists(ctx, p.Name)
	if exists {
		var former string
		former, err = nameFormer()
		renames = formatRename(p.Name, former) + renames
	}
	if err != nil {
		return err
	}
	return p.runRenames(ctx, renames)
}

func formatRename(from, to string) string { return "alter database " + from + " rename to " + to + ";" }

// runRenames ends the sessions that a rename waits for. New ones wait for its lock.
func (p postgresDatabase) runRenames(ctx context.Context, renames string) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Minute)
	var wg sync.WaitGroup
	defer wg.Wait()
	defer cancel()
	row, err := p.query(ctx, superuser, "select coalesce(max(oid), 0) from pg_database where datname = '"+p.Name+"'")
	if err != nil {
		return err
	}
	wg.Go(func() {
		_ = await(ctx, func(ctx context.Context) error {
			return cmp.Or(p.endSessions(ctx, "datid = "+string(row[0])), errHasSessions) // repeated until the rename is over
		})
	})
	return p.run(ctx, renames)
}

var errHasSessions = errors.New("sessions of the database do not end")

func (p postgresDatabase) endSessions(ctx context.Context, where string) error {
	row, err := p.query(ctx, superuser, "select pg_terminate_backend(pid) from pg_stat_activity where "+where)
	if row != nil {
		return errHasSessions
	}
	return err
}

func (p postgresDatabase) Freeze(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	// A session that has just passed the check of its role is not listed yet.
	err := p.run(ctx, "alter role "+p.Name+" nologin", "select pg_sleep(1)")
	if err != nil {
		return err
	}
	return await(ctx, func(ctx context.Context) error { return p.endSessions(ctx, "usename = '"+p.Name+"'") })
}

func (p postgresDatabase) Thaw(ctx context.Context) error {
	return p.run(ctx, "alter role "+p.Name+" login")
}

func (p postgresDatabase) Retire(ctx context.Context, former string) error {
	return p.runRenames(ctx, formatRename(p.Name, former))
}

func (p postgresDatabase) Drop(ctx context.Context, former string) error {
	drop := func(name string) string { return "drop database if exists " + name + " (force)" }
	if former != "" {
		return p.run(ctx, drop(former))
	}
	dropRole := func(name string) string {
		return "do $$ begin drop role if exists " + name + "; exception when dependent_objects_still_exist then null; end $$"
	}
	return p.run(ctx, drop(p.Name), drop(p.Name+"_next"), dropRole(p.AsReader().User()), dropRole(p.Name))
}
