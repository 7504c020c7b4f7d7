package connlimit

import (
	"errors"
	"net"
	"reflect"
	"testing"
)

// Over the limit, a connection is evicted, and the one that most recently got a response is kept.
func TestCrowd(t *testing.T) {
	plain, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer plain.Close()
	evicted := 0
	limit := &Limit{Max: 2, OnClose: func() { evicted++ }}
	l := limit.Wrap(plain)
	connect := func() (client, server net.Conn) {
		t.Helper()
		client, err := net.Dial("tcp", plain.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { client.Close() })
		if server, err = l.Accept(); err != nil {
			t.Fatal(err)
		}
		return client, server
	}
	_, first := connect()
	_, second := connect()
	if _, err := first.Write([]byte("an answer")); err != nil {
		t.Fatal(err)
	}
	_, third := connect() // evicts the second
	if _, err := second.Read(make([]byte, 1)); !errors.Is(err, net.ErrClosed) || evicted != 1 {
		t.Errorf("%d were ended; the second: %v", evicted, err)
	}
	for _, c := range []net.Conn{first, third, second} {
		_ = c.Close()
	}
	if limit.evictable.Len() != 0 {
		t.Errorf("%d are remembered", limit.evictable.Len())
	}
}

type fakeConn struct {
	net.Conn
	closed bool
}

func (c *fakeConn) Write(b []byte) (int, error) { return len(b), nil }
func (c *fakeConn) Close() error                { c.closed = true; return nil }

func TestOldestSilentConnectionGivesWay(t *testing.T) {
	refused := 0
	l := &Limit{Max: 3, Refuse: func(net.Conn) {}, OnClose: func() { refused++ }}
	var raw [6]fakeConn
	a, b, c := l.admitConn(&raw[0]), l.admitConn(&raw[1]), l.admitConn(&raw[2])
	_, _ = a.Write(nil)
	d := l.admitConn(&raw[3])
	if got := []any{raw[0].closed, raw[1].closed, raw[2].closed, refused}; !reflect.DeepEqual(got, []any{false, true, false, 1}) {
		t.Errorf("closed and refused: got %v, want only the second", got)
	}
	_, _ = c.Write(nil)
	_, _ = d.Write(nil)
	_ = b.Close()
	if l.admitConn(&raw[4]) != nil {
		t.Error("a connection that had given way freed a second place")
	}
	_, _ = a.Close(), a.Close()
	if l.admitConn(&raw[5]) == nil || l.open != 3 {
		t.Errorf("a connection that is closed twice must free one place; %d are open", l.open)
	}
}
