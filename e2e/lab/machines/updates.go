package machines

import "time"

// UpdateLimit is how long an update of PostgreSQL may interrupt writes.
const UpdateLimit = 15 * time.Second

// OrdersWithTrigger makes the ledger's table. Each new session loads the module of PL/pgSQL, which must fit the running server.
const OrdersWithTrigger = `sql 'create table orders (id bigint);
	create function pass() returns trigger language plpgsql as $$ begin return new; end $$;
	create trigger pass before insert on orders for each row execute function pass()'`

// UpdatePostgres installs the security team's PostgreSQL on all servers at once, or else the same version again.
func (w *World) UpdatePostgres() {
	w.T.Helper()
	const version = "sql 'select version(), pg_postmaster_start_time()'"
	w.Show(version + " | tee ~/before")
	w.OnEachServer(`export DEBIAN_FRONTEND=noninteractive; debs=$(ls /updates/*.deb || ls /mirror/postgresql-[0-9]*.deb)
		dpkg -i $debs >/tmp/update.log 2>&1 </dev/null || ! cat /tmp/update.log`)
	w.Await(version + " >~/after && ! cmp ~/before ~/after")
	w.Show("cat ~/after")
	w.Await("meshnode events | grep 'was restarted, because its package was updated'")
}
