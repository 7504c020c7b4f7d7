package serves

import (
	"errors"
	"net"
	"testing"

	"golang.org/x/sys/unix"
)

func TestResetSparesReusedDescriptors(t *testing.T) {
	l, err := net.Listen("tcp4", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	connect := func() int {
		fd, err := unix.Socket(unix.AF_INET, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
		if err == nil {
			t.Cleanup(func() { unix.Close(fd) })
			err = unix.Connect(fd, &unix.SockaddrInet4{Addr: [4]byte{127, 0, 0, 1}, Port: l.Addr().(*net.TCPAddr).Port})
		}
		if err != nil {
			t.Fatal(err)
		}
		return fd
	}
	var s Sockets
	open, reused, late, allowed := connect(), connect(), connect(), connect()
	s.Track(open)
	s.Track(reused)
	if err := unix.Dup3(connect(), reused, unix.O_CLOEXEC); err != nil {
		t.Fatal(err)
	}
	s.Reset()
	s.Track(late)
	s.resumeAll()
	s.Track(allowed)
	for i, fd := range []int{open, late, reused, allowed} {
		if _, err := unix.Write(fd, []byte("x")); errors.Is(err, unix.ECONNRESET) != (i < 2) {
			t.Errorf("socket %d: %v", i, err)
		}
	}
}
