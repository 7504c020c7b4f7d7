package services

import (
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/suite"
)

var (
	faultCount = flag.Int("faults", 100, "how many random faults each database gets")
	faultSeed  = flag.Uint64("seed", 1, "the seed of their order")
)

// pair is a primary and its replica on the first two of three hosts, with clients on all.
type pair struct {
	*debianLab
	kind             databaseKind
	clients          *clients
	primary, replica int
	maxOverlap       time.Duration // longest time an old primary confirmed writes after a promotion
}

// databaseKind holds the shell scripts that control one kind of database.
type databaseKind struct {
	open                                 opener
	port, directPort                     int
	setUp                                func(*pair)
	start, kill, killCheck               string
	isPrimary, isReplica, switchOver     string
	promote, becomeReplica, awaitReplica string // the first two are empty if failover is automatic
	faults                               map[string]func(*pair)
}

func TestRandomDatabaseFaults(t *testing.T) {
	if !suite.Full() {
		t.Skip("make test-services runs it")
	}
	for name, kind := range map[string]databaseKind{"PostgreSQL": postgresKind(), "Redis": redisKind()} {
		t.Run(name, func(t *testing.T) {
			lab.Beside(t)
			p := &pair{debianLab: newDebianLab(t, 3, "redis-server"), kind: kind, primary: 1, replica: 2}
			kind.setUp(p)
			p.clients = startClients(t, kind.open, kind.port, p.nodes)
			p.runFaults(t)
		})
	}
}

func (p *pair) runFaults(t *testing.T) {
	t.Helper()
	faults := map[string]func(*pair){
		"the replica is cut off":        func(p *pair) { p.cutFor(p.replica, 4*time.Second) },
		"a client is cut off":           func(p *pair) { p.cutFor(3, 4*time.Second) },
		"the primary's link pauses":     func(p *pair) { p.cutFor(p.primary, 1500*time.Millisecond) },
		"the check is killed":           func(p *pair) { p.sh(p.primary, p.kind.killCheck); p.awaitAll(time.Second) },
		"the table is full":             (*pair).exhaustConnections,
		"a cut primary returns":         (*pair).cutPrimary,
		"a killed primary returns":      (*pair).killPrimary,
		"a healthy primary is replaced": func(p *pair) { p.failOver(p.kind.switchOver, func() {}) },
	}
	maps.Copy(faults, p.kind.faults)
	names, random, counts := slices.Sorted(maps.Keys(faults)), rand.New(rand.NewPCG(*faultSeed, 0)), make(map[string]int)
	var deck []string
	for i := range *faultCount {
		if len(deck) == 0 { // so that a short run has each fault too
			deck = slices.Clone(names)
			random.Shuffle(len(deck), func(i, j int) { deck[i], deck[j] = deck[j], deck[i] })
		}
		name := deck[0]
		deck = deck[1:]
		p.await(p.primary, p.kind.awaitReplica, "1")
		p.awaitAll(0)
		begun := time.Now()
		faults[name](p)
		p.awaitAll(0)
		counts[name]++
		for _, o := range p.clients.since(begun) {
			if o.err != nil && o.instance == p.name(p.primary) {
				t.Fatalf("fault %d, %s: the session from %s to the primary ended after %s: %v", i, name, o.from, o.at.Sub(begun), o.err)
			}
		}
	}
	t.Logf("%d faults %v, %d writes; a former primary confirmed writes for at most %s", *faultCount, counts,
		len(p.clients.since(time.Time{})), p.maxOverlap.Round(time.Millisecond))
}

func (p *pair) name(host int) string { return p.nodes[host-1].Name }

func (p *pair) awaitAll(after time.Duration) { p.awaitAllExcept(0, after) }

// awaitAllExcept waits until the primary confirms writes from all other hosts; 0 excludes none.
func (p *pair) awaitAllExcept(host int, after time.Duration) {
	nodes := slices.DeleteFunc(slices.Clone(p.nodes), func(n *lab.Node) bool { return host > 0 && n == p.nodes[host-1] })
	p.clients.awaitWrites(p.t.(*testing.T), after, p.name(p.primary), nodes...)
}

