package services

import (
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/fixture"
)

func mariaDBFailover(t *testing.T, d *debianLab) {
	const sql = "mariadb --no-defaults -S /srv/db/socket -Ne "
	for host, role := range []string{"", "--read-only"} {
		d.sh(host+1, "mariadb-install-db --no-defaults --user=mysql --datadir=/srv/db --skip-test-db >/dev/null; mariadbd --no-defaults "+
			"--user=mysql --datadir=/srv/db --socket=/srv/db/socket --bind-address=127.0.0.1 --port=3307 --report-host="+
			d.nodes[host].Name+" "+role+" >log 2>&1 &")
		d.await(host+1, sql+`"create or replace user meshnode@localhost identified by 'secret'"`, "")
	}
	d.follow(1)
	const queryHost = "mariadb --no-defaults -h 127.0.0.1 -u meshnode -Ne 'select @@report_host'"
	d.await(3, queryHost, "h1")
	d.sh(2, sql+"'set global read_only = 0'")
	t.Logf("clients reach the promoted instance after %s", d.await(3, queryHost, "h2"))
	d.await(3, "meshnode status | grep -c 'has two primaries, and the one on h1'", "1")
	d.await(1, "meshnode describe db | grep -c 'standby on h1: two primaries'", "1")
	d.await(2, sql+"'select sleep(7)'", "0") // after this long the old primary stays excluded
	d.sh(2, sql+"'set global read_only = 1'")
	d.sh(1, "meshnode reload db; meshnode upgrade "+fixture.Another(t, "meshnode-next"))
	d.await(3, "meshnode status -json | grep -o -e two_primaries -e 'to use the one on h1 again'", "to use the one on h1 again")
	d.sh(3, "meshnode reset db")
	d.await(3, queryHost, "h1")
	d.sh(1, sql+`"alter user meshnode@localhost identified by 'new'"`)
	lab.Eventually(t, 2*time.Minute, func() error { // the check logs in once a minute
		_, err := d.try(3, "meshnode status | grep 'after its next restart'")
		return err
	})
	d.sh(1, sql+"'set global read_only = 1'")
	d.await(3, "meshnode describe db | grep -c 'standby on h1: it is read-only'", "1")
}
