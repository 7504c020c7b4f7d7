package tcp

import (
	"errors"
	"io"
	"net"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// connectShared connects a client to the given app as if through a port that all apps share.
func (n *tnode) connectShared(t *testing.T, to string) *net.TCPConn {
	t.Helper()
	c, in := connected(t)
	n.b.ends = append(n.b.ends, func() { c.Close() })
	_ = c.SetDeadline(time.Now().Add(limit))
	defer in.Close()
	raw, err := in.(*net.TCPConn).SyscallConn()
	if err != nil {
		t.Fatal(err)
	}
	fd := -1
	if err := raw.Control(func(own uintptr) { fd, err = unix.FcntlInt(own, unix.F_DUPFD_CLOEXEC, 0) }); err != nil || fd < 0 {
		t.Fatal(err)
	}
	key := ""
	for _, l := range n.srv.Listeners.listenersOf(to) {
		key = l.key
	}
	n.srv.ServeConn(to, key, fd, c.LocalAddr().(*net.TCPAddr).AddrPort())
	return c.(*net.TCPConn)
}

// A client from a shared port is served like one from the app's own port: by any kind of worker, local or on a peer, within the same
// limits.
func TestBring(t *testing.T) {
	for kind, setup := range map[string]func(b *bench, n, m *tnode){
		"port":    func(b *bench, n, _ *tnode) { n.workers(b.listening("w1", echo)) },
		"cluster": func(b *bench, n, _ *tnode) { n.workers(b.passing("w1", accepts, echo)) },
		"peer": func(b *bench, n, m *tnode) {
			m.workers(b.passing("w1", accepts, echo))
			n.hears("b")
		},
	} {
		t.Run(kind, func(t *testing.T) {
			b := newBench(t)
			n, m := b.node("a", Options{}), b.node("b", Options{})
			setup(b, n, m)
			n.srv.SetGates(map[string]Gate{app: {PerClient: 1}})
			c := n.connectShared(t, app)
			buf := []byte("x")
			if _, err := c.Write(buf); err != nil {
				t.Fatal(err)
			}
			if _, err := io.ReadFull(c, buf); err != nil || buf[0] != 'x' {
				t.Fatalf("%q, %v", buf, err)
			}
			for what, to := range map[string]string{"a second one": app, "one for an app without a door": "nobody"} {
				if k, err := n.connectShared(t, to).Read(buf); !errors.Is(err, unix.ECONNRESET) {
					t.Errorf("%s: %d bytes, %v", what, k, err)
				}
			}
			c.Close()
			n.idle()
		})
	}
}
