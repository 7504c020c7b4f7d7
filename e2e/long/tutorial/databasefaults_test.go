package tutorial

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"meshnode/e2e/lab/storage"
)

// startWebhook listens on port 9000 of web-3, and keeps what it gets for awaitAlarm.
func (w *world) startWebhook() {
	w.RunOn(3, `systemd-run -p StandardOutput=append:/tmp/alarms node -e \
		"http.createServer((q, s) => q.on('end', () => s.end()).pipe(process.stdout)).listen(9000)"`)
}

func (w *world) awaitAlarm(text string) {
	w.T.Helper()
	start := time.Now()
	w.AwaitFor(3*time.Minute, "ssh root@web-3 cat /tmp/alarms | grep -q '"+text+"'")
	w.T.Logf("the webhook got %q after %s", text, time.Since(start).Round(time.Second))
}

func TestDatabaseFaultsReachTheWebhook(t *testing.T) {
	const backups, data = "/var/lib/meshnode/databases", "/var/lib/meshnode-db"
	w := newShop(t)
	s3 := storage.Start(t, w.Lab)
	w.Must(w.ScriptOn("web-1", "mkdir /disk "+data+"; mount -t tmpfs -o size=700m none /disk; mount --bind /disk "+data))
	w.OnEachServer("mkdir " + backups + "; mount -t tmpfs -o size=400m none " + backups +
		"; mount --make-rshared /; systemctl restart meshnode")
	w.startWebhook()
	w.Await("meshnode set notify=http://10.0.0.3:9000/ backup_bucket=" + s3.URL)
	w.openShop("")
	w.Must("meshnode db backup && ssh root@web-2 '! cat /dev/zero >" + backups + "/full'")
	w.Show("meshnode db backup", "too full", "is on web-3")
	w.Must("ssh root@web-2 'sha256sum " + backups + "/*/* >/sums'")
	w.OnEachServer("! cat /dev/zero >" + backups + "/full")
	w.ExpectRefusal("meshnode db backup", "too full")
	w.Must("ssh root@web-1 '! cat /dev/zero >/disk/full'")
	w.awaitAlarm("backup_failed")
	w.awaitAlarm("database_disk")
	w.Must("ssh root@web-1 rm /disk/full && ssh root@web-2 sha256sum -c /sums")
	w.OnEachServer("rm " + backups + "/full")

	w.Must(w.ScriptOn("web-1", "units=$(cd /etc/systemd/system; ls -d meshnode-*); systemctl stop $units; umount "+data+
		"; systemctl start $units"))
	w.awaitAlarm("database_folder")
	for _, command := range []string{"create postgres", "create redis", "create postgres -stage test", "restore -yes"} {
		w.ExpectRefusal("meshnode db "+command, "mount its disk")
	}
	w.ExpectRefusal("meshnode db backup")
	w.Show("meshnode status && ssh root@web-2 sha256sum -c /sums && ssh root@web-1 mount --bind /disk " + data)
	w.Await("curl -f web-3/ && meshnode db shell redis -- get session | grep ann")

	w.Must("meshnode db backup")
	w.OnEachServer("for f in " + backups + "/*/*.dump; do [ ! -e $f ] || truncate -s -20 $f; done")
	w.awaitAlarm("backup_damaged")
	w.Show("curl web-3/order && meshnode db restore -yes latest && curl web-3/", "^1$") // from the bucket
	w.Must(w.ScriptOn("web-1", `cd /usr/lib/postgresql/*/bin; mv pg_dump whole
		printf '#!/bin/sh\n%s/whole "$@" | head -c -20' $PWD >pg_dump
		chmod +x pg_dump`))
	w.ExpectRefusal("meshnode db backup", "trial restore")
	w.Must("ssh root@web-1 'cd /usr/lib/postgresql/*/bin; mv whole pg_dump' && meshnode db backup")
	w.Await("ssh root@web-3 'truncate -s 0 /tmp/alarms'; ! command meshnode status | grep failed")

	s3.RevokeKey()
	w.ExpectRefusal("meshnode db backup", "off-site backup has failed")
	w.awaitAlarm("signature")
	w.Must("meshnode set backup_bucket=" + s3.URL + " && meshnode db backup")
	w.loseDataFolder(data)
	w.raiseConnections()
}

func (w *world) loseDataFolder(data string) {
	w.Must("ssh root@web-1 'rm -r " + data + "/*'")
	w.Await("[ $(command meshnode status | grep -c 'data folder') = 2 ]")
	w.ExpectRefusal("echo REDIS0010 | meshnode db restore -yes -force -")
	w.Show("meshnode db list && ! meshnode db dump redis ~/empty && meshnode db restore -yes redis", "shop-redis .* down")
	w.Await("[ $(command meshnode status | grep -c 'data folder') = 1 ]")
	w.runRemedies("meshnode db restore .* -force", "-yes")
	w.Must("ssh root@web-1 'systemctl restart meshnode-redis-*'")
	w.Await("meshnode db shell redis -- set a b | grep OK")
	w.Show("curl web-3/ && meshnode db shell redis -- get session", "^1$", "^ann$")
}

