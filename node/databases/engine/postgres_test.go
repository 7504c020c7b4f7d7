package engine

import (
	"path/filepath"
	"strings"
	"testing"
)

const shopSchema = `create schema app; create table app.orders as select 1 id;
	alter database $NAME set search_path = app, public; alter database $NAME set timezone = 'Asia/Tokyo';
	alter role $NAME set work_mem = '7MB'; alter role $NAME set application_name = 'it''s = a, b';
	alter role $NAME in database $NAME set lock_timeout = '9s';
	grant connect on database $NAME to reader; grant usage on schema app to reader; grant select on app.orders to reader;
	alter default privileges in schema app grant select on tables to reader;
	alter table app.orders enable row level security; create policy mine on app.orders to reader, $NAME using (id = 2)`

func expectShop(p project) {
	p.t.Helper()
	p.expect(`create table later (); select count(*), current_setting('timezone'), current_setting('work_mem'),
		current_setting('lock_timeout'), has_schema_privilege('reader', 'app', 'usage'), has_table_privilege('reader', 'orders', 'select'),
		has_table_privilege('reader', 'orders', 'insert'), has_table_privilege('reader', 'later', 'select') from orders`,
		"1|Asia/Tokyo|7MB|9s|t|t|f|t")
	p.expect("select rolconfig[2] from pg_roles where rolname = user", "application_name=it's = a, b")
	p.expect("select roles @> '{reader,$NAME}', cardinality(roles) from pg_policies", "t|2")
}

func TestOwnDumpGivesTheSameDatabase(t *testing.T) {
	t.Parallel()
	home, other := startInstance(t), startInstance(t)
	must(t, home.run(t.Context(), "create role reader"))
	source := home.create(t, shopSchema)
	source.administer("alter role reader in database $NAME set work_mem = '5MB'; alter database $NAME set log_statement = 'ddl'")
	dump := source.backUp()
	const adminSettings = `select current_setting('log_statement'), has_database_privilege('reader', '$NAME', 'connect'),
		(select setconfig from pg_db_role_setting, pg_database d
			where d.oid = setdatabase and datname = user and setrole = 'reader'::regrole)`
	for name, at := range map[string]instance{"in place": home, "in a move": other} {
		t.Run(name, func(t *testing.T) {
			p := at.open(t, source.Name)
			must(t, p.Create(t.Context()))
			p.ask("alter role $NAME reset all; create table public.accident ()")
			notes := p.restore(dump, true)
			if notes != "" {
				t.Error(notes)
			}
			expectShop(p)
			p.expect(adminSettings, "ddl|t|{work_mem=5MB}")
			p.expect("select to_regclass('accident')", "")
		})
	}
	for name, mayConnect := range map[string]string{source.Name: "t", "stage": "f"} {
		t.Run("as a file into "+name, func(t *testing.T) {
			p := home.open(t, name)
			expectParts(t, p.restore(dump, false), "the setting log_statement")
			expectShop(p)
			p.expect(adminSettings, "none|"+mayConnect+"|")
			p.expect("select has_database_privilege('public', '$NAME', 'connect')", "f")
		})
	}
}

func TestAwkwardSchemasReturn(t *testing.T) {
	t.Parallel()
	server := startInstance(t)
	for name, c := range map[string]struct{ schema, query, want, refused, note string }{
		"forced row security with a materialized view": {schema: `create table notes (tenant int); insert into notes values (1), (2);
			create materialized view totals as select tenant, count(*) from notes group by 1;
			alter table notes enable row level security, force row level security;
			create policy mine on notes using (tenant = current_setting('app.tenant')::int)`,
			query: "set app.tenant = 1; select count(*), (select count(*) from totals) from notes", want: "1|2",
			refused: "set app.tenant = 1; insert into notes values (2)"},
		// now() is the start of the transaction, so these rows meet their checks only in it.
		"a check that old rows no longer meet": {schema: `create table offers (ends timestamptz constraint soon check (ends > now()),
			made date constraint past check (made <= current_date)); comment on constraint soon on offers is 'why';
			insert into offers values (now() + '1 microsecond', '2000-01-01')`,
			query: `select conname, convalidated, obj_description(oid), (select count(*) from offers) from pg_constraint
				where conrelid = 'offers'::regclass order by 1`, want: "past|t||1\nsoon|f|why|1",
			refused: "insert into offers values ('2000-01-01')", note: `the check "soon"`},
		"such a check of partitions": {schema: `create table offers (ends timestamptz check (ends > now())) partition by range (ends);
			create table rest partition of offers default; insert into offers values (now() + '1 microsecond')`,
			query: "select count(*) from offers", want: "1", refused: "insert into rest values ('2000-01-01')", note: "offers_ends_check"},
		"such a check of a domain": {schema: `create domain future timestamptz check (value > now()); create table offers (ends future);
			create domain past date check (value < now()); create table days (list past[]);
			insert into offers values (now() + '1 microsecond')`,
			query: "select count(*) from offers", want: "1", refused: "insert into offers values ('2000-01-01')", note: "future_check"},
		"functions that rely on the search path": {schema: `create schema app; alter database $NAME set search_path = app;
			set search_path = app; create function one() returns int immutable return 1;
			create function add_one(n int) returns int immutable language plpgsql as 'begin return n + one(); end';
			create table numbers as select 1 n; create unique index on numbers (add_one(n))`,
			query: "select add_one(n) from numbers", want: "2", refused: "insert into numbers values (1)"},
	} {
		t.Run(name, func(t *testing.T) {
			p := server.create(t, c.schema)
			expectParts(t, p.restore(p.backUp(), true), c.note)
			if c.note != "" { // the load has changed the schema, and the next backup must work too
				p.restore(p.backUp(), true)
			}
			p.expect(c.query, c.want)
			_, err := p.runAsApp(c.refused)
			expectParts(t, err, "violates")
		})
	}
}

