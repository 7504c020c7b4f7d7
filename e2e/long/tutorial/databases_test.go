package tutorial

import (
	"encoding/binary"
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/lab/machines"
	"meshnode/e2e/lab/storage"
	"meshnode/e2e/support/fixture"
)

const ordersApp = `const fs = require('fs'), pool = new (require('pg').Pool)({ connectionString: process.env.DATABASE_URL })
pool.on('error', () => {})
require('http').createServer((q, r) => {
  if (q.url === '/photo') return r.end(fs.readFileSync('uploads/photo'))
  pool.query(q.url === '/order' ? 'insert into orders default values returning id' : 'select count(*) id from orders')
    .then(result => r.end(result.rows[0].id + '\n'), error => r.writeHead(500).end(error.message))
}).listen(3000)`

// newShop returns three servers, and a shell in the folder of a shop that is not deployed yet.
func newShop(t *testing.T) *world { return newWorld(t, machines.DiskWithNode).enterShop() }

func (w *world) enterShop() *world {
	w.UseProgram(lab.Binary(w.T))
	w.Must(addAll)
	w.EnterShop(ordersApp)
	return w
}

// openShop gives the shop both databases on web-1, an order and a session.
func (w *world) openShop(flags string) {
	w.Show(`meshnode db create postgres -on-node web-1 && meshnode db create redis && sql 'create table orders (id serial primary key)' &&
		meshnode deploy -path / ` + flags + ` && curl -f web-2/order && meshnode db shell redis -- set session ann`)
}

// runRemedies runs the commands that status prints and that match the pattern.
func (w *world) runRemedies(pattern, flags string) {
	w.T.Helper()
	w.Await("command meshnode status | grep -oE '" + pattern + "' >~/remedies")
	for command := range strings.Lines(w.Must("cat ~/remedies")) {
		w.Show("(cd && " + strings.TrimSpace(command) + " " + flags + ")")
	}
}

func TestDatabasesPage(t *testing.T) {
	w := newShop(t)
	w.Show("meshnode deploy -dry-run", "shop uses pg, but has no DATABASE_URL; .*: meshnode db create postgres$")
	for _, b := range machines.ReadBlocks(t, "../../../docs/databases.md") {
		if strings.Contains(b.Before, "## Delete") {
			w.expectProjectsApart()
		}
		if strings.Contains(b.Code, "-at 14:59") { // TestMistakeOrLostDiskCostsAMinute makes the mistake that this undoes
			continue
		}
		for command := range strings.Lines(b.Code) {
			w.Show(strings.TrimSpace(command))
			if command == "meshnode db create redis\n" {
				w.Must("sql 'create table orders as select 7 id' && meshnode db shell redis -- set session ann")
			}
		}
	}
	w.Show(`meshnode exec shop -node web-3 -- sh -c 'psql -At $DATABASE_URL -c "table orders"; redis-cli -u $REDIS_URL get session'`,
		"^7$", "^ann$")
	w.Show(`(mkdir ~/wiki && cd ~/wiki && echo "require('http').createServer((q, r) => r.end()).listen(3000)" >server.js &&
		meshnode db create postgres && meshnode deploy -n pages -path /wiki -build-on server -env 'DB=${DATABASE_URL}' \
		-build 'psql -At $DB -c "select current_user"' server.js)`, `^ *wiki_\w+$`)
	w.Show("meshnode change pages -env A=b && meshnode rollback pages && meshnode exec pages printenv DB", "^postgresql://wiki_")
	w.Must("meshnode change shop -no-trial -secret-env DATABASE_URL=mine") // its front page fails without the database
	w.Show("meshnode db create postgres && meshnode exec shop printenv DATABASE_URL", "keeps its own DATABASE_URL", "^mine$")
	w.Show("meshnode change shop -secret-env DATABASE_URL- && meshnode key rotate && meshnode exec shop printenv DATABASE_URL", "^postgres")
	const withProduction = "meshnode deploy -stage staging -secret-env DATABASE_URL=$(meshnode db url)"
	w.ExpectRefusal(withProduction, "would get production's DATABASE_URL")
	w.Must(withProduction + " -same-secrets")
	w.ExpectRefusal("meshnode delete shop-postgres", "is a database")
	w.ExpectRefusal("meshnode change shop-postgres -on-node web-1", "is a database")
	w.ExpectRefusal("meshnode server remove -yes web-2", "move it first")
	w.ExpectRefusal("meshnode db delete shop-redis", "-confirm shop-redis")
	w.Show("meshnode drain -yes web-2 && meshnode delete all && meshnode db list && meshnode status && sql 'table orders'", "^7$")
	w.Show("meshnode db delete shop-redis -confirm shop-redis && ssh root@web-3 meshnode db create redis -project blog -on-node web-3")
	w.OnEachServer("[ -z \"$(pg_lsclusters -h)$(ls /var/lib/meshnode-db | grep redis-shop)$(ss -Hltn sport 6379)\" ]")
}

