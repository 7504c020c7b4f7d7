package serves

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
)

type primarySession struct{}

func (primarySession) queryRole(context.Context) (instanceInfo, error) { return instanceInfo{}, nil }

func (primarySession) close() {}

func TestChangedPasswordShowsBeforeARestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var refusal error
		var d Database
		d.cache.connect = func(context.Context) (session, error) { return primarySession{}, refusal }
		for _, c := range []struct {
			refusal error
			want    bool
		}{{nil, false}, {&pgconn.PgError{Code: "53300", Message: "too many clients"}, false},
			{&pgconn.PgError{Code: "28P01", Message: "password authentication failed"}, true}, {nil, false}} {
			refusal = c.refusal
			if err := d.Check(t.Context()); err != nil || strings.Contains(d.Role().LoginRefusal, "password") != c.want {
				t.Errorf("with %v: %v, %+v", refusal, err, d.Role())
			}
			time.Sleep(loginInterval)
		}
	})
}
