package procfs

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"syscall"
	"testing"
)

// startMarked starts a process marked with run. It waits for the exec, so that the process's environment can be read.
func startMarked(t *testing.T, run string) int {
	t.Helper()
	c := exec.Command("sh", "-c", "echo; read -r _")
	c.Env, c.SysProcAttr = []string{RunVariable + "=" + run}, &syscall.SysProcAttr{Setsid: true}
	in, err := c.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	out, err := c.StdoutPipe()
	if err == nil {
		err = c.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _, _ = in.Close(), c.Wait() })
	if _, err := out.Read(make([]byte, 1)); err != nil {
		t.Fatal(err)
	}
	return c.Process.Pid
}

func TestMarksAreMatchedWhole(t *testing.T) {
	node := fmt.Sprint("family-test-", os.Getpid())
	one, ten, other := startMarked(t, node+"/a#1"), startMarked(t, node+"/a#10"), startMarked(t, node+"0/a#1")
	if got := ListRun(node + "/a#1"); !slices.Equal(got, []int{one}) {
		t.Errorf("got run %v, want only %d", got, one)
	}
	f := Family{Leader: other, Run: node + "/a#1"}
	for range 2 { // the second call uses the cache
		if got := f.Members(); len(got) != 2 || !slices.Contains(got, one) || !slices.Contains(got, other) {
			t.Fatalf("got members %v, want %d and %d", got, one, other)
		}
	}
	if n := KillOrphans(node, []string{node + "/a#1"}); n != 1 || Ending(one) || Ending(other) {
		t.Errorf("got %d killed, want only %d", n, ten)
	}
	if f.Kill(); !hasExited(one) || !hasExited(other) {
		t.Error("a member has outlived Kill")
	}
}

func TestMemoryIsInBytes(t *testing.T) {
	const size = 8 << 20
	ballast := slices.Repeat([]byte{1}, size)
	for name, measure := range map[string]func(int) uint64{"own": PrivateMemory, "proportional": ProportionalMemory} {
		if got := measure(os.Getpid()); got < size/2 || got > 2<<30 || measure(-1) != 0 {
			t.Errorf("%s: got %d bytes, and %d for no process, want some megabytes and 0", name, got, measure(-1))
		}
	}
	runtime.KeepAlive(ballast)
}

func TestTakesDatagrams(t *testing.T) {
	c, err := net.ListenUDP("udp4", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	port := c.LocalAddr().(*net.UDPAddr).AddrPort().Port()
	// The kernel may skip a line of its table while other sockets come and go.
	if found := slices.ContainsFunc([]uint16{port, port, port}, TakesDatagrams); !found || TakesDatagrams(0) {
		t.Errorf("got %v for a bound port and %v for port 0, want true and false", found, TakesDatagrams(0))
	}
}
