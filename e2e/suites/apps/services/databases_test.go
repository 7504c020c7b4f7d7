package services

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"meshnode/e2e/lab"
)

// shopWrite is one request to the shop, which inserts a row.
type shopWrite struct {
	begun, ended time.Time
	err          error
}

// shopWriters send 50 writes a second to each URL, without waiting for responses.
type shopWriters struct {
	mu     sync.Mutex
	writes []shopWrite
	stop   func()
}

func startShopWriters(t *testing.T, client *http.Client, urls ...string) *shopWriters {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	w := &shopWriters{stop: func() { cancel(); running.Wait() }}
	t.Cleanup(w.stop)
	running.Go(func() {
		for i, tick := 0, time.Tick(20*time.Millisecond/time.Duration(len(urls))); ctx.Err() == nil; i++ {
			<-tick
			running.Go(func() { w.write(client, urls[i%len(urls)]) })
		}
	})
	w.awaitSuccesses(t)
	return w
}

func (w *shopWriters) write(client *http.Client, url string) {
	begun := time.Now()
	res, err := client.Get(url)
	if err == nil {
		body, _ := io.ReadAll(res.Body)
		res.Body.Close()
		if res.StatusCode != http.StatusOK {
			err = fmt.Errorf("%d %s", res.StatusCode, body)
		}
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.writes = append(w.writes, shopWrite{begun, time.Now(), err})
}

// awaitSuccesses waits until 300 writes that began after the call have succeeded.
func (w *shopWriters) awaitSuccesses(t *testing.T) {
	t.Helper()
	since := time.Now()
	lab.Eventually(t, time.Minute, func() error {
		w.mu.Lock()
		defer w.mu.Unlock()
		good := slices.DeleteFunc(slices.Clone(w.writes), func(x shopWrite) bool { return x.err != nil || x.begun.Before(since) })
		if len(good) < 300 {
			return fmt.Errorf("%d writes succeeded; the last: %+v", len(good), w.writes[max(len(w.writes)-1, 0):])
		}
		return nil
	})
}

// finish stops the writers once writes succeed, and returns the failed ones.
func (w *shopWriters) finish(t *testing.T, event string) []shopWrite {
	t.Helper()
	w.awaitSuccesses(t)
	w.stop()
	failed := slices.DeleteFunc(slices.Clone(w.writes), func(x shopWrite) bool { return x.err == nil })
	reasons := make(map[string]int)
	for _, x := range failed {
		reasons[x.err.Error()]++
	}
	t.Logf("%s: %d of %d writes failed: %v", event, len(failed), len(w.writes), reasons)
	return failed
}

// recoveryTime returns the time from moment to the end of the last write that failed or was already in flight.
func (w *shopWriters) recoveryTime(moment time.Time) (took time.Duration) {
	for _, x := range w.writes {
		if x.err != nil || x.begun.Before(moment) {
			took = max(took, x.ended.Sub(moment))
		}
	}
	return took.Round(time.Millisecond)
}

func (d *debianLab) startShop(servers string) {
	d.t.Helper()
	d.sh(1, sqlAt(5432, "create table if not exists visits (id serial)"))
	d.nodes[0].Must("start", "-replace", "-n", "web", "-i", "1", "-on-node", servers, lab.App(d.t, "shop/server.js"))
}

func (d *debianLab) writeToShop(t *testing.T) *shopWriters {
	t.Helper()
	return startShopWriters(t, d.Client(true), d.Host(1).URL(3000, "/"), d.Host(2).URL(3000, "/"), d.Host(3).URL(3000, "/"))
}

func (d *debianLab) pidsOf(app string) []string {
	d.t.Helper()
	return slices.Collect(strings.Lines(d.nodes[0].Must("pid", app).Out))
}

// expectLocalOnly checks that no server offers the ports to the network.
func (d *debianLab) expectLocalOnly(ports ...int) {
	d.t.Helper()
	for _, n := range d.nodes {
		for _, port := range ports {
			if conn, err := d.Dial(fmt.Sprintf("%s:%d", n.IP, port), time.Now().Add(5*time.Second)); err == nil {
				conn.Close()
				d.t.Errorf("port %d of %s is open to the network", port, n.Name)
			}
		}
	}
}

// isConnectionLost reports whether a query failed on a connection that was open when the database stopped.
func isConnectionLost(err error) bool {
	return slices.ContainsFunc([]string{"terminating connection", "Connection terminated unexpectedly", "ECONNRESET", "EPIPE"},
		func(text string) bool { return strings.Contains(err.Error(), text) })
}

func databasesAsApps(t *testing.T, d *debianLab) {
	d.follow(4)
	d.expectLocalOnly(5432, 6379)
	d.startShop("h2,h3")
	db := d.pidsOf("db")
	d.startShop("")
	web := d.pidsOf("web")
	if now := d.pidsOf("db"); len(web) != 6 || len(db) != 1 || !slices.Equal(now, db) {
		t.Errorf("web runs as %v, and the database went from %v to %v", web, db, now)
	}
	for host := 2; host <= 6; host++ {
		d.sh(host, "! pgrep --ns $$ --nslist net -x postgres")
		d.await(host, sqlAt(5432, "select 1")+"; redis-cli set key value", "1\nOK")
	}
	for _, event := range []string{"meshnode reload db", "meshnode reload db", "kill -9 $(meshnode pid db)", "kill -9 $(meshnode pid db)"} {
		w, before := d.writeToShop(t), d.pidsOf("db")
		d.sh(1, event)
		failed := w.finish(t, event)
		for _, x := range failed {
			if !isConnectionLost(x.err) {
				t.Errorf("%s: %v", event, x.err)
			}
			if x.begun.Sub(failed[0].ended) > 250*time.Millisecond {
				t.Errorf("%s: a query that began after the database had stopped did not wait: %v", event, x.err)
			}
		}
		if slices.Equal(before, d.pidsOf("db")) {
			t.Errorf("%s: the database is still process %v", event, before)
		}
	}
	d.await(3, "meshnode reload redis >/dev/null 2>&1; redis-cli get key", "value")
	d.follow(1)
	d.await(2, "pg_restore -l /srv/backup/shop-*.dump | grep -c 'TABLE DATA public visits'", "1")
	d.await(2, "redis-check-rdb /srv/backup/redis-*.rdb | grep -c ' 1 keys read'", "1")

	const cache = `meshnode start -replace -n cache -i 1 -port 127.0.0.1:7000 'exec redis-server --bind 127.0.0.1 --port $PORT' -on-node `
	d.sh(1, cache+"h1,h2; "+cache+"''")
	if caches, now := d.pidsOf("cache"), d.pidsOf("web"); len(caches) != 6 || !slices.Equal(now, web) {
		t.Errorf("Redis runs as %v, and web went from %v to %v", caches, web, now)
	}
}

func externalDatabases(t *testing.T, d *debianLab) {
	d.bootSystemd(1)
	d.startDebianPostgres(1)
	d.sh(1, "echo requirepass secret >> /etc/redis/redis.conf; systemctl start redis-server || systemctl status redis-server")
	d.await(1, "systemctl is-active postgresql@15-main redis-server", "active\nactive")
	d.follow(1)
	awaitReachable := func() {
		for host := 1; host <= 3; host++ {
			d.await(host, sqlAt(5432, "show listen_addresses")+"; redis-cli ping", "localhost\nPONG")
		}
	}
	awaitReachable()
	d.expectLocalOnly(5432, 6379)
	d.sh(1, "systemctl kill -s KILL redis-server; systemctl stop postgresql@15-main")
	d.await(2, "meshnode status | grep -c 'db: no instance accepts connections'", "1")
	t.Log(d.sh(1, "meshnode reload db; meshnode describe db; systemctl start postgresql@15-main")) // the node must not have taken the port
	awaitReachable()
	d.sh(1, "meshnode delete db; "+sqlAt(5432, "select 1"))
}

func convertSinglePostgres(t *testing.T, d *debianLab) {
	d.bootSystemd(1)
	d.startDebianPostgres(1)
	d.sh(1, "meshnode start -n db -connect 127.0.0.1:5432 -on-node h1 -port 127.0.0.1:5432")
	d.await(3, sqlAt(5432, "create table kept as select 42; select * from kept"), "42")
	d.follow(1)
	for host := 1; host <= 3; host++ {
		d.await(host, sqlAt(5432, "select *, inet_server_port() from kept"), "42|5433")
	}
	d.sh(2, "pg_basebackup -h 127.0.0.1 -p 5432 -U postgres -c fast -D "+t.TempDir()) // as the replica's first step does
}

func postgresFailover(t *testing.T, d *debianLab) {
	d.bootSystemd(1)
	d.bootSystemd(2)
	d.follow(2)
	d.startShop("")
	d.expectLocalOnly(5432, 5433)
	web, w := d.pidsOf("web"), d.writeToShop(t)
	d.await(3, sqlAt(5432, "select state from pg_stat_replication"), "streaming")
	if failed := w.finish(t, "with a replica"); len(failed) > 0 {
		t.Error("writes failed")
	}
	const kill = "kill -9 $(head -1 /var/lib/postgresql/15/shop/postmaster.pid)"
	w = d.writeToShop(t)
	d.sh(1, kill)
	d.await(1, "! pgrep --ns $$ --nslist net -x postgres && pg_ctlcluster 15 shop start >/dev/null", "") // as Restart=always would
	for _, x := range w.finish(t, "kill -9 and restart") {
		if !isConnectionLost(x.err) {
			t.Error(x.err)
		}
	}
	d.await(3, sqlAt(5432, "select state from pg_stat_replication"), "streaming")
	w = d.writeToShop(t)
	d.sh(1, kill)
	d.await(3, "meshnode status | grep -c 'db: no instance accepts connections'", "1")
	requested := time.Now()
	d.follow(1)
	checkFailover(t, d, w, 2, requested)
	w = d.writeToShop(t)
	d.follow(1)
	d.await(3, sqlAt(5432, "select state from pg_stat_replication"), "streaming")
	d.await(1, sqlAt(5433, "select pg_is_in_recovery()"), "t")
	for range 20 { // new connections too, on the replica's own server
		d.sh(1, sqlAt(5432, "insert into visits default values"))
	}
	if failed := w.finish(t, "the former primary returns"); len(failed) > 0 {
		t.Error("writes failed")
	}
	if now := d.pidsOf("web"); len(web) != 3 || !slices.Equal(now, web) {
		t.Errorf("web went from %v to %v", web, now)
	}

	w = startShopWriters(t, d.Client(true), d.Host(1).URL(3000, "/"), d.Host(3).URL(3000, "/"))
	d.Host(2).Cut() // now the primary's whole server is lost
	requested = time.Now()
	d.sh(1, "pg_ctlcluster 15 shop promote")
	checkFailover(t, d, w, 1, requested)
}

// checkFailover checks that writes recover within 2 s after the promoted instance on host logs that it is ready.
func checkFailover(t *testing.T, d *debianLab, w *shopWriters, host int, requested time.Time) {
	t.Helper()
	w.finish(t, "failover")
	promoted, err := time.Parse(time.RFC3339Nano, d.sh(host, `date +%FT%T.%N%:z -d "$(
		grep 'ready to accept connections' /var/log/postgresql/*.log | tail -1 | cut -d' ' -f1-3)"`))
	if err != nil {
		t.Fatal(err)
	}
	t.Logf("PostgreSQL took %s for the promotion; then the check passed after %s, and all writes succeeded after %s",
		promoted.Sub(requested), d.nodes[host-1].Logged("worker serves", requested).Sub(promoted), w.recoveryTime(promoted))
	if w.recoveryTime(promoted) > 2*time.Second {
		t.Error("want at most 2 s")
	}
}

const patroniConfig = `scope: shop
name: %[1]s
restapi: { listen: "0.0.0.0:8008", connect_address: "%[2]s:8008" }
etcd3: { host: "%[3]s:2379" }
bootstrap: { dcs: { loop_wait: 2 }, initdb: [no-sync] }
postgresql:
  listen: 127.0.0.1,%[2]s:5433
  connect_address: %[2]s:5433
  data_dir: /var/lib/postgresql/data
  bin_dir: /usr/lib/postgresql/15/bin
  basebackup: { checkpoint: fast }
  parameters: { unix_socket_directories: /var/lib/postgresql, cluster_name: %[1]s }
  pg_hba: [host all all all scram-sha-256, host replication all all scram-sha-256]
  authentication:
    superuser: { username: postgres, password: secret }
    replication: { username: replicator, password: secret }`

func patroniSwitchover(t *testing.T, d *debianLab) {
	etcd := d.Host(3).IP
	d.sh(3, fmt.Sprintf("etcd --listen-client-urls http://%s:2379 --advertise-client-urls http://%[1]s:2379 >log 2>&1 &", etcd))
	for i, role := range []string{"primary", "replica"} {
		d.write(i+1, "patroni.yaml", fmt.Sprintf(patroniConfig, d.nodes[i].Name, d.nodes[i].IP, etcd))
		d.sh(i+1, "runuser -u postgres -- patroni patroni.yaml >log 2>&1 &")
		d.await(i+1, "curl -fso /dev/null 127.0.0.1:8008/"+role+" || { cat log; false; }", "")
	}
	d.follow(1)
	d.sh(1, "meshnode apply; createdb -h 127.0.0.1 -p 5432 -U postgres shop")
	d.startShop("")
	awaitRoles := func(primary, replica int) {
		d.await(3, sqlAt(5432, "show listen_addresses"), "127.0.0.1,"+d.Host(primary).IP)
		d.await(3, sqlAt(5434, "show listen_addresses"), "127.0.0.1,"+d.Host(replica).IP)
	}
	awaitRoles(1, 2)
	w := d.writeToShop(t)
	d.sh(1, `curl -fs 127.0.0.1:8008/switchover -d '{"leader": "h1", "candidate": "h2"}'`)
	awaitRoles(2, 1)
	w.finish(t, "switchover")
	if failed := d.writeToShop(t).finish(t, "after the switchover"); len(failed) > 0 {
		t.Error("writes failed")
	}
}

func redisFailover(t *testing.T, d *debianLab) {
	const start = "redis-server --bind 127.0.0.1 --port 6380 --requirepass secret --masterauth secret " +
		"--repl-diskless-sync-delay 0 --daemonize yes --pidfile /srv/redis.pid"
	const asReplica = " --replicaof 127.0.0.1 6379"
	d.sh(1, start)
	d.sh(2, start+asReplica)
	d.follow(1)
	d.expectLocalOnly(6379, 6380)
	d.await(3, "redis-cli set key first", "OK")
	d.await(2, "redis-cli -p 6380 get key", "first")
	d.sh(1, "kill -9 $(cat /srv/redis.pid)")
	d.sh(2, "redis-cli -p 6380 replicaof no one")
	took := d.await(3, "redis-cli set key second", "OK")
	t.Logf("writes succeed %s after the promotion", took.Round(time.Millisecond))
	if took > 2*time.Second {
		t.Error("want at most 2 s")
	}
	d.sh(1, start+asReplica)
	d.await(1, "redis-cli -p 6380 get key", "second")
	for host := 1; host <= 3; host++ {
		if got := d.sh(host, "for i in $(seq 20); do redis-cli set key third; done | sort -u"); got != "OK" {
			t.Errorf("writes on h%d: %s", host, got)
		}
	}
}

// After a planned failover both instances call themselves master. Only the one that Sentinel names may get writes.
func sentinelFailover(t *testing.T, d *debianLab) {
	const start = "redis-server --port 6380 --requirepass secret --masterauth secret --repl-diskless-sync-delay 0 --daemonize yes"
	primary := d.Host(1).IP + " 6380"
	d.sh(1, start)
	d.sh(2, start+" --replicaof "+primary)
	d.await(1, "redis-cli -p 6380 info replication | grep -c state=online", "1")
	for host := 1; host <= 3; host++ {
		d.write(host, "sentinel.conf", "requirepass secret\nsentinel monitor mymaster "+primary+" 2\nsentinel auth-pass mymaster secret")
		d.sh(host, "redis-server sentinel.conf --sentinel --daemonize yes")
	}
	d.follow(1)
	d.await(3, "redis-cli set key first", "OK")
	d.await(3, "redis-cli -p 26379 sentinel failover mymaster", "OK")
	took := d.await(3, "meshnode describe redis | grep -o 'standby on h.'", "standby on h1")
	t.Logf("the former primary gets no connections %s after the order; its role is %s",
		took.Round(time.Millisecond), d.sh(1, "redis-cli -p 6380 role | head -1"))
	d.sh(1, "for i in $(seq 20); do redis-cli incr count; done")
	d.await(2, "redis-cli -p 6380 get count", "20")
}
