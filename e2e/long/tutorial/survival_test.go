package tutorial

import (
	"encoding/json"
	"fmt"
	"slices"
	"testing"
	"time"

	"meshnode/e2e/lab/machines"
	"meshnode/e2e/support/fixture"
	"meshnode/node/portable/api"
)

func TestRestoreSparesTheStandbys(t *testing.T) {
	w, l := newShopWithDataDisks(t).openLedger()
	w.Must("meshnode db replicate && meshnode db create postgres -stage test")
	primary := w.AwaitProtected()
	w.FillDisk(primary%servers+1, 400)
	w.FillDisk((primary+1)%servers+1, 400)
	w.Await("command meshnode status | grep -c 'the disk of PostgreSQL on' | grep -x 2")
	w.ExpectRefusal(`echo "create table big as select repeat('x', 1000) from generate_series(1, 400000);" |
		meshnode db restore -yes -stage test -`, "keeps its data", "is too full")
	w.AwaitProtected()
	l.ExpectRecovery("a restore that is too large for the standbys", 0, failoverLimit)
}

func TestBusyPrimaryStays(t *testing.T) {
	w, l := newLedgerShop(t)
	w.Must(`meshnode db replicate && meshnode db create postgres -stage test && url=$(meshnode db url -stage test) &&
		ssh root@web-2 pgbench -qi -s 10 $url && sql 'create table locked ()'`)
	primary := w.AwaitProtected()
	w.Must("timeline() { sql 'select left(pg_walfile_name(pg_current_wal_lsn()), 8)'; }; before=$(timeline)")
	w.Must(`for i in $(seq 8); do timeout 600 sh -c 'while :; do :; done' & done
		ssh root@web-2 pgbench -c 8 -T 600 $url >~/pgbench 2>&1 & bench=$!
		sql 'begin; lock locked; select pg_sleep(300); commit' & lock=$!`)
	w.Show(`echo "create table big as select i, md5(i::text), repeat('x', 500) from generate_series(1, 1000000) i;
		create index on big (md5);" | meshnode db restore -yes -stage big - && meshnode db list`)
	w.Show("wait $bench $lock && cat ~/pgbench && [ $before = $(timeline) ]", "^tps")
	if w.AwaitProtected() != primary {
		t.Error("the primary has changed")
	}
	l.ExpectRecovery("ten busy minutes", 0, failoverLimit)
}

// partsApp answers /PART if that part of the shop works.
const partsApp = `const pool = new (require('pg').Pool)({ connectionString: process.env.DATABASE_URL }), fs = require('fs')
pool.on('error', () => {})
const redis = new URL(process.env.REDIS_URL), parts = {
  '/shop-postgres': () => pool.query('insert into orders default values'),
  '/shop-redis': () => new Promise((done, fail) => {
    const s = require('net').connect(redis.port, redis.hostname).on('error', fail).on('close', fail)
    s.on('data', (d) => d.includes('ann') && (done(), s.destroy())).write('AUTH ' + redis.password + '\r\nGET session\r\n')
  }),
  '/files/photo': async () => fs.writeFileSync('uploads/photo', 'a picture'),
}
require('http').createServer((q, r) => (parts[q.url]?.() ?? Promise.resolve()).then(() => r.end(), () => r.writeHead(500).end()))
  .listen(process.env.PORT || 3000)`

func TestVisitorsLoseWhatStatusHasSaid(t *testing.T) {
	w := newShop(t)
	fixture.WriteFile(t, w.Dir+"/home/shop/server.js", partsApp)
	fixture.WriteFile(t, w.Dir+"/home/shop/meshnode.yaml", `apps:
  - { name: shop, script: server.js, instances: 1, paths: [/] }
  - { name: files, script: server.js, total: 1, pinned: true, paths: [/files], shared_paths: [uploads], on: { node: web-3 } }`)
	w.Show(`meshnode db create postgres -on-node web-1 && meshnode db create redis -on-node web-2 && sql 'create table orders ()' &&
		meshnode db shell redis -- set session ann && meshnode deploy && curl -f web-1/files/photo && meshnode db replicate postgres`)
	w.AwaitFor(3*time.Minute, "meshnode status -json | grep 'the files in uploads'")
	paths := map[string]string{"shop": "", "shop-postgres": "shop-postgres", "shop-redis": "shop-redis", "files": "files/photo"}
	for server := 1; server <= servers; server++ {
		w.AwaitProtected()
		formatVisit := func(part string) string { return fmt.Sprintf("curl -fm 3 web-%d/%s", server%servers+1, paths[part]) }
		for part := range paths {
			w.Await(formatVisit(part))
		}
		said := w.findLoss(server)
		w.CutPower(server)
		for part := range paths {
			if !slices.Contains(said.Down, part) {
				w.AwaitFor(machines.FailoverLimit, formatVisit(part))
			}
		}
		for _, part := range said.Down {
			w.ExpectRefusal(formatVisit(part))
		}
		w.RestorePower(server)
	}
}

func (w *world) findLoss(server int) (loss api.ServerLoss) {
	var status api.Status
	err := json.Unmarshal([]byte(w.Must("meshnode status -json 2>/dev/null")), &status)
	if err != nil || len(status.Projects) != 1 {
		w.T.Fatalf("%v: %+v", err, status.Projects)
	}
	w.T.Log(status.Projects[0].Verdict)
	for _, one := range status.Projects[0].Losses {
		if one.Node == fmt.Sprint("web-", server) {
			return one
		}
	}
	return loss
}
