package dbsetup

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"meshnode/node/host/stat"
	"meshnode/store/spec"
)

// This file has what root changes in a running PostgreSQL.

// runSQL runs as the superuser, whatever a project has set for its database.
func (m Manager) runSQL(ctx context.Context, database, text string) (string, error) {
	return m.System.Run(ctx, "env", "PGOPTIONS=-c statement_timeout=0 -c default_transaction_read_only=off -c role=none",
		"PGDATABASE="+database, filepath.Join(findPostgres(), "psql"), "-XAtqw", "-U", "postgres", "-h", spec.PostgresSocketFolder,
		"-p", fmt.Sprint(spec.PostgresPort), "-c", text)
}

func (m Manager) preloadLibrary(ctx context.Context, in Instance) error {
	const setting = "shared_preload_libraries"
	present, err := m.runSQL(ctx, "postgres", "show "+setting)
	if err != nil {
		return err
	}
	libraries := strings.FieldsFunc(present, func(r rune) bool { return strings.ContainsRune(`, "`, r) })
	if slices.Contains(libraries, in.Extension) {
		return nil
	}
	libraries = append(libraries, in.Extension)
	m.System.Report("restarting PostgreSQL with " + in.Extension)
	if stat.MayExist(patroniDropIn) {
		return restartMembersWith(ctx, in, setting, strings.Join(libraries, ","))
	}
	_, err = m.runSQL(ctx, "postgres", "alter system set "+setting+" = '"+strings.Join(libraries, "', '")+"'")
	if err != nil {
		return err
	}
	announceRestart(postgresUnit)
	err = m.System.RunAll(ctx, []string{"systemctl", "restart", postgresUnit})
	if err != nil {
		return err
	}
	return m.awaitInstance(ctx, in)
}

// pinPaths gives the search path of a database's owner to the functions that its indexes and materialized views call. Since version 17,
// PostgreSQL builds those without a path, so a function that names no schema would fail the upgrade, or the next refresh.
const pinPaths = `select pg_catalog.set_config('meshnode.path', pg_catalog.current_setting('search_path'), true);
	set local search_path = '';
	do $$ declare path text; change text; changes text[]; begin
	select substr(s, 13) into path from pg_database d, pg_roles r, unnest(rolconfig) s
		where datname = current_database() and r.oid = datdba and s ~ '^search_path=';
	path := coalesce(path, current_setting('meshnode.path'));
	changes := array(select format('alter function %s set search_path from current', p.oid::regprocedure)
		from pg_proc p join pg_language l on l.oid = prolang
		where lanname in ('sql', 'plpgsql') and prokind = 'f' and prosqlbody is null
		and not coalesce(array_to_string(proconfig, ' ') ~ 'search_path=', false)
		and not exists (select from pg_depend where classid = 'pg_proc'::regclass and objid = p.oid and deptype = 'e')
		and exists (select from pg_depend d left join pg_rewrite w on d.classid = 'pg_rewrite'::regclass and w.oid = d.objid
			join pg_class c on c.oid = coalesce(w.ev_class, d.objid) and (w.oid is not null or d.classid = 'pg_class'::regclass)
			where d.refclassid = 'pg_proc'::regclass and d.refobjid = p.oid and relkind in ('i', 'I', 'm')));
	perform pg_catalog.set_config('search_path', path, true);
	foreach change in array changes loop
		execute change;
	end loop; end $$`

func (m Manager) pinSearchPaths(ctx context.Context, version string) error {
	if version >= "17" {
		return nil
	}
	names, err := m.runSQL(ctx, "postgres", "select datname from pg_database where datallowconn")
	if err != nil { // it does not run, and pg_upgrade says what is wrong
		return nil //nolint:nilerr // see above
	}
	for name := range strings.Lines(names) {
		_, err = m.runSQL(ctx, strings.TrimSuffix(name, "\n"), pinPaths)
		if err != nil {
			return err
		}
	}
	return nil
}
