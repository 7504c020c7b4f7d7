package services

import (
	"context"
	"fmt"
	"net"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/gomodule/redigo/redis"
	"github.com/jackc/pgx/v5/pgconn"

	"meshnode/e2e/lab"
)

// session is a client's connection to a database.
type session struct {
	instance string // name of the database's host
	write    func(context.Context) error
	close    func()
}

// opener connects from a host to a port on its loopback address.
type opener func(ctx context.Context, from *lab.Host, port int) (session, error)

func openPostgres(ctx context.Context, from *lab.Host, port int) (session, error) {
	config, err := pgconn.ParseConfig(fmt.Sprintf("postgres://postgres:secret@127.0.0.1:%d/postgres?sslmode=disable", port))
	if err != nil {
		return session{}, err
	}
	config.DialFunc = from.DialContext
	conn, err := pgconn.ConnectConfig(ctx, config)
	if err != nil {
		return session{}, err
	}
	s := session{close: func() { conn.Conn().Close() }, write: func(ctx context.Context) error {
		return conn.Exec(ctx, "insert into visits default values").Close()
	}}
	results, err := conn.Exec(ctx, "show cluster_name").ReadAll()
	if err != nil {
		s.close()
		return session{}, err
	}
	s.instance = string(results[0].Rows[0][0])
	return s, nil
}

func openRedis(ctx context.Context, from *lab.Host, port int) (session, error) {
	raw, err := from.DialContext(ctx, "tcp", net.JoinHostPort("127.0.0.1", fmt.Sprint(port)))
	if err != nil {
		return session{}, err
	}
	conn := redis.NewConn(raw, 0, 0)
	_, _ = redis.DoContext(conn, ctx, "AUTH", "secret") // a failure shows in the next command
	config, err := redis.StringMap(redis.DoContext(conn, ctx, "CONFIG", "GET", "dbfilename"))
	if err != nil {
		conn.Close()
		return session{}, err
	}
	return session{instance: config["dbfilename"], close: func() { conn.Close() }, write: func(ctx context.Context) error {
		_, err := redis.DoContext(conn, ctx, "INCR", "visits")
		return err
	}}, nil
}

// outcome is a write that was confirmed, or that ended its session.
type outcome struct {
	at             time.Time
	from, instance string
	err            error
}

// clients keep one session from each host, as pools do, and write on it twenty times a second.
type clients struct {
	mu       sync.Mutex
	outcomes []outcome
}

func startClients(t *testing.T, open opener, port int, nodes []*lab.Node) *clients {
	t.Helper()
	c := &clients{}
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	for _, n := range nodes {
		running.Go(func() {
			for tick := time.Tick(50 * time.Millisecond); t.Context().Err() == nil; <-tick {
				s, err := open(t.Context(), n.Host, port)
				if err != nil {
					continue
				}
				for ; err == nil; <-tick {
					err = s.write(t.Context())
					c.mu.Lock()
					c.outcomes = append(c.outcomes, outcome{time.Now(), n.Name, s.instance, err})
					c.mu.Unlock()
				}
				s.close()
			}
		})
	}
	return c
}

func (c *clients) since(moment time.Time) []outcome {
	c.mu.Lock()
	defer c.mu.Unlock()
	first, _ := slices.BinarySearchFunc(c.outcomes, moment, func(o outcome, t time.Time) int { return o.at.Compare(t) })
	return slices.Clone(c.outcomes[first:])
}

// awaitWrites waits until instance has confirmed a write from each node's client. Writes during the initial delay do not count.
func (c *clients) awaitWrites(t *testing.T, delay time.Duration, instance string, nodes ...*lab.Node) {
	t.Helper()
	moment := time.Now().Add(delay)
	lab.Eventually(t, time.Minute, func() error {
		all := c.since(moment)
		for _, n := range nodes {
			if !slices.ContainsFunc(all, func(o outcome) bool { return o.err == nil && o.from == n.Name && o.instance == instance }) {
				return fmt.Errorf("%s has confirmed no write of %s", instance, n.Name)
			}
		}
		return nil
	})
}
