package tutorial

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"meshnode/e2e/lab/machines"
	"meshnode/e2e/support/fixture"
)

const (
	failoverLimit = machines.FailoverLimit
	handOverLimit = 10 * time.Second
	patronictl    = "patronictl -c /var/lib/meshnode-db/replica/patroni.yaml "
)

func newLedgerShop(t *testing.T) (*world, *machines.Ledger) { return newShop(t).openLedger() }

// newShopWithDataDisks is newShop for faults of disks.
func newShopWithDataDisks(t *testing.T) *world {
	return (&world{machines.BootWithDataDisks(t, machines.DiskWithNode)}).enterShop()
}

func (w *world) openLedger() (*world, *machines.Ledger) {
	t := w.T
	t.Cleanup(func() {
		if t.Failed() {
			w.LogJournals()
		}
	})
	fixture.WriteFile(t, w.Dir+"/home/shop/server.js", machines.LedgerApp)
	w.Must(`meshnode db create postgres -on-node web-1 && sql 'create table orders (id bigint)' && meshnode deploy -i 1 -path /`)
	return w, w.StartLedger()
}

// readReplicasPage returns the manual's block that has a command, as one line.
func readReplicasPage(t *testing.T, command string) string {
	t.Helper()
	for _, b := range machines.ReadBlocks(t, "../../../docs/replicas.md") {
		if strings.Contains(b.Code, command) {
			return strings.ReplaceAll(strings.TrimSpace(b.Code), "\n", " && ")
		}
	}
	t.Fatalf("the page has no block with %q", command)
	return ""
}

func TestReplicasDuringPlannedWork(t *testing.T) {
	w, l := newLedgerShop(t)
	w.RunOn(3, "apt-get install -y --no-install-recommends ufw; ufw allow 22,80,7946,9000/tcp; ufw allow 7946; ufw --force enable")
	w.ExpectRefusal("meshnode db replicate", "ports 25432 to 25435 are closed", "-open-firewall")
	w.Show("url=$(meshnode db url) && meshnode db replicate -open-firewall && [ $url = $(meshnode db url) ]", "trial restore", "survives")
	l.ExpectRecovery("db replicate", 0, failoverLimit)
	w.Show(readReplicasPage(t, "meshnode db list"))
	w.Show(readReplicasPage(t, "meshnode drain"))
	w.Show("meshnode events", "primary of PostgreSQL has changed from web-1 to web-2")
	l.ExpectRecovery("drain", 0, handOverLimit)
	w.expectOnlyMembersAdmitted()

	primary := w.AwaitProtected()
	w.Must("timeline() { sql 'select left(pg_walfile_name(pg_current_wal_lsn()), 8)'; }; before=$(timeline)")
	w.Show(`(mkdir ~/busy && cd ~/busy && npm init -y && echo 'setInterval(() => {}, 1000)' >index.js &&
		meshnode deploy -total 1 -build-on server -build 'for i in 1 2 3 4; do timeout 30 sh -c "while :; do :; done" & done
		dd if=/dev/zero of=big bs=1M count=2000 conv=fsync; rm big; wait')`, "2000.0 records out")
	w.Show("cp ~/meshnode-linux ~/next && echo >>~/next && mv ~/next ~/.local/bin/meshnode && meshnode server upgrade")
	w.Must("[ $before = $(timeline) ]")
	l.ExpectRecovery("a build and an upgrade", 0, handOverLimit)

	for _, role := range []string{"the primary", "a standby"} {
		w.Must("kill -RTMIN+5 " + w.Systemd[primary-1]) // systemctl reboot
		w.RestorePower(primary)
		w.AwaitProtected()
		l.ExpectRecovery("a reboot of "+role, primary, handOverLimit)
	}

	// After the reboots, because Patroni needs some 20 s to recover from this, and a switchover would wait for that.
	w.Must("before=$(timeline)")
	w.OnEachServer("systemctl stop meshnode-etcd")
	w.Must("sleep 35") // longer than the leader key lasts
	w.Show("meshnode status && meshnode db replicate && [ $before = $(timeline) ]", "etcd is down")
	l.ExpectRecovery("no etcd", 0, handOverLimit)

	for _, step := range []func(int){w.CutPower, w.RestorePower} {
		for server := 1; server <= servers; server++ {
			step(server)
		}
	}
	w.AwaitProtected()
	l.ExpectRecovery("a power cut of all servers", 0, 2*time.Minute)

	w.Show("meshnode db create postgres -connections 700 && sql 'show max_connections'", "^700$")
	w.Show(`meshnode db backup && meshnode db dump ~/dump && meshnode db restore -stage test ~/dump &&
		meshnode db restore -stage test -yes latest && meshnode db list && meshnode status`, `shop-test-postgres .* 3/3`)
	w.Show("meshnode db replicate -undo && sql 'show max_connections'", "^700$")
	w.Show("meshnode db replicate", "survives")
	l.ExpectRecovery("a new limit, and a return to one server", 0, failoverLimit)
}