func (w *world) expectProjectsApart() {
	w.Must(`meshnode db restore -yes -stage staging -on-node web-2 ~/shop.dump && meshnode deploy -stage staging &&
		 name=$(sql 'select current_user')`)
	w.ExpectRefusal("meshnode exec shop-staging printenv REDIS_URL")
	for _, database := range []string{"$name", "postgres", "template1"} {
		w.ExpectRefusal(`meshnode exec shop-staging -- sh -c 'psql ${DATABASE_URL%/*}/'`+database, "permission denied")
	}
	w.ExpectRefusal("meshnode exec shop-staging -node web-2 -- psql -U postgres -h /run/meshnode-postgres -p 25432",
		"authentication failed")
	w.ExpectRefusal("meshnode exec shop-staging -node web-1 -- ls /var/lib/meshnode/databases/$name", "Permission denied")
}

func TestDatabasesOutliveTheirServers(t *testing.T) {
	w := newShop(t)
	s3 := storage.Start(t, w.Lab)
	w.openShop("-total 1 -on-node web-3 -shared uploads")
	w.Must("meshnode exec shop -- sh -c 'echo a picture >uploads/photo' && meshnode db backup")

	w.Must("kill -9 " + w.Systemd[0])
	w.Await("command meshnode status | grep 'the database shop-postgres on web-1 is down'")
	w.Show("meshnode server remove -yes web-1 && meshnode status")
	w.runRemedies("meshnode db restore .* shop", "")
	// It counts the orders, because a sequence skips numbers after a recovery.
	w.Show("curl -f web-2/order >/dev/null && curl web-2/ && meshnode db shell redis -- get session", "^2$", "^ann$")

	page := machines.ReadBlocks(t, "../../../docs/backup.md")
	w.Show(s3.Adapt(page[0].Code) + "meshnode db list && meshnode audit >~/audit && ! grep secret+ ~/audit")
	fixture.RunShell(t, s3.Dir, "grep -rq age-encryption . && ! grep -r -D skip -e PGDMP -e 'a picture' .")
	w.Must(fmt.Sprintf("cd && rm -r shop && kill -9 %s %s", w.Systemd[1], w.Systemd[2]))
	w.BootServer(1)
	w.Await("ssh root@web-1 true")
	w.Show("meshnode context delete prod && meshnode server add root@web-1 && " + s3.Adapt(page[2].Code))
	w.Show("curl web-1/ web-1/photo && meshnode db shell redis -project shop -- get session", "^2$", "^a picture$", "^ann$")
	w.Show("curl web-1/order && " + s3.Adapt(page[2].Code) + "curl -f web-1/order && meshnode status")
	w.Show("curl web-1/", "^4$")
}

