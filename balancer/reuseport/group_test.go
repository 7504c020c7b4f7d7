package reuseport

import (
	"context"
	"errors"
	"net"
	"os"
	"slices"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"
)

// fakeKind is a minimal socket kind: it has the node's one socket and records the sockets it prepares.
type fakeKind struct {
	own      int
	prepared []int
}

func (k *fakeKind) Own() (int, error)    { return k.own, nil }
func (k *fakeKind) Begin() error         { return nil }
func (k *fakeKind) Prepare(fd int) error { k.prepared = append(k.prepared, fd); return nil }
func (k *fakeKind) Join(int) (s Sockets, _ struct{}, _ error) {
	return s, struct{}{}, errors.ErrUnsupported
}
func (k *fakeKind) Leave(*Member[struct{}], func()) (can bool) { return false }
func (k *fakeKind) HandsOver() bool                            { return false }

// An additional TCP or UDP socket gets the address, port and options of the node's socket, including IPV6_V6ONLY.
func TestBeside(t *testing.T) {
	shared := net.ListenConfig{Control: func(_, _ string, c syscall.RawConn) error {
		var err error
		return errors.Join(c.Control(func(fd uintptr) { err = unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_REUSEPORT, 1) }), err)
	}}
	shared.SetMultipathTCP(false)
	open := map[string]func(network, addr string) (interface{ File() (*os.File, error) }, error){
		"tcp": func(network, addr string) (interface{ File() (*os.File, error) }, error) {
			l, err := shared.Listen(context.Background(), network, addr)
			if err != nil {
				return nil, err
			}
			t.Cleanup(func() { l.Close() })
			return l.(*net.TCPListener), nil
		},
		"udp": func(network, addr string) (interface{ File() (*os.File, error) }, error) {
			c, err := shared.ListenPacket(context.Background(), network, addr)
			if err != nil {
				return nil, err
			}
			t.Cleanup(func() { c.Close() })
			return c.(*net.UDPConn), nil
		},
	}
	for kind, listen := range open {
		for _, tc := range []struct{ version, addr string }{{"4", "127.0.0.1:0"}, {"6", "[::1]:0"}, {"", ":0"}} {
			t.Run(kind+tc.version, func(t *testing.T) {
				l, err := listen(kind+tc.version, tc.addr)
				if err != nil {
					t.Skip(err)
				}
				f, err := l.File()
				if err != nil {
					t.Fatal(err)
				}
				defer f.Close()
				own := int(f.Fd())
				k := &fakeKind{own: own}
				fd, err := NewGroup(k, Config{}).OpenSibling()
				if err != nil {
					t.Fatal(err)
				}
				defer unix.Close(fd)
				if !slices.Equal(k.prepared, []int{fd}) {
					t.Errorf("prepared: %v, want %d", k.prepared, fd)
				}
				for _, o := range [][2]int{{unix.SOL_SOCKET, unix.SO_TYPE}, {unix.SOL_SOCKET, unix.SO_PROTOCOL}, {unix.SOL_SOCKET, unix.SO_DOMAIN},
					{unix.SOL_SOCKET, unix.SO_ACCEPTCONN}, {unix.IPPROTO_IPV6, unix.IPV6_V6ONLY}} {
					want, _ := unix.GetsockoptInt(own, o[0], o[1]) // IPv4 has no option for IPv6
					if got, _ := unix.GetsockoptInt(fd, o[0], o[1]); got != want {
						t.Errorf("option %v is %d, the node's %d", o, got, want)
					}
				}
				if a, b := localAddr(t, own), localAddr(t, fd); a != b {
					t.Errorf("it is on %v, the node's on %v", b, a)
				}
			})
		}
	}
}

func localAddr(t *testing.T, fd int) string {
	t.Helper()
	f := os.NewFile(uintptr(dup(t, fd)), "socket")
	defer f.Close()
	if l, err := net.FileListener(f); err == nil {
		defer l.Close()
		return l.Addr().String()
	}
	c, err := net.FilePacketConn(f)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	return c.LocalAddr().String()
}

func dup(t *testing.T, fd int) int {
	t.Helper()
	out, err := unix.FcntlInt(uintptr(fd), unix.F_DUPFD_CLOEXEC, 0)
	if err != nil {
		t.Fatal(err)
	}
	return out
}
