package nonblock

import (
	"bytes"
	"errors"
	"net"
	"net/netip"
	"testing"

	"golang.org/x/sys/unix"
)

func TestCalls(t *testing.T) {
	for _, addr := range []string{"127.0.0.1:0", "[::1]:0"} {
		t.Run(addr, func(t *testing.T) {
			ln, err := net.Listen("tcp", addr)
			if err != nil {
				t.Skip(err)
			}
			defer ln.Close()
			raw, err := ln.(*net.TCPListener).SyscallConn()
			if err != nil {
				t.Fatal(err)
			}
			accept := func() (fd int, from netip.AddrPort) {
				_ = raw.Control(func(l uintptr) { fd, from, err = Accept(int(l)) })
				return fd, from
			}
			if fd, _ := accept(); fd != -1 || !errors.Is(err, unix.EAGAIN) {
				t.Fatalf("%d, %v, where nobody has connected", fd, err)
			}
			to := ln.Addr().(*net.TCPAddr).AddrPort()
			fd, localAddr, ok := Dial(to)
			if !ok {
				t.Fatal("not connected")
			}
			accepted, from := accept()
			if err != nil {
				t.Fatal(err)
			}
			defer Close(accepted)
			payload := bytes.Repeat([]byte("x"), 1000)
			if n, err := Write(fd, payload); n != len(payload) || err != nil {
				t.Fatal(n, err)
			}
			b := make([]byte, 2000)
			if n, err := Read(accepted, b); !bytes.Equal(b[:max(n, 0)], payload) || err != nil {
				t.Errorf("%q, %v", b[:max(n, 0)], err)
			}
			if from != localAddr || localAddr.Addr() != to.Addr() {
				t.Errorf("from %v, which is %v there", from, localAddr)
			}
			if n, err := Read(accepted, b); !errors.Is(err, unix.EAGAIN) {
				t.Errorf("%d, %v, where nothing has come", n, err)
			}
			ln.Close()
			if _, _, ok := Dial(to); ok {
				t.Error("connected where nobody listens")
			}
			Close(fd)
			if n, err := Read(accepted, b); n != 0 || err != nil {
				t.Errorf("%d, %v, at the end", n, err)
			}
		})
	}
}
