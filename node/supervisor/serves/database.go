package serves

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"syscall"
)

// session is an open connection to a database.
type session interface {
	// askRole returns an error only if the database has not answered.
	askRole(context.Context) (answer, error)
	close()
}

// answer is what a database says about itself.
type answer struct {
	replica bool
	loading bool
	no      string // why it accepts no writes; "" = it does
	epoch   uint64
	runID   string // Redis's name for the process
	port    string // the port that Redis listens on
}

// link keeps one session open, so that a database at its connection limit can still be asked.
type link[S session] struct {
	connect func(context.Context) (S, error)
	session S
	open    bool
}

// use calls f with the session. It connects anew if there is none, or if the old one has ended.
func (l *link[S]) use(ctx context.Context, f func(S) error) (reused bool, err error) {
	if l.open {
		if err = f(l.session); err == nil {
			return true, nil
		}
		if l.close(); ctx.Err() != nil {
			return false, err
		}
	}
	if l.session, err = l.connect(ctx); err != nil {
		return false, err
	}
	l.open = true
	if err = f(l.session); err != nil {
		l.close()
	}
	return false, err
}

func (l *link[S]) close() {
	if l.open {
		l.session.close()
		l.open = false
	}
}

// Database is a built-in check that asks a database whether it is the primary. Its methods are for one goroutine at a time.
type Database struct {
	addr      string
	link      link[session]
	sentinels *sentinels // nil unless they decide
	last      answer
	role      Role
	login     loginProbe
}

// NewDatabase returns the built-in check with that name and those arguments. getenv returns a variable of the app. It needs Close.
func NewDatabase(words []string, addr string, getenv func(string) string) *Database {
	d := &Database{addr: addr}
	d.link.connect = func(ctx context.Context) (session, error) {
		switch words[0] {
		case "postgres-primary":
			return connectPostgres(ctx, addr, getenv)
		case "mariadb-primary", "mysql-primary":
			return connectMariaDB(ctx, addr, getenv)
		}
		return connectRedis(ctx, addr, getenv("REDIS_USER"), getenv("REDISCLI_AUTH"))
	}
	if words[0] == "redis-sentinel" {
		_, d.last.port, _ = net.SplitHostPort(addr) // until Redis has answered
		d.sentinels = newSentinels(words[1], words[2:], getenv)
	}
	return d
}

// Check is a Check.
func (d *Database) Check(ctx context.Context) error {
	var now answer
	reused, err := d.link.use(ctx, func(s session) (err error) {
		now, err = s.askRole(ctx)
		return err
	})
	switch {
	case errors.Is(err, syscall.ECONNREFUSED):
		return downError{"nothing listens on " + d.addr}
	case isDown(err):
		return err
	case now.loading:
		return downError{"it is loading its data"}
	case err != nil:
		err = fmt.Errorf("%w: %s", errNoAnswer, firstLine([]byte(strings.Join(strings.Fields(err.Error()), " "))))
	default:
		d.role, d.last = Role{Epoch: now.epoch, Promoted: reused && d.last.replica && !now.replica}, now
		if now.no != "" {
			return errors.New(now.no)
		}
		d.role.LoginRefusal = d.login.update(ctx, d.link.connect, !reused || d.role.Promoted)
	}
	if d.sentinels == nil {
		return err
	}
	// A Redis that is full or busy may have been replaced all the same.
	if verdict := d.sentinels.check(ctx, d.addr, d.last); verdict != nil {
		return verdict
	}
	return err
}

// Role returns what the last answer says beyond yes.
func (d *Database) Role() Role { return d.role }

// Close closes the check's connections. A later Check opens new ones.
func (d *Database) Close() {
	d.link.close()
	if d.sentinels != nil {
		d.sentinels.close()
	}
}
