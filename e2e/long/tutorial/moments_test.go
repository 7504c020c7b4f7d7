package tutorial

import (
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"
	"time"

	"meshnode/e2e/lab/machines"
	"meshnode/e2e/lab/storage"
	"meshnode/e2e/support/fixture"
)

func (w *world) passSecond() time.Time {
	at, _ := time.Parse(time.RFC3339, w.PassSecond())
	return at
}

// writeFor lets the ledger run, and returns once the archive has that time.
func (w *world) writeFor(d time.Duration) {
	w.AwaitArchive(time.Now().Add(d).UTC().Format(time.RFC3339))
}

func (w *world) readNumber(command string) float64 {
	w.T.Helper()
	n, err := strconv.ParseFloat(strings.TrimSpace(w.Must(command)), 64)
	if err != nil {
		w.T.Fatal(err)
	}
	return n
}

func TestTwentyMomentsAcrossAFailoverAndARestore(t *testing.T) {
	w, l := newLedgerShop(t)
	first := w.passSecond()
	w.Must("meshnode db replicate")
	primary := w.AwaitProtected()
	w.CutPower(primary)
	l.ExpectRecovery("a power cut", primary, failoverLimit)
	w.RestorePower(primary)
	w.AwaitProtected()
	goal := w.passSecond()
	w.writeFor(5 * time.Second)
	restoreBegun := w.passSecond()
	w.Show("meshnode db restore -yes -at " + goal.Format(time.RFC3339))
	restoreEnded := w.passSecond()
	w.writeFor(20 * time.Second)
	last := w.passSecond()
	w.Show("meshnode db list | tee ~/list; [ $(grep -c '^shop-postgres .* UTC ' ~/list) = 1 ]")

	random := rand.New(rand.NewPCG(127, 0))
	for count := 0; count < 20; {
		at := first.Add(time.Duration(random.Int64N(int64(last.Sub(first))))).Truncate(time.Second)
		if at.After(restoreBegun) && at.Before(restoreEnded) { // the test does not know in which second the databases were switched
			continue
		}
		count++
		w.Must("meshnode db restore -yes -stage rescue -at " + at.Format(time.RFC3339))
		stored, due := w.ReadOrders("-stage rescue"), 0
		for number, o := range l.ListOrders() {
			isConfirmed := !o.Confirmed.IsZero()
			mayBeUndone := at.After(restoreBegun) && o.Confirmed.After(goal) && o.Begun.Before(restoreEnded)
			isUndone := mayBeUndone && o.Begun.After(goal) && o.Confirmed.Before(restoreBegun)
			isDue := isConfirmed && o.Confirmed.Before(at) && !mayBeUndone
			if isDue {
				due++
			}
			if (isDue && !stored[number]) ||
				(stored[number] && (o.Begun.After(at) || isUndone)) {
				t.Fatalf("at %v, the order %d (%+v) is stored: %t", at, number, o, stored[number])
			}
		}
		t.Logf("%s after the first moment: %d orders, %d of them confirmed before", at.Sub(first), len(stored), due)
	}
}

// expectLossOfAMinute checks the orders that were confirmed between since and a fault.
func (w *world) expectLossOfAMinute(l *machines.Ledger, since, fault time.Time) {
	stored, oldest := w.ReadOrders("-project shop"), fault
	for number, o := range l.ListOrders() {
		if o.Confirmed.After(since) && o.Confirmed.Before(oldest) && !stored[number] {
			oldest = o.Confirmed
		}
	}
	w.T.Logf("%d orders are back; those of the last %s are lost", len(stored), fault.Sub(oldest).Round(100*time.Millisecond))
	if fault.Sub(oldest) > time.Minute || fault.Sub(since) < time.Minute {
		w.T.Error("that is more than a minute, or the ledger is too short to tell")
	}
}

func TestLostDiskAndLostServersCostAMinute(t *testing.T) {
	w := newShop(t)
	s3 := storage.Start(t, w.Lab)
	fixture.WriteFile(t, w.Dir+"/home/shop/server.js", machines.LedgerApp)
	w.Must(`meshnode db create postgres -on-node web-1 && sql 'create table orders (id bigint)' &&
		meshnode deploy -total 1 -on-node web-3 -path / -shared uploads && meshnode exec shop -- sh -c 'echo night >uploads/old'`)
	l, begun := w.StartLedger(), time.Now()
	w.writeFor(35 * time.Second)
	w.writeFor(30 * time.Second)
	<-time.After(rand.N(20 * time.Second)) // anywhere between two pieces
	fault := time.Now()
	w.CutPower(1)
	w.Await("command meshnode status | grep 'the database shop-postgres on web-1 is down'")
	w.Must("meshnode server remove -yes web-1")
	w.runRemedies("meshnode db restore .* shop", "")
	w.expectLossOfAMinute(l, begun, fault)

	w.Must("meshnode set backup_bucket=" + s3.URL + " && meshnode db backup")
	begun = time.Now()
	w.Must("meshnode exec shop -- sh -c 'echo day >uploads/new'")
	w.awaitNextCopy("web-3", "bucket")
	w.writeFor(35 * time.Second)
	w.writeFor(30 * time.Second)
	w.Show("meshnode db list", `UTC +web-3,bucket`)
	fixture.RunShell(t, s3.Dir, "! grep -r -D skip -e PG_VERSION -e uploads/new .")
	fault = time.Now()
	w.Must(fmt.Sprintf("cd && kill -9 %s %s", w.Systemd[1], w.Systemd[2]))
	w.Lab.Host(1).Attach()
	w.Lab.Host(1).MendPublic()
	w.BootServer(1)
	w.Await("ssh root@web-1 true")
	w.Show("meshnode context delete prod && meshnode server add root@web-1 && meshnode snapshot restore -yes " + s3.URL)
	w.expectLossOfAMinute(l, begun, fault)
	w.Show("meshnode exec shop -- cat uploads/old uploads/new", "^night$", "^day$")
	w.Show("meshnode db restore -project shop -dry-run -at "+begun.Add(30*time.Second).UTC().Format(time.RFC3339), "the dump loads")
}

