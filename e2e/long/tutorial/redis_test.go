package tutorial

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/lab/machines"
)

const redisLimit = machines.RedisFailoverLimit

// openRedisShop starts a shop whose Redis has its primary on web-1. A further command may run before the deploy.
func openRedisShop(t *testing.T, further string) (*world, *machines.Ledger) {
	w := &world{machines.BootWithDataDisks(t, machines.DiskWithNode)}
	t.Cleanup(func() {
		if t.Failed() {
			w.LogJournals()
		}
	})
	w.UseProgram(lab.Binary(t))
	w.Must(addAll)
	w.EnterRedisShop()
	w.Show("meshnode db create redis -on-node web-1 && " + further + " && meshnode deploy -i 1 -path / && meshnode db replicate")
	w.AwaitRedisProtected()
	l := w.StartLedger()
	l.Stores = []func() map[int64]bool{w.ReadRedisOrders}
	l.AwaitWrites(0)
	l.ResetGaps()
	return w, l
}

func TestRebootOfAllServersLosesNothing(t *testing.T) {
	w, l := openRedisShop(t, "meshnode db create postgres -on-node web-1 && sql 'create table orders (id bigint)'")
	l.Stores = append(l.Stores, func() map[int64]bool { return w.ReadOrders("") })
	expectLogin := w.LogIn()
	w.RunOn(2, "touch /run/reboot-required")
	w.Await("meshnode doctor 2>&1 | grep 'meshnode server reboot web-2'")
	w.AwaitProtected()
	l.ResetGaps()
	said := w.RunReboot("meshnode server reboot -yes", servers)
	if strings.Count(said, "nothing is down") != servers {
		t.Error("something was to be down")
	}
	l.LogVisitorsView()
	if l.CountLost() > 0 {
		t.Error("the reboot has cost confirmed orders")
	}
	expectLogin(1)
	w.Must("! meshnode doctor 2>&1 | grep 'needs a reboot'")
	w.AwaitShipping()
}

func (w *world) listRedisFaults() []replicaFault {
	const folder = "/var/lib/meshnode-db/redis-*"
	cut := func(server int) func() {
		w.CutPower(server)
		return func() { w.RestorePower(server) }
	}
	wipe := func(server int) func() {
		w.RunOn(server, "cd "+folder+"; rm -rf appendonlydir dump.rdb; systemctl kill -s KILL meshnode-${PWD##*/}")
		return func() {}
	}
	return []replicaFault{{"power cut", cut}, {"wiped data", wipe},
		w.newSplit("split", 2, "input", "output"), w.newSplit("deaf", 2, "input"), w.newSplit("mute", 2, "output"),
		w.newSplit("split from one peer", 1, "input", "output"), w.newSignalFault("STOP", "the whole server", "'^[^s]'"),
		{"hung disk", w.FreezeDisk}, {"full disk", func(server int) func() { return w.FillDisk(server, 0) }},
		w.newSignalFault("STOP", "Redis", "-f 'redis-server.*[0-9] *$'"), w.newSignalFault("KILL", "Redis", "-f 'redis-server.*[0-9] *$'"),
		w.newSignalFault("STOP", "Sentinel", "-f 'redis-server.*sentinel'"), w.newSignalFault("STOP", "meshnode", "-x meshnode")}
}

