package lab

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"meshnode/e2e/lab/wire"
)

var probe struct {
	once sync.Once
	ok   bool
}

// haveSpaces reports whether network namespaces may be made here, by making one.
func haveSpaces() bool {
	probe.once.Do(func() {
		name := fmt.Sprintf("mnp%d", os.Getpid())
		if exec.Command("ip", "netns", "add", name).Run() != nil {
			return
		}
		probe.ok = exec.Command("ip", "-n", name, "link", "set", "lo", "up").Run() == nil
		_ = exec.Command("ip", "netns", "del", name).Run()
		RemoveLeftovers()
	})
	return probe.ok
}

// Beside has a test run beside others that say so, where each host has all ports for itself. On loopback addresses the programs of two tests would want the
// same ones. It is for tests that measure neither time nor what a fault costs: those run before, one by one.
func Beside(t *testing.T) {
	t.Helper()
	if !haveSpaces() {
		return
	}
	if os.Getenv(AloneVariable) != "" && !strings.Contains(t.Name(), "/") {
		t.Skip(LeftForPool)
	}
	t.Parallel()
}

// While the command e2e/cmd/pool runs the tests that need the machine for themselves, it sets AloneVariable. A top-level test that calls
// Beside then skips itself with LeftForPool, and the command runs it later.
const (
	AloneVariable = "E2E_ALONE"
	LeftForPool   = "this test is left for the pool"
)

func (l *Lab) prefix() string { return fmt.Sprintf("mn%d-%d", os.Getpid(), l.id) }

func (l *Lab) sw() string { return l.prefix() + "-sw" }

// ip runs the ip command.
func (l *Lab) ip(args ...string) {
	l.t.Helper()
	if out, err := exec.Command("ip", args...).CombinedOutput(); err != nil {
		l.t.Fatalf("ip %s: %v: %s", strings.Join(args, " "), err, out)
	}
}

// address is that of the i-th host; 254 is the client's place.
func (l *Lab) address(i int) string { return fmt.Sprintf("10.77.%d.%d", l.id%250, i) }

const (
	clientNumber = 254
	named        = 60 // hosts that a hosts file knows (count)
)

// openPlace makes the namespace that the client is in.
func (l *Lab) openPlace() {
	l.t.Helper()
	l.ip("netns", "add", l.sw())
	l.ip("-n", l.sw(), "link", "set", "lo", "up")
}

// openSpace makes a host's namespace. Its hosts file knows every host of the lab by name.
func (l *Lab) openSpace(ns string) {
	l.t.Helper()
	l.ip("netns", "add", ns)
	l.ip("-n", ns, "link", "set", "lo", "up")
	dir := filepath.Join("/etc/netns", ns)
	err := os.MkdirAll(dir, 0o755)
	for errors.Is(err, fs.ErrNotExist) { // the last host of another lab has removed /etc/netns meanwhile
		err = os.MkdirAll(dir, 0o755)
	}
	if err != nil {
		l.t.Fatal(err)
	}
	hosts := "127.0.0.1 localhost\n"
	for k := 1; k <= named; k++ {
		hosts += fmt.Sprintf("%s h%d\n", l.address(k), k)
	}
	hosts += l.address(1) + " seed\n"
	if err := os.WriteFile(filepath.Join(dir, "hosts"), []byte(hosts), 0o644); err != nil {
		l.t.Fatal(err)
	}
}

// ResolvConf is the host's file that names its name servers, as its processes see it. It is to be written in place.
func (h *Host) ResolvConf() string { return filepath.Join("/etc/netns", h.ns, "resolv.conf") }

// NameServer gives the host a name server, before its first process is started.
func (h *Host) NameServer(addr string) {
	h.lab.t.Helper()
	if err := os.WriteFile(h.ResolvConf(), []byte("nameserver "+addr+"\n"), 0o644); err != nil {
		h.lab.t.Fatal(err)
	}
}

// Nobody is an address to which the host's packets go, and from which nothing comes back.
func (h *Host) Nobody() string {
	h.lab.t.Helper()
	addr := h.lab.address(clientNumber - 1)
	h.lab.ip("-n", h.ns, "neigh", "replace", addr, "lladdr", "02:00:00:00:00:01", "dev", "eth0", "nud", "permanent")
	return addr
}

