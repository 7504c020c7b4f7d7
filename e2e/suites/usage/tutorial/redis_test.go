package tutorial

import (
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/lab/machines"
)

func TestRedisSurvivesItsServer(t *testing.T) {
	w := machines.Boot(t, machines.DiskWithNode)
	t.Cleanup(func() {
		if t.Failed() {
			w.LogJournals()
		}
	})
	w.UseProgram(lab.Binary(t))
	w.Must("meshnode server add root@web-1 root@web-2 root@web-3")
	w.EnterRedisShop()
	w.Show("meshnode db create redis -on-node web-1 && meshnode deploy -i 1 -path /")
	expectLogin := w.LogIn()
	w.Await("command meshnode status | grep '^shop: .*if web-1 fails, shop-redis is down'")
	w.ExpectRefusal("meshnode server reboot", "while web-1 reboots, shop-redis is down", "nothing was changed")

	ledger := w.StartLedger()
	ledger.Stores = []func() map[int64]bool{w.ReadRedisOrders}
	w.Show("url=$(meshnode db url) && meshnode db replicate && [ $url = $(meshnode db url) ]",
		"^shop-redis survives the loss of any server")
	w.AwaitRedisProtected()
	ledger.ExpectRecovery("db replicate", 0, machines.RedisFailoverLimit)
	expectOnlyMembersReachRedis(w)

	w.RunReboot("meshnode server reboot -yes web-1", 1)
	primary := w.AwaitRedisProtected()
	ledger.ExpectRecovery("a reboot of the primary", 1, machines.RedisFailoverLimit)

	hit := machines.Span{From: time.Now(), To: time.Now()}
	w.CutPower(primary)
	ledger.ExpectWrites("a power cut of the primary", primary, machines.RedisFailoverLimit)
	ledger.ExpectBoundedLoss("a power cut", hit)
	expectLogin(primary%machines.Servers + 1)
}

func expectOnlyMembersReachRedis(w *machines.World) {
	w.Must(`ports=$(ssh root@web-1 ss -Hltnp | grep redis | grep -v 127.0.0.1 | grep -oP ':\K\d+(?= )'); [ $(wc -w <<<$ports) = 3 ]`)
	w.Must(`reach() { timeout 1 bash -c ": </dev/tcp/10.0.0.1/$1"; }
		(for port in $ports; do ssh root@web-2 "$(declare -f reach); reach $port" && ! reach $port || exit; done)`)
}