// Each kind of fault first hits the primary until long after a failover. The rest hit any server, for any time.
func TestRedisSurvivesFaults(t *testing.T) {
	const longest = 15 * time.Second
	w, l := openRedisShop(t, "true")
	faults, random := w.listRedisFaults(), rand.New(rand.NewPCG(128, 1))
	order, primary := random.Perm(len(faults)), 1
	for i := range min(*lastFault, 30) {
		fault, offset, lasts := faults[order[i%len(faults)]], 0, longest
		if i >= len(faults) {
			offset, lasts = random.IntN(servers), time.Duration(random.Int64N(int64(longest)))
		}
		if i < *firstFault {
			continue
		}
		server := (primary-1+offset)%servers + 1
		what := fmt.Sprintf("%d: %s on web-%d (primary web-%d)", i+1, fault.name, server, primary)
		t.Log(time.Now().Format(time.StampMilli), what)
		var hit machines.Span
		begun := time.Now()
		end := fault.begin(server)
		if server == primary {
			hit = machines.Span{From: begun, To: time.Now()}
		}
		time.Sleep(lasts) // the length of the fault
		if fault.name == "power cut" {
			l.ExpectWrites(what, server, redisLimit)
		}
		end()
		primary = w.AwaitRedisProtected()
		t.Logf("no write for %s", l.AwaitWrites(server))
		l.ExpectBoundedLoss(what, hit)
		l.AwaitWrites(0)
		l.ResetGaps()
	}
	w.AwaitShipping()
}

func TestPowerCutOfAnyServerPausesRedisBriefly(t *testing.T) {
	w, l := openRedisShop(t, "true")
	for _, server := range []int{2, 3, 1} {
		var hit machines.Span
		if w.AwaitRedisProtected() == server {
			hit = machines.Span{From: time.Now(), To: time.Now()}
		}
		l.ResetGaps()
		w.CutPower(server)
		what := fmt.Sprint("a power cut of web-", server)
		l.ExpectWrites(what, server, redisLimit)
		l.ExpectBoundedLoss(what, hit)
		w.RestorePower(server)
		l.AwaitWrites(0)
	}
	w.AwaitRedisProtected()
	l.ResetGaps()
	hit := machines.Span{From: time.Now()}
	for _, step := range []func(int){w.CutPower, w.RestorePower} {
		for server := 1; server <= servers; server++ {
			step(server)
		}
		hit.To = hit.From.Add(time.Second)
	}
	w.AwaitRedisProtected()
	l.ExpectWrites("a power cut of all servers", 0, time.Minute)
	l.ExpectBoundedLoss("a power cut of all servers", hit)
}

func TestBusyRedisStays(t *testing.T) {
	const script = `local function now() local t = redis.call("time") return t[1] + t[2] / 1e6 end
		local stop = now() + 4 while now() < stop do end return "done"`
	w, l := openRedisShop(t, "true")
	w.Show(`for i in $(seq 8); do timeout 600 sh -c 'while :; do :; done' & done; loop=$!
		(while kill -0 $loop 2>/dev/null; do meshnode db shell redis -- -e eval '`+script+`' 0 || exit; sleep 25; done) >~/scripts &&
		grep -c done ~/scripts`, `^\d\d$`)
	w.OnEachServer(`journalctl -u 'meshnode-sentinel-*' >/tmp/log; grep -q +monitor /tmp/log
		if grep +switch-master /tmp/log; then false; fi`)
	w.AwaitRedisProtected()
	l.ExpectRecovery("ten busy minutes", 0, redisLimit)
}