func TestTuning(t *testing.T) {
	t.Parallel()
	server := startInstance(t)
	setLimits := func(p project, limits Limits) {
		p.t.Helper()
		must(p.t, p.SetLimits(p.t.Context(), limits))
		usage, err := p.Inspect(p.t.Context())
		if err != nil || usage.Limits != limits || usage.Bytes == 0 {
			p.t.Fatalf("%+v after %+v: %v", usage, limits, err)
		}
	}
	t.Run("connections", func(t *testing.T) {
		p := server.openNew(t)
		must(t, p.Create(t.Context()))
		setLimits(p, Limits{ConnectionLimit: 1})
		conn, err := p.connect(t.Context(), p.Name, p.Name)
		must(t, err)
		defer conn.Close(t.Context())
		usage, err := p.Inspect(t.Context())
		if err != nil ||
			usage.OwnConnections != 1 ||
			usage.Connections < 2 ||
			usage.MaxConnections < usage.Connections {
			t.Errorf("%+v, %v", usage, err)
		}
		_, err = p.runAsApp("select")
		expectParts(t, err, "too many connections")
		setLimits(p, Limits{ConnectionLimit: NoLimit})
		p.expect("select 1", "1")
	})
	t.Run("temporary files bind the app, and not a restore", func(t *testing.T) {
		p := server.create(t, "create materialized view big as select count(*) from generate_series(1, 300000)")
		setLimits(p, Limits{ConnectionLimit: NoLimit, TempMiB: 1})
		p.restore(p.backUp(), true)
		_, err := p.runAsApp("refresh materialized view big")
		expectParts(t, err, "temp_file_limit")
	})
	t.Run("read-only and back", func(t *testing.T) {
		p := server.create(t, "create table orders ()")
		conn, err := p.connect(t.Context(), p.Name, p.Name)
		must(t, err)
		defer conn.Close(t.Context())
		setLimits(p, Limits{ConnectionLimit: NoLimit, IsReadOnly: true})
		_, err = p.runAsApp("insert into orders default values")
		expectParts(t, err, "read-only")
		if conn.Exec(t.Context(), "insert into orders default values").Close() == nil {
			t.Error("an older session still writes")
		}
		dump := p.backUp()
		setLimits(p, Limits{ConnectionLimit: NoLimit})
		p.ask("insert into orders default values")
		p.restore(dump, true)
		p.expect("insert into orders default values; select count(*) from orders", "1")
	})
	t.Run("extensions", func(t *testing.T) {
		p := server.create(t, "select")
		_, err := p.runAsApp("create extension earthdistance cascade")
		expectParts(t, err, "permission denied")
		must(t, p.AddExtension(t.Context(), "earthdistance"))
		p.restore(p.backUp(), true)
		p.expect("create extension if not exists earthdistance; select earth() > 0", "t")
		expectParts(t, p.AddExtension(t.Context(), `cube"; --`), "not the name of an extension")
		_, err = p.replace("CREATE EXTENSION IF NOT EXISTS pg_absent WITH SCHEMA public;\n", false)
		expectParts(t, err, "package postgresql-"+p.ask("select current_setting('server_version_num')::int / 10000")+"-absent",
			"meshnode db create postgres -project shop -extension pg_absent")
	})
}

func TestTrialsAndRefusalsChangeNothing(t *testing.T) {
	t.Parallel()
	p := startInstance(t).create(t, `create table orders as select md5(g::text) from generate_series(1, 2000) g;
		alter role $NAME set work_mem = '7MB'`)
	archive, script := p.backUp(), p.export("")
	p.ask("delete from orders; alter role $NAME set work_mem = '8MB'")
	try := func(dump string) error {
		return p.Try(t.Context(), Load{Dump: strings.NewReader(dump), IsOwn: true, Report: func(note string) { t.Error(note) }})
	}
	must(t, try(archive))
	expectParts(t, try(archive[:len(archive)-100]), "damaged")
	for _, c := range [][2]string{{archive[:len(archive)-100], "damaged"}, {archive[:100], "damaged"}, {script[:len(script)/2], "cut off"},
		{script[:strings.Index(script, "\\.\n")+3], "cut off"}, {"BEGIN;\nCREATE TABLE a ();\n", "cut off"}, {"", "empty"},
		{"-- MySQL dump\n", "not a dump of PostgreSQL"}} {
		_, err := p.replace(c[0], false)
		expectParts(t, err, c[1])
	}
	p.expect("select count(*), current_setting('work_mem'), (select count(*) from pg_database where datname ~ 'shop') from orders",
		"0|8MB|1")
	folders, err := filepath.Glob(filepath.Join(p.folder, ScratchPattern))
	if err != nil || len(folders) != 1 {
		t.Errorf("a trial has left its folder: %v, %v", folders, err)
	}
}