// awaitNextCopy stands in for the full hour: a node that starts copies within a minute.
func (w *world) awaitNextCopy(server, place string) {
	since := w.passSecond().Format(time.DateTime)
	w.Must("ssh root@" + server + " systemctl reload meshnode")
	w.AwaitFor(5*time.Minute, fmt.Sprintf(`meshnode data list shop | awk '$1 == "%s" && $2 == "%s" && $7 " " $8 >= "%s"' | grep .`,
		server, place, since))
}

func TestLostArchiveStopsNoWrite(t *testing.T) {
	w, l := newShopWithDataDisks(t).openLedger()
	before := w.PassSecond()
	w.AwaitArchive(before)
	w.CutPower(2)
	l.AwaitWrites(2)
	const burst = `for i in $(seq 10); do psql -qU postgres -h /run/meshnode-postgres -p 25432 -c checkpoint \
		-c "select count(pg_logical_emit_message(true, 'x', repeat('x', 1 << 20))) from generate_series(1, 250)"; done`
	w.RunOn(1, burst) // more than the disk has
	during := w.PassSecond()
	w.RunOn(1, burst)
	t.Logf("after 5 GB of WAL, pg_wal has %.0f MiB", w.readNumber("ssh root@web-1 du -sm /var/lib/meshnode-db/postgres/pg_wal | cut -f 1"))
	w.AwaitFor(2*time.Minute, "command meshnode status | grep 'the archive of PostgreSQL on web-1 has not reached a second server'")
	w.RestorePower(2)
	w.AwaitFor(3*time.Minute, "command meshnode status | grep 'shop-postgres cannot be restored to a moment from'")
	w.Show("meshnode status; meshnode db list; ssh root@web-1 '! journalctl -u meshnode-postgres | grep -E \"PANIC|No space|ERROR\"'")
	w.ExpectRefusal("meshnode db restore -dry-run -at "+during, "does not have that moment")
	w.Must("meshnode db restore -dry-run -at " + before + " && meshnode db restore -dry-run -at " + w.PassSecond())
	if l.CountLost() > 0 {
		t.Error("confirmed orders are lost")
	}
}

func TestTenOfManyUploadsTravel(t *testing.T) {
	w := newShop(t)
	const write = `meshnode exec shop -- node -e "const c = require('crypto'); for (let i = 0; i < 1e5; i += %d)
		require('fs').writeFileSync('uploads/' + c.createHash('md5').update('' + i).digest('hex') + '.jpg', c.randomBytes(%d))"`
	const sum = "meshnode exec shop -- sh -c 'cd uploads; ls | xargs cat | sha256sum' 2>/dev/null"
	w.Must("meshnode deploy -total 1 -on-node web-1 -shared uploads && " + fmt.Sprintf(write, 1, 2000))
	w.awaitNextCopy("web-1", "web-2")
	w.Must(fmt.Sprintf(write, 10_000, 50_000))
	peer := w.Lab.Host(2).IP
	w.Lab.Host(1).Shell(`nft 'add table ip count; add counter ip count both; add chain ip count o { type filter hook output priority 0; }
		add chain ip count i { type filter hook input priority 0; }
		add rule ip count o ip daddr %s counter name both; add rule ip count i ip saddr %[1]s counter name both'`, peer)
	since := w.passSecond()
	w.RunOn(1, "systemctl reload meshnode")
	w.AwaitFor(3*time.Minute, fmt.Sprintf("ssh root@web-2 find /var/lib/meshnode/copies -name '*.version' -newermt @%d | grep .",
		since.Unix()))
	counted, _ := w.Lab.Host(1).Command("sh", "-c", "nft list counter ip count both | grep -oP 'bytes \\K\\d+'").Output()
	bytes, _ := strconv.Atoi(strings.TrimSpace(string(counted)))
	t.Logf("in %s, the two servers have exchanged %d bytes beside the ten files", time.Since(since).Round(time.Second), bytes-500_000)
	if bytes < 500_000 || bytes > 1_500_000 {
		t.Error("that is not within a megabyte")
	}
	want := w.Must(sum)
	w.CutPower(1)
	w.Await("command meshnode status | grep 'server remove web-1'")
	w.Must("meshnode server remove -yes web-1")
	begun := time.Now()
	w.Show("meshnode data restore shop && "+sum, "^"+strings.TrimSpace(want)+"$")
	t.Logf("the restore has taken %s", time.Since(begun).Round(time.Second))
}
