package tutorial

import (
	"fmt"
	"strings"
	"testing"

	"meshnode/e2e/lab"
	"meshnode/e2e/lab/machines"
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
	for command := range strings.Lines(machines.ReadBlocks(t, "../../../../README.md")[0].Code) {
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
	w.Show("meshnode db replicate", "^PostgreSQL survives the loss of any server", "^shop: if .* fails, plain A records")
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