func (w *world) raiseConnections() {
	w.Must("meshnode db create postgres -connections 20")
	w.Must(`meshnode exec shop -- sh -c 'for i in $(seq 15); do
		psql $DATABASE_URL -c "select pg_sleep(99)" & done; wait' >/dev/null 2>&1 &`)
	w.runRemedies("meshnode db create .* -connections 40", "")
	w.Show("sql 'show max_connections'", "^40$")
}

// killAndRepeat kills the client, and every other time a node too, at a random moment. Then it repeats the command.
func (w *world) killAndRepeat(random *rand.Rand, command string, within time.Duration) {
	script := fmt.Sprintf("timeout -s KILL %.3f %s & sleep %[1]f; ", (0.05+0.95*random.Float64())*within.Seconds(), command)
	if random.IntN(2) == 0 {
		script += fmt.Sprintf("kill -9 $(pgrep -x --ns %s --nslist pid meshnode); ", w.Systemd[random.IntN(2)])
	}
	w.Show("(" + script + "wait $!; echo exit code $?)")
	w.Await("[ $(meshnode members | grep -c alive) = 3 ] && meshnode db list >~/list && ! grep down ~/list && meshnode set target_load=60")
	w.Show(command)
}

func (w *world) measure(command string, patterns ...string) time.Duration {
	start := time.Now()
	w.Show(command, patterns...)
	return time.Since(start)
}

func TestKilledDatabaseCommands(t *testing.T) {
	w, random := newShop(t), rand.New(rand.NewPCG(1, 2))
	w.killAndRepeat(random, "meshnode db create postgres -on-node web-1", 20*time.Second)
	w.killAndRepeat(random, "meshnode db create redis", 8*time.Second)
	w.openShop("")
	took := w.measure("meshnode db create postgres -stage whole")
	for i := range 8 {
		w.killAndRepeat(random, fmt.Sprint("meshnode db create ", []string{"postgres", "redis"}[i%2], " -stage s", i), took/2)
	}
	w.Must(`sql 'create table bulk as select md5(i::text) from generate_series(1, 500000) i' && meshnode db dump ~/dump`)
	took = w.measure("meshnode db restore -yes ~/dump")
	for i := range 10 {
		w.Must(fmt.Sprintf("sql 'create table since%d ()'", i))
		w.killAndRepeat(random, "meshnode db restore -yes ~/dump", took/2)
		w.Show(`sql 'select count(*) from bulk'; for d in $(meshnode db list | grep -o '\w*_until_\w*' | head -n 3); do
			meshnode db shell -- -c '\dt' $d; done; true`, "^500000$", fmt.Sprint("since", i))
	}
	w.Must("while :; do curl -fsm 5 web-3/order; sleep 0.02; done >~/confirmed 2>/dev/null & orders=$!")
	for i := range 6 {
		w.killAndRepeat(random, fmt.Sprint("meshnode db restore -on-node web-", 2-i%2), took)
	}
	w.Await("curl -f web-3/order")
	w.Show(`kill $orders; wc -l <~/confirmed; sort ~/confirmed >~/sorted; sql 'table orders' | sort | comm -13 - ~/sorted | wc -l`,
		`^\d{3,}\n0$`)
}

func TestLargeDatabase(t *testing.T) {
	w := newShop(t)
	s3 := storage.Start(t, w.Lab)
	w.Show(`meshnode db create postgres -on-node web-3 && meshnode set backup_bucket=`+s3.URL+` && sql "create extension pgcrypto;
		create table big as select i, encode(gen_random_bytes(740), 'base64') from generate_series(1, 2000000) i" && meshnode db list`,
		`2\.\d ?G`)
	w.Must(`peak() { for p in $(pgrep "$@" meshnode); do grep -s RssAnon /proc/$p/status; done | awk '{print $2}'; }
		sample() { peak -x --ns $$ --nslist net; for s in ` + strings.Join(w.Systemd, " ") + `; do peak -x --ns $s --nslist pid; done; }
		while :; do sample; sleep 0.5; done >~/memory & sampler=$!`)
	t.Log("dump:", w.measure("meshnode db dump ~/big.dump", "MiB so far"))
	t.Log("restore with a proven backup:", w.measure("meshnode db restore -yes ~/big.dump", "loading .* MiB so far"))
	t.Log("backup and upload:", w.measure("meshnode db backup", "uploading .* MiB so far"))
	w.Show("sql 'select count(*) from big'", "^2000000$")
	w.Show("kill $sampler; most=$(sort -n ~/memory | tail -n 1); echo the largest process had $most kB in all; [ $most -lt 100000 ]")
}
