package procfs

import (
	"errors"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"
)

func startSleeper(t *testing.T, group int, files ...*os.File) int {
	t.Helper()
	c := exec.Command("sleep", "600")
	c.ExtraFiles, c.SysProcAttr = files, &syscall.SysProcAttr{Setpgid: true, Pgid: group}
	if err := c.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Process.Kill(); _ = c.Wait() })
	return c.Process.Pid
}

func TestSocketsOfAGroup(t *testing.T) {
	l, err := net.ListenTCP("tcp4", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	file, err := l.File()
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	var want, got unix.Stat_t
	if err := unix.Fstat(int(file.Fd()), &want); err != nil {
		t.Fatal(err)
	}
	addr := netip.MustParseAddrPort(l.Addr().String())
	leader, stranger := startSleeper(t, 0), startSleeper(t, 0)
	member := startSleeper(t, leader, file)
	groups := ListGroups([]int{leader, stranger})
	if !slices.Equal(groups[leader], []int{leader, member}) || !slices.Equal(groups[stranger], []int{stranger}) {
		t.Errorf("got groups %v, want %d with %d, and %d alone", groups, leader, member, stranger)
	}
	if inodes := ListSocketInodes(member); !slices.Contains(inodes, uint32(want.Ino)) {
		t.Errorf("got inodes %v, want %d", inodes, want.Ino)
	}
	if addrs, err := Listening([]int{-1, leader, member}); err != nil || !slices.Equal(addrs, []netip.AddrPort{addr}) {
		t.Errorf("got addresses %v, %v, want %v", addrs, err, addr)
	}
	w := Wildcards{1: 1, uint32(want.Ino): 80}
	if ports := w.HeldBy(member); !slices.Equal(ports, []uint16{80}) || len(w.HeldBy(stranger)) > 0 {
		t.Errorf("got ports %v and %v, want 80 and none", ports, w.HeldBy(stranger))
	}
	tree := ListTree(os.Getpid())
	if FindListener(addr.Port()) != os.Getpid() || tree[0] != os.Getpid() || !slices.Contains(tree, member) {
		t.Errorf("got the listener %d and the tree %v, want this process first", FindListener(addr.Port()), tree)
	}
	if _, err := Sockets(stranger, addr.Port()); !errors.Is(err, ErrNoSocket) {
		t.Errorf("another group: got %v, want ErrNoSocket", err)
	}
	fds, err := Sockets(leader, addr.Port())
	if errors.Is(err, unix.EPERM) || errors.Is(err, unix.ENOSYS) {
		return // copying another process's descriptors is not possible here
	}
	if err != nil || len(fds) != 1 {
		t.Fatalf("got %v, %v, want one socket", fds, err)
	}
	defer unix.Close(fds[0])
	if err := unix.Fstat(fds[0], &got); err != nil || got.Ino != want.Ino {
		t.Errorf("got inode %d, %v, want %d", got.Ino, err, want.Ino)
	}
}

func TestStoppedAndEnding(t *testing.T) {
	pid := startSleeper(t, 0)
	if Stopped(pid) ||
		Ending(pid) ||
		!Ending(-1) ||
		Stopped(-1) {
		t.Error("want a live process to be neither stopped nor ending, and a missing one only ending")
	}
	for _, c := range []struct {
		signal syscall.Signal
		event  int
	}{{unix.SIGSTOP, unix.WSTOPPED}, {unix.SIGKILL, unix.WEXITED}} {
		err := unix.Kill(pid, c.signal)
		if err == nil {
			err = unix.Waitid(unix.P_PID, pid, new(unix.Siginfo), c.event|unix.WNOWAIT, nil)
		}
		if err != nil {
			t.Fatal(err)
		}
		if ended := c.signal == unix.SIGKILL; Stopped(pid) == ended || Ending(pid) != ended || hasExited(pid) != ended {
			t.Errorf("%v: got stopped %v, ending %v, ended %v", c.signal, Stopped(pid), Ending(pid), hasExited(pid))
		}
	}
}

func TestWildcardsAreListenersOnAllAddresses(t *testing.T) {
	table := filepath.Join(t.TempDir(), "tcp")
	text := "heading\n0: 0100007F:0051 - 0A - - - - - 11\n1: 00000000:0050 - 0A - - - - - 12\n2: 00000000:0052 - 01 - - - - - 13\n"
	if err := os.WriteFile(table, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	w := readWildcards(filepath.Dir(table))
	if len(w) != 1 || w[12] != 80 {
		t.Errorf("got %v, want socket 12 on port 80", w)
	}
}
