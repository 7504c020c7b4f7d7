package machines

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"flag"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"meshnode/e2e/lab/internet"
	"meshnode/e2e/lab/nameserver"

	"golang.org/x/net/dns/dnsmessage"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/fixture"
	"meshnode/e2e/support/suite"
)

// The servers web-1 to web-3 serve the shop's domain.
const (
	Servers = 3
	Domain  = "shop.example.com"
)

// World simulates the setup of the tutorial's reader: a laptop with a shell, three empty servers, and a CA in place of Let's Encrypt.
type World struct {
	T          *testing.T
	Lab        *lab.Lab
	Dir        string
	Systemd    []string // process IDs
	CA         *lab.Host
	HasRecords atomic.Bool // whether Domain resolves to the servers

	// processes are those of Systemd. They stay unambiguous after their end, when the kernel gives their IDs to others.
	processes []*os.Process

	laptop   *lab.Host
	resolver string // the address of the name server that all machines use
	repoRoot string
	disk     string // root file system for new servers
	caCert   string // file with the CA's HTTPS certificate
	shellIn  io.Writer
	shellOut *bufio.Reader
}

// Root file systems for new servers, as make-disk.sh names them.
const (
	EmptyDisk    = "empty"
	DiskWithNode = "node"
)

// The flags are declared here, because both folders of the tutorial suite get the same ones.
var (
	Release = flag.String("debian", "trixie", "the release of the servers: trixie or bookworm")
	Record  = flag.String("record", "", "the commit of a release whose databases and bucket are to be recorded")
)

// Boot starts the laptop, the CA and three servers with that disk.
func Boot(t *testing.T, disk string) *World {
	t.Helper()
	return boot(t, disk, false)
}

// BootWithDataDisks is Boot for servers that keep their databases on a disk of 2 GiB, which can hang and fill.
func BootWithDataDisks(t *testing.T, disk string) *World {
	t.Helper()
	return boot(t, disk, true)
}

func boot(t *testing.T, disk string, hasDataDisks bool) *World {
	t.Helper()
	lab.NeedNode(t)
	l := lab.New(t, Servers)
	_, err := exec.LookPath("debootstrap")
	if err != nil || !l.Spaces() {
		t.Skip("needs root, and: apt-get install debootstrap")
	}
	w := &World{T: t, Lab: l, Dir: t.TempDir(), repoRoot: lab.Path(t, "."), CA: l.AddHost()}
	disks := MakeDisks(t, *Release)
	w.disk = filepath.Join(disks, disk)
	laptop := l.AddHost()
	w.laptop, w.resolver = laptop, l.ClientIP()
	l.AddPublicNetwork()
	nameserver.Start(t, l, l.ClientIP(), w.answerDNS)
	laptop.NameServer(l.ClientIP())
	w.CA.NameServer(l.ClientIP())
	fixture.RunShell(t, w.Dir, "ssh-keygen -q -t ed25519 -N '' -f id; cp -r "+disks+"/npm .")
	_, w.caCert = suite.StartAuthority(t, w.CA, nil, 90*24*time.Hour)
	for i := 1; i <= Servers; i++ {
		if hasDataDisks {
			fixture.RunShell(t, fixture.Mkdir(t, fmt.Sprint(w.Dir, "/server", i-1)), "truncate -s 2G data.img; mkfs.ext4 -qF -m 0 data.img")
		}
		w.BootServer(i)
	}
	w.startShell(laptop)
	for i := 1; i <= Servers; i++ {
		w.Await(fmt.Sprintf("ssh root@web-%d true", i))
	}
	w.Must(`ssh root@web-3 "useradd -m -G sudo admin && echo 'admin:$MESHNODE_SUDO_PASSWORD' | chpasswd && cp -r .ssh ~admin &&
		chown -R admin ~admin"`)
	roots := w.CA.Command("curl", "-ksSfo", w.Dir+"/roots.pem", "https://127.0.0.1:15000/roots/0")
	out, err := roots.CombinedOutput()
	if err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	return w
}

// MakeDisks returns the folder of a release's disks. Only the first call on a machine needs the network.
func MakeDisks(t *testing.T, release string) string {
	t.Helper()
	var log strings.Builder
	script := exec.Command(lab.Path(t, "e2e/lab/machines/make-disk.sh"), release)
	script.Stderr = &log
	out, err := script.Output()
	if err != nil {
		t.Fatalf("make the disks: %v; if this test has no network, first run: .ci/setup\n%s", err, &log)
	}
	return strings.TrimSpace(string(out))
}

func (w *World) answerDNS(q dnsmessage.Question) (records []dnsmessage.ResourceBody) {
	switch q.Name.String() + q.Type.String() {
	case "example.com.TypeNS":
		records = append(records, &dnsmessage.NSResource{NS: dnsmessage.MustNewName("ns.example.com.")})
	case "ns.example.com.TypeA":
		records = append(records, &dnsmessage.AResource{A: netip.MustParseAddr(w.Lab.ClientIP()).As4()})
	case Domain + ".TypeA":
		for _, i := range []int{2, 3, 1} { // the server that the tutorial stops comes first
			if w.HasRecords.Load() {
				records = append(records, &dnsmessage.AResource{A: netip.MustParseAddr(lab.PublicIP(i)).As4()})
			}
		}
	}
	return records
}

