package tutorial

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"meshnode/e2e/fixture"
	"meshnode/e2e/lab"
	"meshnode/e2e/machines"
)

func TestReadme(t *testing.T) {
	w := machines.BootWithDataDisks(t, machines.DiskWithNode)
	t.Cleanup(func() {
		if t.Failed() {
			w.LogJournals()
		}
	})
	w.UseProgram(lab.Binary(t))
	w.HasRecords.Store(true)
	w.EnterShop(machines.LedgerApp)
	for command := range strings.Lines(machines.ReadBlocks(t, "../../README.md")[0].Code) {
		w.Show(strings.TrimSpace(command))
		if strings.Contains(command, "server add") {
			w.UseTestCA()
		}
		if strings.Contains(command, "db create") {
			w.Must("sql 'create table orders (id bigint)'")
		}
	}
	const order = "curl -f https://" + machines.Domain
	// The ledger's numbers are above 0.
	const listOrders = `sql "select string_agg(id::text, ',' order by id) from orders where id < 0"`
	w.Await(order + "/-1") // the certificate may still be on its way
	w.Must("meshnode db backup && " + order + "/-2")
	w.Show(listOrders, "^-2,-1$")
	w.Show("meshnode db restore -yes latest && "+order+"/-3 && "+listOrders, "^-3,-1$")

	ledger := w.StartLedger()
	w.Show("meshnode db replicate", "^PostgreSQL survives the loss of any server", "^shop: without .* plain A records")
	primary := w.AwaitProtected()
	ledger.ExpectRecovery("db replicate", 0, machines.FailoverLimit)
	w.Must("meshnode events >~/events && ! grep 'shop-postgres is down' ~/events")
	primary = expectHalfFailuresSurvived(w, ledger, primary)
	w.CutPower(primary)
	ledger.ExpectRecovery("a power cut of the primary", primary, machines.FailoverLimit)
	w.Show(listOrders, "^-3,-1$")
}

// expectHalfFailuresSurvived returns the last primary.
func expectHalfFailuresSurvived(w *machines.World, ledger *machines.Ledger, primary int) int {
	open := w.BlockReplicaPorts(primary%machines.Servers+1, (primary+1)%machines.Servers+1)
	w.Await("meshnode status -json | grep 'port 2543. of web-. does not answer'")
	open()
	w.AwaitProtected()

	free := w.FillDisk(primary, 0)
	w.Await(fmt.Sprintf("meshnode events | grep 'has changed from web-%d'", primary))
	ledger.ExpectRecovery("a full disk", 0, machines.DiskFailoverLimit)
	free()
	primary = w.AwaitProtected()

	thaw := w.FreezeDisk(primary)
	ledger.ExpectRecovery("a hung disk", 0, machines.DiskFailoverLimit)
	thaw()
	primary = w.AwaitProtected()
	ledger.ExpectRecovery("its return", 0, machines.FailoverLimit)
	return primary
}

// The unit of DatabasesRelease has User=root, with which systemd 255 and newer do not let the node change to another user.
func TestUnitThatNamesRootIsRepaired(t *testing.T) {
	lab.Beside(t)
	if *machines.Release == "bookworm" {
		t.Skip("Debian 12's systemd does not have the fault")
	}
	const (
		cause    = "cannot change to another user"
		restart  = "; systemctl daemon-reload; systemctl restart meshnode"
		folder   = "/etc/systemd/system/meshnode.service.d/"
		repaired = "restarting the service"
		serves   = "meshnode list | grep -c 'shop .* ready' | grep -x 3 && curl -f web-1 web-2 web-3"
	)
	w := machines.Boot(t, machines.DiskWithNode)
	w.UseProgram(lab.Release(t, fixture.DatabasesRelease))
	w.Must("meshnode server add root@web-1 root@web-2 root@web-3")
	w.UseProgram(lab.Binary(t))
	w.Show("meshnode server upgrade", "web-1: "+repaired, "web-2: "+repaired, "web-3: "+repaired)
	w.Must(`mkdir ~/shop && cd ~/shop && echo "require('http').createServer((q, r) => r.end()).listen(3000)" >server.js &&
		meshnode deploy -i 1 -path / && ` + serves)
	w.Show("meshnode doctor -v", "the node on web-2 starts processes as a project's user")
	w.RunOn(1, `[ $(grep -cE '^Cap(Inh|Prm|Eff|Amb):\s0+$' /proc/$(pgrep -u mn-shop node)/status) = 4 ]`)

	w.RunOn(2, `sed -i '/^# Empty means root/d; /^Environment=[HS]/d; s/^User=$/&root/; s/^Group=$/&root/' `+
		folder+"isolation.conf"+restart)
	w.Await("! meshnode doctor >~/said && grep 'no app starts on web-2: the node " + cause + "' ~/said")
	w.Await("meshnode describe shop | grep '" + cause + "'")
	w.ExpectRefusal("meshnode exec shop -node web-2 true", cause)
	w.Show("meshnode server add root@web-1", "web-2: "+repaired)
	w.Await(serves)

	w.RunOn(3, `printf '[Service]\nUser=root\n' >`+folder+"override.conf"+restart)
	w.AwaitFor(2*time.Minute, "meshnode members | grep -c alive | grep -x 3")
	w.ExpectRefusal("meshnode server add root@web-3", "no app starts on web-3", "change User=root to an empty User=")
	w.RunOn(3, "sed -i s/User=root/User=/ "+folder+"override.conf"+restart)
	w.Await(serves)
}
