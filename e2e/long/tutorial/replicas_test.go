package tutorial

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"meshnode/e2e/fixture"
)

const (
	failoverLimit = 45 * time.Second
	handOverLimit = 10 * time.Second
	patronictl    = "patronictl -c /var/lib/meshnode-db/replica/patroni.yaml "
)

func newLedgerShop(t *testing.T) (*world, *ledger) {
	w := newShop(t)
	t.Cleanup(func() {
		if t.Failed() {
			w.logJournals()
		}
	})
	fixture.WriteFile(t, w.dir+"/home/shop/server.js", ledgerApp)
	w.must(`meshnode db create postgres -on-node web-1 && sql 'create table orders (id bigint)' && meshnode deploy -i 1 -path /`)
	return w, w.startLedger()
}

func (w *world) logJournals() {
	out, _ := w.run(`command meshnode status; for i in 1 2 3 4; do
		timeout 10 ssh root@web-$i journalctl -n 600 -u meshnode -u meshnode-postgres | cut -c 8-250; done`)
	w.t.Log(out)
}

// awaitProtected returns the number of the primary's server, once each node has had time to notice a problem and has none.
func (w *world) awaitProtected() (primary int) {
	w.t.Helper()
	const check = "command meshnode status | grep 'survives the loss' | grep -oP '\\d(?= primary)' >~/primary"
	w.awaitFor(3*time.Minute, "sleep 1 && "+check+" && sleep 3 && "+check)
	_, _ = fmt.Sscan(w.must("cat ~/primary"), &primary)
	return primary
}

// cutPower pulls the cable first, so that the peers see no connection close.
func (w *world) cutPower(server int) {
	w.lab.Host(server).Detach()
	w.must("kill -9 " + w.systemd[server-1])
}

func (w *world) restorePower(server int) {
	w.awaitFor(3*time.Minute, "! kill -0 "+w.systemd[server-1])
	w.lab.Host(server).Attach()
	w.bootDisk(w.lab.Host(server), fmt.Sprint("web-", server), server-1)
	last := len(w.systemd) - 1
	w.systemd[server-1], w.systemd = w.systemd[last], w.systemd[:last]
}

func (w *world) runOn(server int, script string) {
	w.must(w.scriptOn(fmt.Sprint("web-", server), script))
}

func TestReplicasDuringPlannedWork(t *testing.T) {
	w, l := newLedgerShop(t)
	w.runOn(3, "apt-get install -y --no-install-recommends ufw; ufw allow 22,80,7946,9000/tcp; ufw allow 7946; ufw --force enable")
	w.expectRefusal("meshnode db replicate", "ports 25432 to 25435 are closed", "-open-firewall")
	w.show("url=$(meshnode db url) && meshnode db replicate -open-firewall && [ $url = $(meshnode db url) ]", "trial restore", "survives")
	l.expectRecovery("db replicate", 0, failoverLimit)
	for _, b := range readBlocks(t, "../../../docs/replicas.md")[:2] {
		w.show(strings.ReplaceAll(strings.TrimSpace(b.code), "\n", " && "))
	}
	w.show("meshnode events", "primary of PostgreSQL has changed from web-1 to web-2")
	l.expectRecovery("drain", 0, handOverLimit)
	w.expectOnlyMembersAdmitted()

	primary := w.awaitProtected()
	w.must("timeline() { sql 'select left(pg_walfile_name(pg_current_wal_lsn()), 8)'; }; before=$(timeline)")
	w.show(`(mkdir ~/busy && cd ~/busy && npm init -y && echo 'setInterval(() => {}, 1000)' >index.js &&
		meshnode deploy -total 1 -build-on server -build 'for i in 1 2 3 4; do timeout 30 sh -c "while :; do :; done" & done
		dd if=/dev/zero of=big bs=1M count=2000 conv=fsync; rm big; wait')`, "2000.0 records out")
	w.show("cp ~/meshnode-linux ~/next && echo >>~/next && mv ~/next ~/.local/bin/meshnode && meshnode server upgrade")
	w.must("[ $before = $(timeline) ]")
	l.expectRecovery("a build and an upgrade", 0, handOverLimit)

	for _, role := range []string{"the primary", "a standby"} {
		w.must("kill -RTMIN+5 " + w.systemd[primary-1]) // systemctl reboot
		w.restorePower(primary)
		w.awaitProtected()
		l.expectRecovery("a reboot of "+role, primary, handOverLimit)
	}

	// After the reboots, because Patroni needs some 20 s to recover from this, and a switchover would wait for that.
	w.must("before=$(timeline)")
	w.onEachServer("systemctl stop meshnode-etcd")
	w.must("sleep 35") // longer than the leader key lasts
	w.show("meshnode status && meshnode db replicate && [ $before = $(timeline) ]", "etcd is down")
	l.expectRecovery("no etcd", 0, handOverLimit)

	for _, step := range []func(int){w.cutPower, w.restorePower} {
		for server := 1; server <= servers; server++ {
			step(server)
		}
	}
	w.awaitProtected()
	l.expectRecovery("a power cut of all servers", 0, 2*time.Minute)

	w.show("meshnode db create postgres -connections 700 && sql 'show max_connections'", "^700$")
	w.show(`meshnode db backup && meshnode db dump ~/dump && meshnode db restore -stage test ~/dump &&
		meshnode db restore -stage test -yes latest && meshnode db list && meshnode status`, `shop-test-postgres .* 3/3`)
	w.show("meshnode db replicate -undo && sql 'show max_connections'", "^700$")
	w.show("meshnode db replicate", "survives")
	l.expectRecovery("a new limit, and a return to one server", 0, failoverLimit)
}