// Delegate adds the records in a text at the DNS provider. From now on, all machines ask a real resolver.
func (w *World) Delegate(text string) *internet.Internet {
	world := internet.Start(w.T, w.Lab)
	world.Provider.Add(text)
	w.resolver = world.Unbound.Host.PublicIP()
	w.laptop.NameServer(w.resolver)
	w.CA.NameServer(w.resolver)
	w.OnEachServer("echo nameserver " + w.resolver + " >/etc/resolv.conf")
	w.HasRecords.Store(true)
	return world
}

// UseTestCA makes the cluster order its certificates from the lab.
func (w *World) UseTestCA() { w.Await("meshnode set acme_ca=https://" + w.CA.Name + ":14000/dir") }

// AddHost adds a host that the laptop's SSH knows by name.
func (w *World) AddHost(name string) *lab.Host {
	host := w.Lab.AddHost()
	w.Must(fmt.Sprintf(`printf 'Host %s\nHostName %s\n' >>/etc/ssh/ssh_config`, name, host.IP))
	return host
}

// BootServer boots web-i with an empty disk.
func (w *World) BootServer(i int) { w.BootDisk(w.Lab.Host(i), fmt.Sprint("web-", i), len(w.Systemd)) }

// BootDisk boots a server from the disk with that number, which is empty at its first boot.
func (w *World) BootDisk(host *lab.Host, name string, disk int) {
	dir := fixture.Mkdir(w.T, filepath.Join(w.Dir, fmt.Sprint("server", disk)))
	fixture.RunShell(w.T, dir, "install -D -m 600 ../id.pub changes/root/.ssh/authorized_keys; "+
		"install -D -m 644 "+w.caCert+" changes/etc/ssl/certs/test-ca.pem; echo nameserver "+w.resolver+" >changes/etc/resolv.conf")
	pid := lab.StartSystemd(w.T, host.Command("unshare", "--pid", "--cgroup", "--ipc", "--uts", "--mount-proc", "--kill-child",
		"sh", w.repoRoot+"/e2e/lab/machines/boot.sh", w.disk, dir, name))
	w.Systemd = append(w.Systemd, pid)
	w.processes = append(w.processes, findProcess(w.T, pid))
}

func findProcess(t *testing.T, pid string) *os.Process {
	t.Helper()
	number, err := strconv.Atoi(pid)
	if err != nil {
		t.Fatal(err)
	}
	process, err := os.FindProcess(number)
	if err != nil {
		t.Fatal(err)
	}
	return process
}

func hasEnded(process *os.Process) bool {
	return errors.Is(process.Signal(syscall.Signal(0)), os.ErrProcessDone)
}

// AwaitOff waits until a server has halted or lost its power.
func (w *World) AwaitOff(server int, timeout time.Duration) {
	w.T.Helper()
	lab.Eventually(w.T, timeout, func() error {
		if !hasEnded(w.processes[server-1]) {
			return fmt.Errorf("server %d still runs, as process %s", server, w.Systemd[server-1])
		}
		return nil
	})
}

// ReplaceServers cuts the power of all servers, and boots an empty web-1.
func (w *World) ReplaceServers() {
	for _, process := range w.processes {
		_ = process.Kill() // it may be off already
	}
	for i := range w.processes {
		w.AwaitOff(i+1, time.Minute)
	}
	w.BootServer(1)
	w.Await("ssh root@web-1 true")
}

// CutPower pulls the cables first, so that peers and visitors see no connection close.
func (w *World) CutPower(server int) {
	w.Lab.Host(server).Detach()
	w.Lab.Host(server).DetachPublic()
	w.Must("kill -9 " + w.Systemd[server-1])
}

// RestorePower boots a server from its disk, once it is off.
func (w *World) RestorePower(server int) {
	w.AwaitOff(server, 3*time.Minute)
	w.Lab.Host(server).Attach()
	w.Lab.Host(server).MendPublic()
	w.BootDisk(w.Lab.Host(server), fmt.Sprint("web-", server), server-1)
	last := len(w.Systemd) - 1
	w.Systemd[server-1], w.Systemd = w.Systemd[last], w.Systemd[:last]
	w.processes[server-1], w.processes = w.processes[last], w.processes[:last]
}

// VisitorTransport dials the servers round-robin and, like a browser, tries the next one if a connection fails.
func (w *World) VisitorTransport() *http.Transport {
	var turn atomic.Int64
	return &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}, MaxIdleConnsPerHost: 8,
		DialContext: func(ctx context.Context, network, addr string) (conn net.Conn, err error) {
			host, port, _ := net.SplitHostPort(addr)
			if net.ParseIP(host) != nil {
				return w.Lab.DialContext(ctx, network, addr)
			}
			first := int(turn.Add(1))
			for i := range Servers {
				if conn, err = w.Lab.DialContext(ctx, network, net.JoinHostPort(w.Lab.Host(1+(first+i)%Servers).IP, port)); err == nil {
					break
				}
			}
			return conn, err
		}}
}
