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

// loginProbe logs in anew now and then. The open session hides a changed password until a restart, which would then be an outage.
type loginProbe struct {
	tried   time.Time
	refusal string
}

// update returns why the last login was refused, or "". postpone is set after a login, and when clients wait for a failover.
func (p *loginProbe) update(ctx context.Context, connect func(context.Context) (session, error), postpone bool) string {
	if postpone {
		*p = loginProbe{tried: time.Now()}
	}
	if time.Since(p.tried) < loginInterval {
		return p.refusal
	}
	p.tried = time.Now()
	ctx, cancel := context.WithTimeout(ctx, loginTimeout)
	defer cancel()
	s, err := connect(ctx)
	if err == nil {
		_, err = s.askRole(ctx) // Redis refuses only the first command of a client without a password
		s.close()
	}
	if err == nil {
		p.refusal = ""
	} else if isLoginRefusal(err) {
		p.refusal = firstLine([]byte(err.Error()))
	}
	return p.refusal
}

// isLoginRefusal is false for a database that is full or slow.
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