// formatZone returns a time zone (RFC 8536) in which it is 3 o'clock at that moment.
func formatZone(night time.Time) string {
	offset := 3*time.Hour - night.Sub(night.Truncate(24*time.Hour))
	file := append([]byte("TZif"), make([]byte, 32)...)
	for _, n := range []int32{1, 4, int32(offset.Seconds())} { // one type, the length of its name, and its offset
		file = binary.BigEndian.AppendUint32(file, uint32(n))
	}
	return string(file) + "\x00\x00LAB\x00"
}

func TestNightOnAServerWithoutWorkers(t *testing.T) {
	w := newShop(t)
	w.Must("ssh root@web-1 'echo MESHNODE_NO_WORKERS=true >>/etc/meshnode/meshnode.env; systemctl restart meshnode'")
	w.Await("meshnode set backup_bucket=" + storage.Start(t, w.Lab).URL)
	w.openShop("")
	zone := fixture.WriteFile(t, w.Dir+"/zone", formatZone(time.Now()))
	w.Must("for i in 1 2 3; do ssh root@web-$i 'rm /etc/localtime; cat >/etc/localtime; systemctl reload meshnode' <" + zone + "; done")
	w.AwaitFor(3*time.Minute, "[ $(meshnode db list | grep -c 'ago .* ago') = 2 ]")
	w.Show("curl web-1/order >/dev/null && meshnode db restore -yes latest && curl web-3/ && meshnode db list", "^1$")
	w.Must("! command meshnode status | grep -i warning")
}

const awkwardSchema = `create extension pgcrypto; create schema "Two Words";
create table "Two Words".notes (id int generated always as identity, body text);
insert into "Two Words".notes (body) values (E'a;\nGRANT ALL ON x TO y;\n\\.\n\\connect z\n'), ('Grüße ''$$'), (repeat('x', 200000));
create function one() returns int language sql begin atomic select 0; select case when true then 1 end; end;
create function two() returns text language plpgsql as $f$ begin
return $$;
REVOKE it;
$$; end $f$;
create rule twice as on update to "Two Words".notes do also (select 1; select 2);
create materialized view sizes as select length(body) from "Two Words".notes;
create extension unaccent; create function plain(text) returns text language sql immutable as 'select public.unaccent($1)';
create table names as select 'é' as name; create index on names (plain(name)); create materialized view everyone as table names;
alter table names enable row level security, force row level security; create policy visible on names using (true);
select lo_from_bytea(4242, 'large');
create extension pg_stat_statements; create role reader; grant select on sizes to reader;`

const awkwardQuery = `select md5(string_agg(body, '' order by id) || two()), one(), lo_get(4242), (select sum(length) from sizes)
from "Two Words".notes;`

// The dumps come from Debian's own instance, which must stay as it is.
func TestDumpsAreImported(t *testing.T) {
	w := newShop(t)
	const theirs = "ssh root@web-1 env -C / runuser -u postgres -- "
	schema, query := fixture.WriteFile(t, w.Dir+"/schema", awkwardSchema), fixture.WriteFile(t, w.Dir+"/query", awkwardQuery)
	w.Must(w.ScriptOn("web-1", "apt-get update; apt-get install -y --no-install-recommends postgresql"))
	w.Must(theirs + "createdb -E UTF8 -T template0 old && " + theirs + "psql -v ON_ERROR_STOP=1 old <" + schema)
	want := "^" + regexp.QuoteMeta(strings.TrimSpace(w.Must(theirs+"psql -At old <"+query))) + "$"
	for _, dump := range []string{"pg_dump old", "pg_dump -Fc old", "pg_dump -Ft old | gzip", "pg_dumpall",
		"pg_dump --inserts --clean --create --exclude-table-data=names old",
		"pg_dump --clean --if-exists --quote-all-identifiers old | iconv -f UTF-8 -t UTF-16"} {
		w.Must(theirs + dump + " >~/dump && meshnode db restore -yes -on-node web-1 ~/dump")
		w.ExpectRefusal("head -c -400 ~/dump | meshnode db restore -yes -")
		w.Show("meshnode db shell -- -At <"+query, want)
	}
	w.Show(theirs+"psql -At old <"+query, want)
}