func (w *world) expectOnlyMembersAdmitted() {
	const get = `node -e 'const [, port, file] = process.argv, key = file && fs.readFileSync(file)
		https.get({ host: "10.0.0.1", port, key, cert: key, rejectUnauthorized: false }, () => process.exit())
			.on("error", error => { console.log(error.code); process.exit(1) })' `
	for _, port := range []string{"25433", "25434", "25435"} {
		w.Must("ssh root@web-2 sh <<'END'\n" + get + port + " /var/lib/meshnode-db/replica/member.pem\nEND")
		w.ExpectRefusal("meshnode exec shop -node web-2 -- "+get+port, "ERR_SSL_")
	}
	w.ExpectRefusal("meshnode exec shop cat /var/lib/meshnode-db/replica/member.pem", "Permission denied")
	w.ExpectRefusal("meshnode exec shop -node web-2 -- psql -w -h 10.0.0.1 -p 25432 -U postgres", "requires a valid client certificate")
}

func TestReplicaIsReplaced(t *testing.T) {
	w, l := newLedgerShop(t)
	w.RunOn(2, "cp /usr/bin/getconf /getconf; printf '#!/bin/sh\\necho glibc 2.99' >/usr/bin/getconf")
	w.ExpectRefusal("meshnode db replicate", "the C library is 2.99 there")
	w.RunOn(2, "cp /getconf /usr/bin/getconf")
	for _, moment := range []string{"ssh root@web-2 pgrep etcd", "meshnode db list | grep ROLE", "ssh root@web-1 pgrep patroni"} {
		w.Show("(exec meshnode db replicate) & until " + moment + " || ! kill -0 $!; do sleep 0.2; done >/dev/null 2>&1; kill -9 $!")
	}
	w.Show("meshnode db replicate", "survives")
	w.startWebhook()
	w.Await("meshnode set notify=http://10.0.0.3:9000/")
	l.ExpectRecovery("interrupted commands", 0, failoverLimit)

	w.BootDisk(w.AddHost("web-4"), "web-4", servers)
	w.CutPower(1)
	l.ExpectRecovery("a dead primary", 1, failoverLimit)
	w.awaitAlarm("database_failover")
	w.awaitAlarm("database_unprotected")
	w.ExpectRefusal("meshnode db replicate", "need three permanent servers")
	w.Show(readReplicasPage(t, "meshnode server remove"), "survives")
	w.RestorePower(1)
	primary := w.AwaitProtected()
	w.CutPower(primary)
	other := 2 + 3 - primary
	w.AwaitFor(failoverLimit, fmt.Sprintf("curl -fm 2 web-%d", other))
	w.RestorePower(primary)
	w.AwaitProtected()
	w.RunOn(4, patronictl+"list >/tmp/members && grep web-4 /tmp/members && ! grep web-1 /tmp/members")
	l.ExpectRecovery("the next fault", 1, 2*time.Minute) // includes the time without power

	w.RunOn(primary, "systemctl stop meshnode-postgres meshnode-etcd; cd /var/lib/meshnode-db; rm -r replica/etcd postgres/global")
	w.runRemedies("meshnode db replicate$", "")
	w.Show("meshnode server add root@web-1 && meshnode drain web-2 && meshnode drain web-3 && meshnode db list", "web-4 +primary")
	w.Must("meshnode drain -undo web-2 && meshnode drain -undo web-3")
	w.AwaitProtected()
	l.ResetGaps()
	w.Show("meshnode server remove -yes web-4")
	l.ExpectRecovery("server remove", 0, handOverLimit)
	w.Show("meshnode db replicate", "web-1 replaces web-4")

	w.AwaitProtected()
	w.CutPower(2)
	w.CutPower(3)
	w.Await("command meshnode status | grep 'db replicate postgres -undo -force'")
	w.Await("ssh root@web-1 meshnode recover -yes -lost web-2,web-3")
	w.Await("meshnode set target_load=60")
	w.Show("meshnode db replicate -undo -force -on-node web-1 && curl -f web-1")
	if l.CountLost() > 0 {
		t.Fail()
	}
}

// No choice of servers may take away the primary, or a standby that the database cannot do without.
func TestReplicaGuards(t *testing.T) {
	w, l := newLedgerShop(t)
	w.BootDisk(w.AddHost("web-4"), "web-4", servers)
	w.Await("ssh root@web-4 true")
	w.Show("meshnode server add root@web-4 && meshnode db replicate -on-node web-2,web-3", "survives")
	w.ExpectRefusal("meshnode db replicate -on-node web-2,web-3,web-4", "at most two servers beside the primary on web-1")
	w.ExpectRefusal("meshnode db replicate -on-node web-9", "not a permanent server")
	w.ExpectRefusal("meshnode db replicate -undo -force -on-node web-2", "another server than web-2 has the primary")
	w.ExpectRefusal("meshnode db replicate -undo -force -on-node web-4", "name one server of the replicas")

	w.RunOn(3, "systemctl stop meshnode-postgres meshnode-etcd")
	w.Await("command meshnode status | grep 'meshnode db replicate$'")
	w.ExpectRefusal("meshnode db replicate -on-node web-3,web-4", "cannot do without web-2")
	w.ExpectRefusal("meshnode server remove -yes web-2", "cannot do without web-2")
	w.Show("meshnode db replicate", "survives")
	w.Show("meshnode db replicate -on-node web-3,web-4", "web-4 replaces web-2", "survives")
	l.ExpectRecovery("refused commands, and the move of a standby", 0, failoverLimit)
}
