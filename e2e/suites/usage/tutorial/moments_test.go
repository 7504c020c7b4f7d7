package tutorial

import (
	"strings"
	"testing"

	"meshnode/e2e/lab"
	"meshnode/e2e/lab/machines"
	"meshnode/e2e/support/fixture"
)

func TestMistakeOrLostDiskCostsAMinute(t *testing.T) {
	w := machines.Boot(t, machines.DiskWithNode)
	t.Cleanup(func() {
		if t.Failed() {
			w.LogJournals()
		}
	})
	w.UseProgram(lab.Binary(t))
	w.Must("meshnode server add root@web-1 root@web-2")
	w.Must(`mkdir ~/shop && cd ~/shop && npm init -y && meshnode db create postgres -on-node web-1 &&
		sql() { meshnode db shell "${@:2}" -- -XAtq -v ON_ERROR_STOP=1 -c "$1" 2>~/sql.log || ! cat ~/sql.log; }`)
	expectReaderOnlyReads(w)

	w.Must("sql 'insert into orders select generate_series(10, 109)'")
	moment := w.PassSecond()
	w.Must("sql 'delete from orders where id > 1'")
	w.ExpectRefusal("meshnode db restore -yes -at '2 days ago' -stage rescue", "does not have that moment", "the nearest is -at ")
	w.Show("! meshnode db list | grep rescue && meshnode db restore -at "+moment+" -stage rescue", `^the moment is 20.* UTC \(\d+s ago\)$`)
	w.Show("echo $(sql 'select count(*) from orders' -stage rescue) $(sql 'select count(*) from orders')", "^109 1$")
	w.ExpectRefusal("meshnode db restore -at "+moment, "add -yes")
	undo := w.Show("meshnode db restore -yes -at "+moment+" && sql 'select count(*) from orders' -read-only", "^109$")
	_, undo, _ = strings.Cut(undo, "to return to it: ")
	undo, _, _ = strings.Cut(undo, "\n")
	w.Show(undo+" -yes && sql 'select count(*) from orders'", "^1$")
	for _, b := range machines.ReadBlocks(t, "../../../../docs/databases.md") {
		_, recipe, isRescue := strings.Cut(b.Code, "-at 14:59 -stage rescue\n")
		if isRescue {
			w.Must(recipe)
		}
	}
	w.Show("sql 'select count(*) from orders'", "^109$")
	w.Show("meshnode db list", `^shop-postgres +20.* web-2 +\d+s ago$`)

	expectOldDumpLoads(w)
	w.Show(`sql "alter role current_user password 'another'" && ! sql 'select 1' &&
		meshnode db create postgres -extension pg_stat_statements && sql 'select 4711' &&
		sql "select count(*) from pg_stat_statements where query = 'select \$1'"`, "^1$")

	w.Must("sql 'insert into orders values (1000)'")
	w.AwaitArchive(w.PassSecond())
	w.RunOn(1, "systemctl kill -s KILL meshnode-postgres; systemctl stop meshnode-postgres; rm -r /var/lib/meshnode-db/postgres")
	w.Show("meshnode db restore -yes -force && sql 'table orders'", "from its archive, up to", "^1000$")
}

func expectReaderOnlyReads(w *machines.World) {
	w.Show(`sql 'create table orders (id int primary key); insert into orders select generate_series(1, 9)' &&
		url=$(meshnode db url -read-only) &&
		sql 'create schema later; create table later.notes as select 1; alter table later.notes enable row level security' &&
		meshnode db backup`, "a trial has restored the moment")
	w.Show(`ssh root@web-2 "psql -XAt $url -c 'select count(*) from orders, later.notes'"`, "^9$")
	for _, text := range []string{"begin read write; delete from orders", "begin read write; create table t ()", "table pg_authid"} {
		w.ExpectRefusal("sql '"+text+"' -read-only", "permission denied")
	}
}

// oldDump is of PostgreSQL 15, where a function of an index or a view may rely on the search path.
const oldDump = `SELECT pg_catalog.set_config('search_path', '', false);
SET check_function_bodies = false;
CREATE EXTENSION IF NOT EXISTS unaccent WITH SCHEMA public;
CREATE FUNCTION public.plain(text) RETURNS text LANGUAGE sql IMMUTABLE AS $_$ select unaccent($1) $_$;
CREATE FUNCTION public."Sort Key"(t text) RETURNS text LANGUAGE plpgsql IMMUTABLE AS $$ begin return lower(unaccent(t)); end $$;
CREATE FUNCTION public.total() RETURNS bigint LANGUAGE plpgsql AS $$ begin return (select count(*) from customers); end $$;
CREATE TABLE public.customers (name text);
CREATE MATERIALIZED VIEW public.totals AS SELECT public.total() WITH NO DATA;
COPY public.customers (name) FROM stdin;
Renée
Jörg
\.
CREATE INDEX by_name ON public.customers USING btree (public.plain(name));
CREATE INDEX by_key ON public.customers USING btree (public."Sort Key"(name));
REFRESH MATERIALIZED VIEW public.totals;
`

func expectOldDumpLoads(w *machines.World) {
	dump := fixture.WriteFile(w.T, w.Dir+"/old.sql", oldDump)
	w.Show("meshnode db restore -yes -stage rescue "+dump+" && sql 'reindex table customers; table totals' -stage rescue",
		"has passed a trial restore", "^2$")
}
