package serves

import (
	"fmt"
	"net"
	"strings"
	"sync"
	"testing"

	"github.com/go-sql-driver/mysql"
	"github.com/gomodule/redigo/redis"
	"github.com/jackc/pgx/v5/pgconn"
)

// pgMessage frames a short message of PostgreSQL's protocol.
func pgMessage(kind byte, body string) string {
	return string([]byte{kind, 0, 0, 0, byte(len(body) + 4)}) + body
}

// fakePostgres sends its one client a reply to each message that it reads.
func fakePostgres(t *testing.T, replies ...string) (addr string, received <-chan string) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var running sync.WaitGroup
	t.Cleanup(func() { _ = l.Close(); running.Wait() })
	messages := make(chan string, len(replies))
	running.Go(func() {
		c, err := l.Accept()
		if err != nil {
			return
		}
		defer c.Close()
		b := make([]byte, 4096)
		for _, reply := range replies {
			n, _ := c.Read(b)
			messages <- string(b[:n])
			_, _ = c.Write([]byte(reply))
		}
	})
	return l.Addr().String(), messages
}

func TestPostgresCheck(t *testing.T) {
	ready := pgMessage('Z', "I")
	welcome := pgMessage('R', "\x00\x00\x00\x00") + ready
	row := func(value string) []string {
		columns := pgMessage('T', "\x00\x01c\x00"+string(make([]byte, 18)))
		return []string{welcome, columns + pgMessage('D', "\x00\x01"+value) + pgMessage('C', "SELECT 1\x00") + ready}
	}
	env := map[string]string{"PGSSLMODE": "disable", "PGUSER": "ann", "PGDATABASE": "shop"}
	for want, replies := range map[string][]string{
		"<nil>, down false, epoch 26":          row("\x00\x00\x00\x080000001A"),
		"it is a replica, down false, epoch 0": row("\xff\xff\xff\xff"),
		"starting, down true, epoch 0":         {pgMessage('E', "SFATAL\x00C57P03\x00Mstarting\x00\x00")},
	} {
		addr, received := fakePostgres(t, replies...)
		d := NewDatabase([]string{"postgres-primary"}, addr, func(name string) string { return env[name] })
		err := d.Check(t.Context())
		d.Close()
		if got := fmt.Sprintf("%v, down %v, epoch %d", err, isDown(err), d.Role().Epoch); got != want {
			t.Fatalf("got %q, want %q", got, want)
		}
		if login := <-received; !strings.Contains(login, "user\x00ann\x00") || !strings.Contains(login, "database\x00shop\x00") {
			t.Errorf("got login %q, want the app's user and database", login)
		}
	}
}

func TestWhichErrorsRefuseALogin(t *testing.T) {
	for err, want := range map[error]bool{
		&pgconn.PgError{Code: "28P01"}: true, &pgconn.PgError{Code: "53300"}: false,
		&mysql.MySQLError{SQLState: [5]byte{'2', '8'}}: true, &mysql.MySQLError{SQLState: [5]byte{'0', '8'}}: false,
		redis.Error("WRONGPASS"): true, redis.Error("NOAUTH"): true, redis.Error("ERR max number of clients"): false,
	} {
		if got := isLoginRefusal(err); got != want {
			t.Errorf("%v: got %v, want %v", err, got, want)
		}
	}
}
