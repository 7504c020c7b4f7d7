package tutorial

import (
	"testing"

	"meshnode/e2e/lab"
	"meshnode/e2e/lab/machines"
)

func TestOneFileBringsTheDatabasesBack(t *testing.T) {
	w := machines.Boot(t, machines.DiskWithNode)
	t.Cleanup(func() {
		if t.Failed() {
			w.LogJournals()
		}
	})
	w.UseProgram(lab.Binary(t))
	w.Must("meshnode server add root@web-1")
	w.EnterShop(machines.LedgerApp)
	w.Must(`meshnode db create postgres && meshnode db create redis && meshnode db shell redis -- set session marker-session &&
		sql "create table orders (id bigint, item text); insert into orders values (-1, 'marker-row')" &&
		echo STRIPE_KEY=marker-env >.env && meshnode deploy -total 1 -path / -shared uploads -secret-env TOKEN=marker-secret &&
		meshnode exec shop -- sh -c 'echo marker-upload >uploads/photo'`)
	w.Show("meshnode snapshot save ~/shop.snap && ! grep -aE 'marker-|PGDMP|REDIS0' ~/shop.snap", "1 shared file, 2 databases")
	w.Show("meshnode snapshot decrypt ~/shop.snap | tar -xOf - databases/shop-postgres | ssh root@web-1 pg_restore -f -", "marker-row")
	const showData = `sql 'select item from orders where id < 0' && meshnode db shell redis -- get session`

	w.Must(`sql 'delete from orders'`)
	w.Show("meshnode snapshot restore -yes ~/shop.snap", "shop-postgres keeps its present data.* db restore postgres -project shop ")
	w.Show("meshnode db restore postgres -project shop -yes ~/shop.snap && "+showData, "^marker-row$")
	w.Must("meshnode db delete shop-postgres -confirm shop-postgres")
	w.Show("meshnode snapshot restore -yes ~/shop.snap && curl -f web-1/1 && "+showData, "^marker-row$")

	w.ReplaceServers()
	w.Show("meshnode context delete prod && meshnode snapshot inspect ~/shop.snap", "^database +shop-redis")
	w.Show("meshnode server add root@web-1 && meshnode snapshot restore -yes ~/shop.snap")
	w.Show("curl -f web-1/2 && meshnode exec shop -- sh -c 'cat uploads/photo; echo $TOKEN' && "+showData,
		"^marker-upload$", "^marker-secret$", "^marker-row$", "^marker-session$")
}