func (w *world) expectOnlyMembersAdmitted() {
	const get = `node -e 'const [, port, file] = process.argv, key = file && fs.readFileSync(file)
		https.get({ host: "10.0.0.1", port, key, cert: key, rejectUnauthorized: false }, () => process.exit())
			.on("error", error => { console.log(error.code); process.exit(1) })' `
	for _, port := range []string{"25433", "25434", "25435"} {
		w.must("ssh root@web-2 sh <<'END'\n" + get + port + " /var/lib/meshnode-db/replica/member.pem\nEND")
		w.expectRefusal("meshnode exec shop -node web-2 -- "+get+port, "ERR_SSL_")
	}
	w.expectRefusal("meshnode exec shop cat /var/lib/meshnode-db/replica/member.pem", "Permission denied")
	w.expectRefusal("meshnode exec shop -node web-2 -- psql -w -h 10.0.0.1 -p 25432 -U postgres", "requires a valid client certificate")
}

func TestReplicaIsReplaced(t *testing.T) {
	w, l := newLedgerShop(t)
	w.runOn(2, "cp /usr/bin/getconf /getconf; printf '#!/bin/sh\\necho glibc 2.99' >/usr/bin/getconf")
	w.expectRefusal("meshnode db replicate", "the C library is 2.99 there")
	w.runOn(2, "cp /getconf /usr/bin/getconf")
	for _, moment := range []string{"ssh root@web-2 pgrep etcd", "meshnode db list | grep ROLE", "ssh root@web-1 pgrep patroni"} {
		w.show("(exec meshnode db replicate) & until " + moment + " || ! kill -0 $!; do sleep 0.2; done >/dev/null 2>&1; kill -9 $!")
	}
	w.show("meshnode db replicate", "survives")
	w.startWebhook()
	w.await("meshnode set notify=http://10.0.0.3:9000/")
	l.expectRecovery("interrupted commands", 0, failoverLimit)

	w.bootDisk(w.addHost("web-4"), "web-4", servers)
	w.cutPower(1)
	l.expectRecovery("a dead primary", 1, failoverLimit)
	w.awaitAlarm("database_failover")
	w.awaitAlarm("database_unprotected")
	w.expectRefusal("meshnode db replicate", "need three permanent servers")
	w.show(strings.ReplaceAll(strings.TrimSpace(readBlocks(t, "../../../docs/replicas.md")[2].code), "\n", " && "), "survives")
	w.restorePower(1)
	primary := w.awaitProtected()
	w.cutPower(primary)
	other := 2 + 3 - primary
	w.awaitFor(failoverLimit, fmt.Sprintf("curl -fm 2 web-%d", other))
	w.restorePower(primary)
	w.awaitProtected()
	w.runOn(4, patronictl+"list >/tmp/members && grep web-4 /tmp/members && ! grep web-1 /tmp/members")
	l.expectRecovery("the next fault", 1, 2*time.Minute) // includes the time without power

	w.runOn(primary, "systemctl stop meshnode-postgres meshnode-etcd; cd /var/lib/meshnode-db; rm -r replica/etcd postgres/global")
	w.runRemedies("meshnode db replicate$", "")
	w.show("meshnode server add root@web-1 && meshnode drain web-2 && meshnode drain web-3 && meshnode db list", "web-4 +primary")
	w.must("meshnode drain -undo web-2 && meshnode drain -undo web-3")
	w.awaitProtected()
	l.resetGaps()
	w.show("meshnode server remove -yes web-4")
	l.expectRecovery("server remove", 0, handOverLimit)
	w.show("meshnode db replicate", "web-1 replaces web-4")

	w.awaitProtected()
	w.cutPower(2)
	w.cutPower(3)
	w.await("command meshnode status | grep 'db replicate -undo -force'")
	w.show("ssh root@web-1 meshnode recover -yes -lost web-2,web-3")
	w.await("meshnode set target_load=60")
	w.show("meshnode db replicate -undo -force -on-node web-1 && curl -f web-1")
	if l.countLost() > 0 {
		t.Fail()
	}
}

// No choice of servers may take away the primary, or a standby that the database cannot do without.
func TestReplicaGuards(t *testing.T) {
	w, l := newLedgerShop(t)
	w.bootDisk(w.addHost("web-4"), "web-4", servers)
	w.await("ssh root@web-4 true")
	w.show("meshnode server add root@web-4 && meshnode db replicate -on-node web-2,web-3", "survives")
	w.expectRefusal("meshnode db replicate -on-node web-2,web-3,web-4", "at most two servers beside the primary on web-1")
	w.expectRefusal("meshnode db replicate -on-node web-9", "not a permanent server")
	w.expectRefusal("meshnode db replicate -undo -force -on-node web-2", "another server than web-2 has the primary")
	w.expectRefusal("meshnode db replicate -undo -force -on-node web-4", "name one server of the replicas")

	w.runOn(3, "systemctl stop meshnode-postgres meshnode-etcd")
	w.await("command meshnode status | grep 'meshnode db replicate$'")
	w.expectRefusal("meshnode db replicate -on-node web-3,web-4", "cannot do without web-2")
	w.expectRefusal("meshnode server remove -yes web-2", "cannot do without web-2")
	w.show("meshnode db replicate", "survives")
	w.show("meshnode db replicate -on-node web-3,web-4", "web-4 replaces web-2", "survives")
	l.expectRecovery("refused commands, and the move of a standby", 0, failoverLimit)
}
