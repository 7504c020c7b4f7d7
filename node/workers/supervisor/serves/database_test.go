package serves

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"sync"
	"syscall"
	"testing"
)

// scriptedSession returns the reply that the test has set, and err only once.
type scriptedSession struct {
	reply instanceInfo
	err   error
	open  int
}

func (s *scriptedSession) queryRole(context.Context) (instanceInfo, error) {
	err := s.err
	s.err = nil
	return s.reply, err
}

func (s *scriptedSession) close() { s.open-- }

func TestDatabaseFollowsItsRole(t *testing.T) {
	s := &scriptedSession{}
	var connectErr error
	d := &Database{addr: "db:1"}
	d.cache.connect = func(context.Context) (session, error) {
		if connectErr == nil {
			s.open++
		}
		return s, connectErr
	}
	replica := instanceInfo{replica: true, readOnlyReason: "replica"}
	for i, c := range []struct {
		reply           instanceInfo
		err, connectErr error
		want            string // the error; is it a definite no; is the database down; the role; open sessions
	}{
		{replica, nil, nil, "replica true false {0 false } 1"},
		{instanceInfo{epoch: 2}, nil, nil, "<nil> false false {2 true } 1"},
		{instanceInfo{epoch: 2}, nil, nil, "<nil> false false {2 false } 1"},
		{replica, nil, nil, "replica true false {0 false } 1"},
		{instanceInfo{epoch: 3}, io.EOF, nil, "<nil> false false {3 false } 1"}, // a new session may be with another process
		{instanceInfo{loading: true}, nil, nil, "it is loading its data false true {3 false } 1"},
		{instanceInfo{}, io.EOF, syscall.ECONNREFUSED, "nothing listens on db:1 false true {3 false } 0"},
		{instanceInfo{}, nil, downError{"starts"}, "starts false true {3 false } 0"},
		{instanceInfo{}, nil, errors.New("is\n full"), "the check got no answer: is full false false {3 false } 0"},
		{instanceInfo{}, io.EOF, nil, "the check got no answer: EOF false false {3 false } 0"},
		{instanceInfo{epoch: 4}, nil, nil, "<nil> false false {4 false } 1"},
	} {
		s.reply, s.err, connectErr = c.reply, c.err, c.connectErr
		err := d.Check(t.Context())
		if got := fmt.Sprintf("%v %v %v %v %d", err, isDefiniteNo(err), isDown(err), d.Role(), s.open); got != c.want {
			t.Errorf("check %d: got %q, want %q", i, got, c.want)
		}
	}
	d.Close()
	d.Close()
	if s.open != 0 {
		t.Errorf("got %d open sessions after Close, want 0", s.open)
	}
}

// fakeRedis answers the commands in replies, and refuses all others.
func fakeRedis(t *testing.T, replies map[string]string) string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var running sync.WaitGroup
	t.Cleanup(func() { _ = l.Close(); running.Wait() })
	running.Go(func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			context.AfterFunc(t.Context(), func() { _ = c.Close() })
			running.Go(func() {
				for lines := bufio.NewScanner(c); lines.Scan(); {
					var n int
					_, _ = fmt.Sscanf(lines.Text(), "*%d", &n)
					words := make([]string, n)
					for i := range 2 * n { // a length, then the word
						lines.Scan()
						words[i/2] = lines.Text()
					}
					reply, ok := replies[strings.Join(words, " ")]
					if !ok {
						reply = "-WRONGPASS\r\n"
					}
					_, _ = io.WriteString(c, reply)
				}
			})
		}
	})
	return l.Addr().String()
}

func redisText(text string) string { return fmt.Sprintf("$%d\r\n%s\r\n", len(text), text) }

func redisList(text string) string {
	words := strings.Fields(text)
	out := fmt.Sprintf("*%d\r\n", len(words))
	for _, word := range words {
		out += redisText(word)
	}
	return out
}

func TestRedisCheck(t *testing.T) {
	for _, c := range []struct{ user, password, info, want string }{
		{"", "", "role:master\r\nloading:0", "<nil>"},
		{"", "secret", "role:slave", "it is a replica"},
		{"ann", "hers", "role:master\r\nloading:1", "it is loading its data"},
		{"", "needless", "role:master", "<nil>"},
		{"", "wrong", "role:master", "the check got no answer: WRONGPASS"},
		{"", "", "loading:0", "the check got no answer: INFO names no role"},
	} {
		addr := fakeRedis(t, map[string]string{"INFO": redisText(c.info), "AUTH secret": "+OK\r\n", "AUTH ann hers": "+OK\r\n",
			"AUTH needless": "-ERR AUTH called without any password configured\r\n"})
		env := map[string]string{"REDIS_USER": c.user, "REDISCLI_AUTH": c.password}
		d := NewDatabase([]string{"redis-primary"}, addr, func(name string) string { return env[name] })
		if got := fmt.Sprint(d.Check(t.Context())); got != c.want {
			t.Errorf("%+v: got %q", c, got)
		}
		d.Close()
	}
}

func TestSentinelRecognizesTheInstance(t *testing.T) {
	for _, c := range []struct {
		state, primaryAddr string
		mine               bool
	}{
		{"ip 127.0.0.1 port 1 runid me", "127.0.0.1 1", true},
		{"ip 127.0.0.1 port 1 runid other", "127.0.0.1 1", false},
		{"ip 127.0.0.1 port 1 runid me", "127.0.0.1 2", false}, // a failover is under way
		{"ip 127.0.0.2 port 1 runid me", "127.0.0.1 1", false},
		{"ip 127.0.0.1 port 7 runid former", "127.0.0.1 7", true},
	} {
		addr := fakeRedis(t, map[string]string{"AUTH ann own": "+OK\r\n", "SENTINEL MASTER db": redisList(c.state + " config-epoch 12"),
			"SENTINEL GET-MASTER-ADDR-BY-NAME db": redisList(c.primaryAddr)})
		env := map[string]string{"SENTINEL_USER": "ann", "SENTINEL_AUTH": "own", "REDISCLI_AUTH": "other"}
		words := []string{"redis-sentinel", "db", addr, "bare"}
		s := NewDatabase(words, "127.0.0.1:7", func(name string) string { return env[name] }).sentinels
		if s.addrs[1] != "bare:26379" {
			t.Errorf("got address %q, want the default port", s.addrs[1])
		}
		var got vote
		_, err := s.sessions[0].withSession(t.Context(), func(r redisSession) (err error) {
			got, err = s.fetchVote(t.Context(), r.conn, "127.0.0.1:7", instanceInfo{runID: "me", port: "7"})
			return err
		})
		if want := (vote{epoch: 12, primary: strings.ReplaceAll(c.primaryAddr, " ", ":"), isSelf: c.mine}); err != nil || got != want {
			t.Errorf("%+v: got %+v, %v, want %+v", c, got, err, want)
		}
		s.close()
	}
}