func TestRedisReplicasDuringPlannedWork(t *testing.T) {
	w, l := openRedisShop(t, "true")
	expect := func(what string) (primary int) {
		primary = w.AwaitRedisProtected()
		l.ExpectRecovery(what, 0, handOverLimit)
		return primary
	}
	w.Must("meshnode db shell redis -- config set notify-keyspace-events Ex")
	w.Await("ssh root@web-3 grep notify-keyspace-events '/var/lib/meshnode-db/redis-*/redis.conf' | grep xE")
	w.Show("meshnode drain web-1 && meshnode drain -undo web-1")
	l.ResetGaps() // web-1 has had no workers of its own
	if expect("drain") == 1 {
		t.Error("the primary has stayed on the drained server")
	}
	w.Show("meshnode db shell redis -- config get notify-keyspace-events", "^xE$")
	w.OnEachServer("apt-get install -y --reinstall redis-server redis-tools")
	w.AwaitFor(3*time.Minute, "meshnode events | grep -c 'shop-redis on web-. was restarted' | grep -x 3")
	primary := expect("an update of Redis")

	w.BootDisk(w.AddHost("web-4"), "web-4", servers)
	lost := primary%servers + 1
	w.RunOn(lost, "cd /var/lib/meshnode-db; systemctl stop 'meshnode-redis-*' 'meshnode-sentinel-*'; rm -r redis-*")
	w.ExpectRefusal("meshnode db replicate", "has lost the files of shop-redis", "add -force")
	w.runRemedies("meshnode db replicate$", "-force")
	primary = expect("the repair of a wiped disk")
	w.RunOn(primary, "rm -r /var/lib/meshnode-db/redis-*/appendonlydir")
	w.Await(fmt.Sprintf("command meshnode status | grep 'web-%d standby'", primary))
	expect("the files of a running primary are deleted")
	w.Show("meshnode db replicate -undo && meshnode db list", "shop-redis is only on web-")
	l.ExpectRecovery("db replicate -undo", 0, handOverLimit)
	w.Show("meshnode db replicate redis")
	primary = expect("db replicate, again")

	w.Await("meshnode server add root@web-4")
	w.Show(fmt.Sprintf("meshnode server remove -yes web-%d", primary))
	l.ExpectRecovery("server remove", primary, handOverLimit)
	w.Show("meshnode db replicate", fmt.Sprint("web-4 replaces web-", primary))
	w.Must(fmt.Sprintf(`port=$(ssh root@web-4 ss -Hltnp | grep -m 1 redis | grep -oP ':\K\d+(?= )')
		reach() { ssh root@web-$1 timeout 1 bash -c "': </dev/tcp/10.0.0.%d/$port'"; }; reach 4 && ! reach %d`, primary%servers+1, primary))
	w.expectRestoreReachesReplicas()
}

func (w *world) expectRestoreReachesReplicas() {
	const read = "{ redis get state && meshnode db shell redis -read-only -- get state; } 2>/dev/null"
	w.Must(`redis() { meshnode db shell redis -- "$@"; }; redis set state old && meshnode db backup && redis set state new`)
	w.Show("meshnode db restore redis -yes latest && "+read, "^old\nold$")
	w.Must(fmt.Sprint("meshnode drain web-", w.AwaitRedisProtected()))
	w.Show(read, "^old\nold$")
}

func TestLastStandbyOfRedisGoesOnAlone(t *testing.T) {
	w, _ := openRedisShop(t, "true")
	w.Must("meshnode db shell redis -- set session ann && meshnode db shell redis -- config set maxclients 5000")
	w.Await("ssh root@web-2 grep -q ^replicaof '/var/lib/meshnode-db/redis-*/redis.conf'")
	w.CutPower(1)
	w.CutPower(3)
	w.Await("meshnode recover -lost web-1,web-3 -yes")
	w.Await("command meshnode status | grep -o 'meshnode db replicate redis .* -on-node' >~/remedy")
	w.Show("$(cat ~/remedy) web-2 && meshnode db shell redis -- get session", "^ann$")
	w.RestorePower(1)
	w.RestorePower(3)
	w.Await("meshnode server add root@web-1 root@web-3")
	w.Show("meshnode db replicate && meshnode db shell redis -- get session", "web-2 primary", "^ann$")
	w.RunOn(2, "journalctl -u 'meshnode-redis-*' >/tmp/log; if grep -E 'MASTER .null|crashed' /tmp/log; then false; fi")
}

// A restore drops the orders since its backup, which the ledger has to notice.
func TestLedgerFindsLossesOfRedis(t *testing.T) {
	w, l := openRedisShop(t, "true")
	w.Must("meshnode db backup")
	l.AwaitWrites(0)
	w.Must("meshnode db restore redis -yes latest")
	if l.CountLost() == 0 {
		t.Error("the check finds no loss")
	}
}
