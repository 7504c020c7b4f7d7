package tutorial

import (
	"strings"
	"testing"

	"meshnode/e2e/lab"
	"meshnode/e2e/lab/machines"
	"meshnode/e2e/support/fixture"
)

// TestDatabasesOverTime has what needs systemd and packages. node/databases tests the nights and the imports.
func TestDatabasesOverTime(t *testing.T) {
	w := machines.Boot(t, machines.DiskWithNode)
	t.Cleanup(func() {
		if t.Failed() {
			w.LogJournals()
		}
	})
	w.UseProgram(lab.Binary(t))
	w.RunOn(1, "mkdir /var/lib/meshnode-db; mount -t tmpfs -o size=500m none /var/lib/meshnode-db")
	w.Must("meshnode server add root@web-1 root@web-2 root@web-3")
	w.EnterShop(strings.Replace(machines.LedgerApp, "maxUses: 60", "maxUses: 60, ssl: { rejectUnauthorized: false }", 1))
	expectTrialChangesNothing(w)
	w.Must("meshnode db create postgres -on-node web-1 && " + machines.OrdersWithTrigger + " && meshnode deploy -total 1 -path /")
	w.Show("meshnode db list", `backup .* web-2 .* web-3$`)

	ledger := w.StartLedger()
	w.UpdatePostgres()
	ledger.ExpectRecovery("an update of PostgreSQL", 0, machines.UpdateLimit)
	expectStageIsLimited(w)
	ledger.AwaitWrites(0)
	if ledger.CountLost() > 0 {
		t.Error("the full disk has cost confirmed writes")
	}
	expectRedisComesBack(w)
	expectOwnURLStays(w)
}

// expectOwnURLStays creates a database for a project that has the URL of another one in its .env.
func expectOwnURLStays(w *machines.World) {
	const show = `meshnode exec wiki -- sh -c 'echo "url=$DATABASE_URL"'`
	w.Must(`mkdir ~/wiki && cd ~/wiki && echo DATABASE_URL=postgres://db.example.com/wiki >.env &&
		echo "require('http').createServer((q, r) => r.end()).listen(3000)" >server.js &&
		meshnode deploy -n wiki -path /wiki -total 1 -settle 0 server.js`)
	w.Show("meshnode db create postgres -on-node web-2", "keep the DATABASE_URL of .env")
	w.Show("meshnode db list && "+show, "unused", "^url=$")
	w.Show("meshnode db create postgres -force && "+show, "^url=postgresql://wiki_")
}

func expectTrialChangesNothing(w *machines.World) {
	w.Must("meshnode operator create -role admin ann")
	w.ExpectRefusal("meshnode db create postgres -addr web-1:7946 -cert ann.pem", "needs root")
	w.Show("rm ann.pem; echo 'create table a ();' | meshnode db restore -dry-run -on-node web-1 - && meshnode db list",
		"loads; nothing was changed", "there are no databases")
	w.ExpectRefusal("echo 'CREATE EXTENSION postgis;' | meshnode db restore -dry-run -on-node web-1 -", "-postgis-3", "-extension postgis")
}

// fillDisk writes rows, and then only WAL, so that the WAL meets the full disk in every run.
const fillDisk = `create table f (t text); alter table f alter t set storage plain;
select 'insert into f select repeat(''x'', 2000) from generate_series(1, 10000)' from generate_series(1, 25) \gexec
select 'select pg_logical_emit_message(true, ''x'', repeat(''x'', 20000000)) is null' from generate_series(1, 40) \gexec
`

func expectStageIsLimited(w *machines.World) {
	w.Must("meshnode db create postgres -stage test")
	w.Show(`sql "select count(*) from pg_roles where rolname like 'shop_%' and rolconnlimit between 1 and 450
		and rolconfig::text like '%temp_file_limit%'"`, "^2$")
	w.ExpectRefusal("echo 'this is no SQL;' | meshnode db restore -stage test -yes -", "keeps its data")
	w.Show("meshnode audit | grep restore | tail -n 1 | grep -v ' ok *$'", "shop-test")
	fill := fixture.WriteFile(w.T, w.Dir+"/fill.sql", fillDisk)
	w.Show("meshnode db shell -stage test -- -Xq <"+fill+" 2>&1 | tail -n 50 | cut -c -150", "No space|PANIC|read-only|terminating")
	w.Await("meshnode db delete shop-test-postgres -confirm shop-test-postgres")
}

func expectRedisComesBack(w *machines.World) {
	const damage = `cd /var/lib/meshnode-db/redis-*; systemctl stop meshnode-${PWD##*/}
		for f in appendonlydir/*.incr.aof; do echo damage >>$f; done; systemctl start meshnode-${PWD##*/}`
	w.Must("meshnode db create redis -on-node web-2 && meshnode db shell redis -- set session ann")
	w.Show("meshnode db backup redis -project shop 2>&1 | tee ~/said; ! grep shop-postgres ~/said", "shop-redis: the backup")
	w.RunOn(2, "apt-get install -y --reinstall redis-server redis-tools; if systemctl is-active redis-server; then false; fi")
	w.Await("meshnode events | grep 'shop-redis on web-2 was restarted' && meshnode db shell redis -- get session | grep ann")
	w.Must("meshnode db shell redis -- set later bob")

	w.RunOn(2, damage)
	said := w.ExpectRefusal("meshnode db restore redis -yes latest", "redis-check-aof --fix", "-force latest")
	_, repair, _ := strings.Cut(said, "run there: redis-check-aof")
	repair, _, _ = strings.Cut(repair, ";")
	w.RunOn(2, "echo y | redis-check-aof"+repair)
	w.Await("meshnode db shell redis -- get later | grep bob")

	w.RunOn(2, damage)
	w.Show("meshnode db restore redis -yes -force latest && meshnode db shell redis -- get session", "is kept as", "^ann$")
	w.Show("meshnode db restore redis -on-node web-3 && meshnode db shell redis -- get session", "^ann$")
}