// ForgetNames empties the host's file of names, also for the processes that run.
func (h *Host) ForgetNames() {
	h.lab.t.Helper()
	if err := os.Truncate(filepath.Join("/etc/netns", h.ns, "hosts"), 0); err != nil {
		h.lab.t.Fatal(err)
	}
}

// closeSpaces removes the fabric and all namespaces.
func (l *Lab) closeSpaces() {
	l.fabric.close()
	l.sockets.close()
	names := []string{l.sw()}
	for _, h := range l.hosts {
		h.endRest()
		names = append(names, h.ns)
		_ = os.RemoveAll(filepath.Join("/etc/netns", h.ns))
	}
	for _, ns := range names {
		if out, err := exec.Command("ip", "netns", "del", ns).CombinedOutput(); err != nil {
			l.t.Logf("ip netns del %s: %v: %s", ns, err, out)
		}
	}
	_ = os.Remove("/etc/netns") // only if it is empty
}

// endRest ends what still runs on a host without its node: a process that a worker started outlives both when they are killed.
func (h *Host) endRest() {
	all, err := h.Running()
	if err != nil {
		h.lab.t.Log(err)
	}
	for _, pid := range all {
		_ = syscall.Kill(pid, syscall.SIGKILL)
	}
}

// Running are all processes that are on a host which is a network namespace, whoever started them.
func (h *Host) Running() ([]int, error) {
	out, err := exec.Command("ip", "netns", "pids", h.ns).Output()
	if err != nil {
		return nil, fmt.Errorf("ip netns pids %s: %w", h.ns, err)
	}
	var all []int
	for _, field := range strings.Fields(string(out)) {
		if pid, err := strconv.Atoi(field); err == nil && pid != os.Getpid() { // the test's own threads visit hosts
			all = append(all, pid)
		}
	}
	return all, nil
}

// Dial dials TCP from the client's place, by a deadline.
func (l *Lab) Dial(addr string, deadline time.Time) (net.Conn, error) {
	ctx, cancel := context.WithDeadline(context.Background(), deadline)
	defer cancel()
	return l.DialContext(ctx, "tcp", addr)
}

// DialContext dials from the client's place.
func (l *Lab) DialContext(ctx context.Context, network, addr string) (net.Conn, error) {
	ns := ""
	if l.fabric != nil {
		ns = l.fabric.place()
	}
	return l.dialFrom(ctx, ns, network, addr)
}

// Inside runs f in the client's place: the sockets that it opens on its own goroutine are there.
func (l *Lab) Inside(f func() error) error {
	if l.fabric == nil {
		return f()
	}
	return wire.Inside(l.fabric.place(), f)
}

// DialContext dials from the host.
func (h *Host) DialContext(ctx context.Context, network, addr string) (net.Conn, error) {
	return h.lab.dialFrom(ctx, h.ns, network, addr)
}

// Command returns a command that runs on the host.
func (h *Host) Command(name string, args ...string) *exec.Cmd {
	if h.ns == "" {
		return exec.Command(name, args...)
	}
	if h.Cgroup != "" { // ip hides the cgroups behind a /sys of its own, and the node could not read its quota
		return exec.Command("sh", append([]string{"-c", `echo $$ >"$0/cgroup.procs" && exec "$@"`, h.Cgroup,
			"nsenter", "--net=/run/netns/" + h.ns, name}, args...)...)
	}
	return exec.Command("ip", append([]string{"netns", "exec", h.ns, name}, args...)...)
}

// Cut drops all packets between this host and the others, in silence, as a pulled cable does; Mend plugs it in again.
func (h *Host) Cut() { h.link(false) }

// Mend undoes Cut.
func (h *Host) Mend() { h.link(true) }

func (h *Host) link(on bool) {
	h.lab.t.Helper()
	if h.lab.fabric == nil {
		h.lab.t.Skip("needs network namespaces")
	}
	h.lab.fabric.link(h.number, on)
}
