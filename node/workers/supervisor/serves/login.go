package serves

import (
	"context"
	"errors"
	"strings"
	"time"

	"github.com/go-sql-driver/mysql"
	"github.com/gomodule/redigo/redis"
	"github.com/jackc/pgx/v5/pgconn"
)

const (
	loginInterval = time.Minute
	// loginTimeout is short, because the next check waits for it.
	loginTimeout = 250 * time.Millisecond
)

// loginProbe periodically tests a fresh login. The check's open session would hide a changed password until a restart caused an outage.
type loginProbe struct {
	lastAttempt time.Time
	refusal     string
}

// probeIfDue returns why the last login was refused, or "". Set postpone after a login, and while clients wait for a failover.
func (p *loginProbe) probeIfDue(ctx context.Context, connect func(context.Context) (session, error), postpone bool) string {
	if postpone {
		*p = loginProbe{lastAttempt: time.Now()}
	}
	if time.Since(p.lastAttempt) < loginInterval {
		return p.refusal
	}
	p.lastAttempt = time.Now()
	ctx, cancel := context.WithTimeout(ctx, loginTimeout)
	defer cancel()
	s, err := connect(ctx)
	if err == nil {
		_, err = s.queryRole(ctx) // without a password, Redis rejects the first command, not the connection
		s.close()
	}
	if err == nil {
		p.refusal = ""
	} else if isLoginRefusal(err) {
		p.refusal = firstLine([]byte(err.Error()))
	}
	return p.refusal
}

// isLoginRefusal reports whether err is an authentication failure, as opposed to an overloaded database.
func isLoginRefusal(err error) bool {
	const invalidAuthorization = "28" // a class of SQLSTATE
	if e, ok := errors.AsType[*pgconn.PgError](err); ok {
		return strings.HasPrefix(e.Code, invalidAuthorization)
	}
	if e, ok := errors.AsType[*mysql.MySQLError](err); ok {
		return string(e.SQLState[:2]) == invalidAuthorization
	}
	e, _ := errors.AsType[redis.Error](err)
	return strings.HasPrefix(string(e), "WRONGPASS") || strings.HasPrefix(string(e), "NOAUTH")
}
