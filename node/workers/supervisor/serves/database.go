package serves

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"syscall"
	"time"

	"meshnode/store/spec"
)

type session interface {
	// queryRole returns an error only if the database did not report its role.
	queryRole(context.Context) (instanceInfo, error)
	close()
}

type instanceInfo struct {
	replica        bool
	replication    replication
	loading        bool
	readOnlyReason string // "" = accepts writes
	epoch          uint64 // grows with each promotion; 0 if the database has no such number
	runID          string // Redis's unique ID for the process
	port           string // the port that Redis listens on
	announced      string // the address of a Redis of "db replicate"
}

// sessionCache keeps one session open, so that a database at its connection limit can still be queried.
type sessionCache[S session] struct {
	connect func(context.Context) (S, error)
	session S
	open    bool
}

// withSession calls f with the cached session. If there is none or f fails on it, f is called with a new session.
func (c *sessionCache[S]) withSession(ctx context.Context, f func(S) error) (reused bool, err error) {
	if c.open {
		if err = f(c.session); err == nil {
			return true, nil
		}
		if c.close(); ctx.Err() != nil {
			return false, err
		}
	}
	if c.session, err = c.connect(ctx); err != nil {
		return false, err
	}
	c.open = true
	if err = f(c.session); err != nil {
		c.close()
	}
	return false, err
}

func (c *sessionCache[S]) close() {
	if c.open {
		c.session.close()
		c.open = false
	}
}

// Database is a built-in check that asks a database whether it is the primary. Its methods are for one goroutine at a time.
type Database struct {
	addr      string
	cache     sessionCache[session]
	sentinels *sentinelGroup // nil except for redis-sentinel
	last      instanceInfo
	role      Role
	login     loginProbe
	follower  replicaMonitor
	slowAt    time.Time // when it has last kept the check waiting
}

// NewDatabase returns the built-in check named args[0]. getenv looks up the app's variables. The caller must call Close.
func NewDatabase(args []string, addr string, getenv func(string) string) *Database {
	d := &Database{addr: addr}
	d.cache.connect = func(ctx context.Context) (session, error) {
		switch args[0] {
		case "postgres-primary":
			return connectPostgres(ctx, addr, getenv)
		case "mariadb-primary", "mysql-primary":
			return connectMariaDB(ctx, addr, getenv)
		}
		s, err := connectRedis(ctx, dialContext, addr, getenv("REDIS_USER"), getenv("REDISCLI_AUTH"))
		s.isMember = getenv(spec.SentinelIdentity) != ""
		return s, err
	}
	if args[0] == "redis-sentinel" {
		_, d.last.port, _ = net.SplitHostPort(addr) // until Redis reports its port
		d.sentinels = newSentinelGroup(args[1], args[2:], getenv)
	}
	return d
}

// Check returns nil if the database is the primary, a downError if it accepts no clients, and errInconclusive if its role is unknown.
func (d *Database) Check(ctx context.Context) error {
	var info instanceInfo
	begun := time.Now()
	reused, err := d.cache.withSession(ctx, func(s session) (err error) {
		info, err = s.queryRole(ctx)
		return err
	})
	if err != nil || time.Since(begun) > slowAnswer {
		d.slowAt = time.Now()
	}
	switch {
	case errors.Is(err, syscall.ECONNREFUSED):
		return downError{"nothing listens on " + d.addr}
	case isDown(err):
		return err
	case info.loading:
		return downError{"it is loading its data"}
	case err != nil:
		err = fmt.Errorf("%w: %s", errInconclusive, firstLine([]byte(strings.Join(strings.Fields(err.Error()), " "))))
	default:
		d.role, d.last = Role{Epoch: info.epoch, Promoted: reused && d.last.replica && !info.replica}, info
		problem := d.follower.check(info.replication, time.Now())
		if problem != "" && info.replica {
			return WithCause(spec.StandbyBehind, errors.New(info.readOnlyReason+", and "+problem))
		}
		if info.readOnlyReason != "" {
			return errors.New(info.readOnlyReason)
		}
		d.role.LoginRefusal = d.login.probeIfDue(ctx, d.cache.connect, !reused || d.role.Promoted)
	}
	if d.sentinels == nil {
		return err
	}
	// Ask the Sentinels even after an error: an overloaded Redis may have been replaced.
	if verdict := d.sentinels.checkPrimary(ctx, d.addr, d.last, time.Since(d.slowAt) > maxSilence); verdict != nil {
		return verdict
	}
	return err
}

// Role returns the details from the database's last response.
func (d *Database) Role() Role { return d.role }

// Close closes the check's connections. A later Check opens new ones.
func (d *Database) Close() {
	d.cache.close()
	if d.sentinels != nil {
		d.sentinels.close()
	}
}