func (p *pair) cutFor(host int, span time.Duration) {
	p.Host(host).Cut()
	time.Sleep(span) // the fault's length
	p.Host(host).Mend()
	p.awaitAll(time.Second)
}

// exhaustConnections occupies all of the primary's connection slots, including the health check's, for more than health.fall checks.
func (p *pair) exhaustConnections() {
	var held []session
	fill := func() {
		for {
			s, err := p.kind.open(p.t.Context(), p.Host(p.primary), p.kind.directPort)
			if err != nil {
				return
			}
			held = append(held, s)
		}
	}
	lab.Eventually(p.t, time.Minute, func() error {
		for _, s := range held[max(len(held)-2, 0):] { // room for the program that kills the check
			s.close()
		}
		held = held[:max(len(held)-2, 0)]
		_, err := p.try(p.primary, p.kind.killCheck)
		fill()
		p.awaitAll(2 * time.Second)
		if status := p.nodes[p.primary-1].Must("status").Out; !strings.Contains(status, "keeps its connections") {
			return fmt.Errorf("the check got a connection again: %w", err)
		}
		return nil
	})
	for _, s := range held {
		s.close()
	}
	p.await(3, "meshnode status | grep -c 'keeps its connections' || true", "0")
}

func (p *pair) cutPrimary() {
	oldPrimary := p.primary
	p.Host(oldPrimary).Cut()
	p.failOver(p.kind.promote, func() {
		p.awaitAllExcept(oldPrimary, 3*time.Second)
		p.Host(oldPrimary).Mend()
	})
}

func (p *pair) killPrimary() {
	oldPrimary := p.primary
	p.sh(oldPrimary, p.kind.kill)
	p.failOver(p.kind.promote, func() {
		p.awaitAll(0)
		p.await(oldPrimary, p.kind.start, "")
	})
}

// failOver runs command on the replica's host, waits for the promotion, and brings the old primary back without reconfiguring it first.
func (p *pair) failOver(command string, bringBack func()) {
	var promoted time.Time // when the new primary was last known to be a replica
	if command != "" {
		lab.Eventually(p.t, time.Minute, func() error {
			promoted = time.Now()
			_, err := p.try(p.replica, command)
			return err
		})
	}
	lab.Eventually(p.t, time.Minute, func() error {
		checkedAt := time.Now()
		_, err := p.try(p.replica, p.kind.isPrimary)
		if err != nil || promoted.IsZero() {
			promoted = checkedAt
		}
		return err
	})
	oldPrimary := p.primary
	p.primary, p.replica = p.replica, oldPrimary
	bringBack()
	p.awaitAll(3 * time.Second)
	if p.kind.becomeReplica != "" {
		p.await(3, "meshnode status | grep -c 'has two primaries, and the one on "+p.name(oldPrimary)+"'", "1")
		p.sh(oldPrimary, p.kind.becomeReplica)
	}
	p.await(oldPrimary, p.kind.isReplica, "")
	for _, o := range p.clients.since(promoted) {
		if o.err == nil && o.instance == p.name(oldPrimary) {
			p.maxOverlap = max(p.maxOverlap, o.at.Sub(promoted))
		}
	}
	if p.maxOverlap > 3*time.Second {
		p.t.Fatalf("the former primary confirmed a write %s after the promotion", p.maxOverlap)
	}
}

