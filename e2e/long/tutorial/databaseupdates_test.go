package tutorial

import (
	"testing"

	"meshnode/e2e/lab/machines"
	"meshnode/e2e/lab/storage"
	"meshnode/e2e/support/fixture"
)

func TestPostgresIsUpdatedUnderWrites(t *testing.T) {
	for _, command := range []string{"list", "replicate"} {
		t.Run(command, func(t *testing.T) {
			w := newShop(t)
			fixture.WriteFile(t, w.Dir+"/home/shop/server.js", machines.LedgerApp)
			w.Must("meshnode db create postgres -on-node web-1 && " + machines.OrdersWithTrigger + " && meshnode deploy -i 1 -path /")
			w.Must("meshnode db " + command)
			ledger := w.StartLedger()
			w.UpdatePostgres()
			if command == "replicate" {
				w.AwaitProtected()
			}
			ledger.ExpectRecovery("an update", 0, machines.UpdateLimit)
			w.OnEachServer("for p in $(pgrep -x postgres); do if readlink /proc/$p/exe | grep deleted; then false; fi; done")
			w.Show("meshnode events | grep restarted")
			if command == "replicate" {
				w.RunOn(1, patronictl+"edit-config --force -p work_mem=7MB; apt-get install -y --reinstall etcd-server")
				w.RunOn(1, "if systemctl is-active etcd; then false; fi")
				w.Await("sql 'show work_mem' | grep 7MB")
				w.Show("meshnode db replicate -undo && sql 'show work_mem; show ssl'", "^7MB$", "^on$")
			}
		})
	}
}

// The server is as after an upgrade of its system: it has Debian 12's PostgreSQL, with the libraries that it needs.
func TestNextMajorVersion(t *testing.T) {
	w := newShop(t)
	w.Must("(cd " + machines.MakeDisks(t, "bookworm") + "/node/mirror && tar -c postgresql-*15_* libicu72* libldap-2* libllvm14*) | " +
		"ssh root@web-1 'mkdir /former && tar -xC /former'")
	w.RunOn(1, "apt-get update; apt-get install -y --no-install-recommends /former/*.deb; pg_dropcluster --stop 15 main")
	w.openShop("-i 1")
	w.Show(`sql "create extension pg_trgm; create table names (name text primary key); insert into names values ('é'), ('Z'), ('a');
		alter role current_user set timezone = 'Asia/Tokyo'; show server_version"`, `^15\.`)
	w.ExpectRefusal("meshnode db upgrade", "add -yes")
	w.Must("sql 'create table unusual (a regproc)'")
	w.ExpectRefusal("meshnode db upgrade -yes", "stays at version 15", "unusual")
	w.Await("curl -f web-2/ && sql 'drop table unusual'")
	w.Must(`sql "create extension unaccent; create function plain(text) returns text language sql immutable as 'select unaccent(\$1)';
		create index on names (plain(name)); create materialized view plain_names as select plain(name) from names"`)
	before := w.PassSecond()
	w.Show("meshnode db upgrade -yes", "the data of version 15 is kept")
	w.Must("sql 'refresh materialized view plain_names'")
	w.Show(`curl -f web-3/order && meshnode db shell -- -At -c 'show server_version' -c 'show timezone' -c 'show ssl' \
		-c "select string_agg(name, '' order by name) from names" 2>&1 | tee ~/said; ! grep -i warning ~/said`,
		"^2$", `^17\.`, "^Asia/Tokyo$", "^on$", "^aéZ$")
	const showOrders = " -yes -stage old && meshnode db shell -stage old -- -XAtc 'select count(*) from orders'"
	w.Show("meshnode db restore -at "+before+showOrders, "^1$")
	w.Show("meshnode db restore -at "+w.PassSecond()+showOrders, "^2$")
	w.Show("meshnode db upgrade -yes && meshnode db backup && meshnode db restore -yes latest && curl -f web-1/", "is the newest", "^2$")

	w.RunOn(1, "systemctl stop meshnode-postgres; echo 14 >/var/lib/meshnode-db/postgres/PG_VERSION") // as if apt had removed its programs
	w.ExpectRefusal("meshnode db restore -yes latest", "postgresql-14", "-force latest")
	w.Show("meshnode db restore -yes -force latest && curl -f web-1/", "is kept as", "^2$")
}

func TestMissingExtensionIsInstalled(t *testing.T) {
	w := newShop(t)
	dump := fixture.WriteFile(t, w.Dir+"/dump", "CREATE EXTENSION vector;\nCREATE TABLE items (v vector(2));\n")
	w.ExpectRefusal("meshnode db restore -dry-run "+dump, "postgresql-17-pgvector", "db create postgres -project shop -extension vector")
	w.Show(`meshnode db create postgres -project shop -extension vector && sql "select '[1,2]'::vector"`, `^\[1,2\]$`)
	w.Show("meshnode db restore -yes "+dump+" && sql 'table items'", "has passed a trial restore")
}

func TestDeletedDatabaseReturnsFromTheBucket(t *testing.T) {
	w := newShop(t)
	s3 := storage.Start(t, w.Lab)
	w.openShop("-i 1")
	w.Must(`sql "create table notes as select 'marker-row'"`)
	w.Show("meshnode set backup_bucket="+s3.URL+" && meshnode db backup && meshnode snapshot save -partial ~/file.snap && "+
		"set=$(meshnode db list -off-site | grep -om 1 'meshnode-2[^ ]*') && meshnode db list -off-site", " complete$")
	fixture.RunShell(t, s3.Download(), "grep -rqa age-encryption . && ! grep -rlaE 'marker-row|PGDMP|REDIS0' .")
	w.Must("meshnode db delete shop-postgres -confirm shop-postgres && meshnode db delete shop-redis -confirm shop-redis")
	w.ExpectRefusal("meshnode snapshot restore -yes ~/file.snap", "shop-postgres is missing", "shop-redis is missing")
	w.Show("meshnode snapshot restore -yes "+s3.URL+" && curl -f web-2/order && meshnode db shell redis -- get session", "^2$", "^ann$")
	w.Show("meshnode key rotate && meshnode db backup && meshnode db restore -yes $set && curl -f web-3/", "^1$")

	w.Must("first=$set; cd; meshnode context delete prod")
	w.ReplaceServers()
	w.Await("ssh root@web-1 true")
	w.Show("meshnode server add root@web-1 && meshnode snapshot restore -yes -backup $first " + s3.URL)
	w.Show("curl -f web-1/", "^1$")
}