func postgresKind() databaseKind {
	const (
		as    = "runuser -u postgres -- /usr/lib/postgresql/15/bin/"
		sql   = "psql -h 127.0.0.1 -p 5433 -U postgres -Atc "
		start = as + `pg_ctl -D /srv/db -l /srv/db.log/log -o "-p 5433 -k /srv/db.log -c cluster_name=$(cat /srv/name)" start >/dev/null`
		clone = "rm -rf /srv/db/*; " + as + "pg_basebackup -h 127.0.0.1 -p 5432 -D /srv/db -R -c fast -N; " + start
	)
	return databaseKind{open: openPostgres, port: 5432, directPort: 5433, start: start,
		kill:      as + "pg_ctl -D /srv/db -m immediate stop",
		killCheck: sql + `"select pg_terminate_backend(pid) from pg_stat_activity where application_name = 'meshnode'"`,
		isPrimary: sql + "'select pg_is_in_recovery()' | grep -qx f", isReplica: sql + "'select pg_is_in_recovery()' | grep -qx t",
		promote: as + "pg_ctl -D /srv/db -W promote", switchOver: as + "pg_ctl -D /srv/db -W promote",
		becomeReplica: as + "pg_ctl -D /srv/db -m immediate stop; " + clone,
		awaitReplica:  sql + `"select count(*) from pg_stat_replication where state = 'streaming'"`,
		setUp: func(p *pair) {
			for host := 1; host <= 2; host++ {
				p.sh(host, "install -d -o postgres -m 700 /srv/db /srv/db.log; echo "+p.name(host)+" > /srv/name")
			}
			p.sh(1, "echo secret > /srv/password; "+as+"initdb -N -D /srv/db -A md5 --pwfile /srv/password; "+
				"printf 'max_connections=20\\nfsync=off\\nshared_buffers=8MB\\nwal_keep_size=64\\n' >> /srv/db/postgresql.conf")
			p.sh(1, start+"; "+sql+"'create table visits (id serial)'; meshnode start -n db -connect 5433 -on-node h1,h2 "+
				"-port 127.0.0.1:5432 -secret-env PGPASSWORD=secret -serves postgres-primary")
			p.sh(2, clone)
		}}
}

func redisKind() databaseKind {
	const start, sentinel = "redis-server /srv/redis.conf >/dev/null", "redis-server /srv/sentinel.conf --sentinel >/dev/null"
	killSentinels := func(count int) func(*pair) {
		return func(p *pair) {
			hosts := []int{p.primary, 3}[:count]
			for _, host := range hosts {
				p.sh(host, "kill -9 $(cat /srv/sentinel.pid)")
			}
			p.awaitAll(3 * time.Second)
			for _, host := range hosts {
				p.sh(host, sentinel)
			}
		}
	}
	return databaseKind{open: openRedis, port: 6379, directPort: 6380, start: start, kill: "kill -9 $(cat /srv/redis.pid)",
		killCheck: "redis-cli -p 6380 client list | awk '/cmd=info/ && /addr=127/ && /name= / { print substr($1, 4) }' | " +
			"xargs -n1 redis-cli -p 6380 client kill id",
		isPrimary: "redis-cli -p 6380 role | grep -qx master", isReplica: "redis-cli -p 6380 role | grep -qx slave",
		switchOver: "redis-cli -p 26379 sentinel failover mymaster | grep -qx OK",
		awaitReplica: "redis-cli -p 26379 sentinel replicas mymaster | grep -qx ok && redis-cli -p 6380 info replication | " +
			"grep -c state=online",
		faults: map[string]func(*pair){"a Sentinel is killed": killSentinels(1), "two Sentinels are killed": killSentinels(2)},
		setUp: func(p *pair) {
			for host, more := range []string{"", "replicaof " + p.Host(1).IP + " 6380"} {
				p.write(host+1, "/srv/redis.conf", "port 6380\ndir /srv\nrequirepass secret\nmasterauth secret\nmaxclients 40\n"+
					"daemonize yes\npidfile /srv/redis.pid\nrepl-diskless-sync-delay 0\ndbfilename "+p.name(host+1)+"\n"+more)
				p.sh(host+1, start)
			}
			p.await(1, "redis-cli -p 6380 info replication | grep -c state=online", "1")
			for host := 1; host <= 3; host++ {
				p.write(host, "/srv/sentinel.conf", "daemonize yes\npidfile /srv/sentinel.pid\nrequirepass secret\n"+
					"sentinel monitor mymaster "+p.Host(1).IP+" 6380 2\nsentinel auth-pass mymaster secret\n"+
					"sentinel down-after-milliseconds mymaster 5000\nsentinel failover-timeout mymaster 5000")
				p.sh(host, sentinel)
			}
			p.await(1, "redis-cli -p 26379 sentinel ckquorum mymaster | grep -c 'OK 3'", "1")
			p.sh(1, fmt.Sprintf("meshnode start -n redis -connect 6380 -on-node h1,h2 -port 127.0.0.1:6379 "+
				"-secret-env REDISCLI_AUTH=secret -serves 'redis-sentinel mymaster %s %s %s'", p.Host(1).IP, p.Host(2).IP, p.Host(3).IP))
		}}
}
