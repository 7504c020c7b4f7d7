package tutorial

import (
	"bufio"
	"cmp"
	"flag"
	"fmt"
	"io"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"meshnode/e2e/lab/nameserver"

	"golang.org/x/net/dns/dnsmessage"

	"meshnode/e2e/fixture"
	"meshnode/e2e/lab"
	"meshnode/e2e/suite"
)

const (
	servers = 3
	domain  = "shop.example.com"
)

// world simulates the setup of the tutorial's reader: a laptop with a shell, three empty servers, and a CA in place of Let's Encrypt.
type world struct {
	t             *testing.T
	lab           *lab.Lab
	dir, repoRoot string
	disk          string   // root file system for new servers
	caCert        string   // file with the CA's HTTPS certificate
	systemd       []string // process IDs
	ca            *lab.Host
	shellIn       io.Writer
	shellOut      *bufio.Reader
	hasRecords    atomic.Bool // whether domain resolves to the servers
}

// Root file systems for new servers, kept in the repository's bin folder.
const (
	emptyDisk    = "tutorial-debian"
	diskWithNode = "tutorial-debian-node"
)

var debianRelease = flag.String("debian", "", "the release of the servers, instead of bookworm")

func newWorld(t *testing.T, disk string) *world {
	t.Helper()
	lab.NeedNode(t)
	l := lab.New(t, servers)
	if _, err := exec.LookPath("debootstrap"); err != nil || !l.Spaces() {
		t.Skip("needs root, and: apt-get install debootstrap")
	}
	top, err := filepath.Abs("../../..")
	if err != nil {
		t.Fatal(err)
	}
	w := &world{t: t, lab: l, dir: t.TempDir(), repoRoot: top, ca: l.AddHost()}
	bin := fixture.Mkdir(t, filepath.Join(top, "bin"))
	release := *debianRelease
	w.disk = filepath.Join(bin, disk+release)
	fixture.RunShell(t, ".", "DEBIAN_RELEASE="+release+" sh testdata/debian.sh "+filepath.Join(bin, emptyDisk+release)+" "+w.disk)
	laptop := l.AddHost()
	l.AddPublicNetwork()
	nameserver.Start(t, l, l.ClientIP(), w.answerDNS)
	laptop.NameServer(l.ClientIP())
	w.ca.NameServer(l.ClientIP())
	fixture.RunShell(t, w.dir, "ssh-keygen -q -t ed25519 -N '' -f id; mkdir unused; cd unused; npm init -y; npm install --cache ../npm pg")
	_, w.caCert = suite.StartAuthority(t, w.ca, nil, 90*24*time.Hour)
	for i := 1; i <= servers; i++ {
		w.bootServer(i)
	}
	w.startShell(laptop)
	for i := 1; i <= servers; i++ {
		w.await(fmt.Sprintf("ssh root@web-%d true", i))
	}
	w.must(`ssh root@web-3 "useradd -m -G sudo admin && echo 'admin:$MESHNODE_SUDO_PASSWORD' | chpasswd && cp -r .ssh ~admin &&
		chown -R admin ~admin"`)
	roots := w.ca.Command("curl", "-ksSfo", w.dir+"/roots.pem", "https://127.0.0.1:15000/roots/0")
	if out, err := roots.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	return w
}

func (w *world) answerDNS(q dnsmessage.Question) (records []dnsmessage.ResourceBody) {
	switch q.Name.String() + q.Type.String() {
	case "example.com.TypeNS":
		records = append(records, &dnsmessage.NSResource{NS: dnsmessage.MustNewName("ns.example.com.")})
	case "ns.example.com.TypeA":
		records = append(records, &dnsmessage.AResource{A: netip.MustParseAddr(w.lab.ClientIP()).As4()})
	case domain + ".TypeA":
		for _, i := range []int{2, 3, 1} { // the server that the tutorial stops comes first
			if w.hasRecords.Load() {
				records = append(records, &dnsmessage.AResource{A: netip.MustParseAddr(lab.PublicIP(i)).As4()})
			}
		}
	}
	return records
}

func (w *world) useTestCA() { w.await("meshnode set acme_ca=https://" + w.ca.Name + ":14000/dir") }

// addHost adds a host that the laptop's SSH knows by name.
func (w *world) addHost(name string) *lab.Host {
	host := w.lab.AddHost()
	w.must(fmt.Sprintf(`printf 'Host %s\nHostName %s\n' >>/etc/ssh/ssh_config`, name, host.IP))
	return host
}

func (w *world) bootServer(i int) { w.bootDisk(w.lab.Host(i), fmt.Sprint("web-", i), len(w.systemd)) }

// bootDisk boots a server from the disk with that number, which is empty at its first boot.
func (w *world) bootDisk(host *lab.Host, name string, disk int) {
	dir := fixture.Mkdir(w.t, filepath.Join(w.dir, fmt.Sprint("server", disk)))
	fixture.RunShell(w.t, dir, "install -D -m 600 ../id.pub changes/root/.ssh/authorized_keys; "+
		"install -D -m 644 "+w.caCert+" changes/etc/ssl/certs/test-ca.pem; echo nameserver "+w.lab.ClientIP()+" >changes/etc/resolv.conf")
	pid := lab.StartSystemd(w.t, host.Command("unshare", "--pid", "--cgroup", "--ipc", "--uts", "--mount-proc", "--kill-child",
		"sh", "testdata/boot.sh", w.disk, dir, name))
	w.systemd = append(w.systemd, pid)
}

// replaceServers cuts the power of all servers, and boots an empty web-1.
func (w *world) replaceServers() {
	w.await("kill -9 " + strings.Join(w.systemd, " "))
	for _, pid := range w.systemd {
		w.await("! kill -0 " + pid)
	}
	w.bootServer(1)
	w.await("ssh root@web-1 true")
}

// startShell opens the reader's terminal. The laptop has no internet access, so npm and Go use their caches.
func (w *world) startShell(laptop *lab.Host) {
	for i := 1; i <= servers; i++ {
		laptop.AddHostsEntry(w.lab.Host(i).IP, fmt.Sprint("web-", i))
	}
	home := fixture.Mkdir(w.t, filepath.Join(w.dir, "home"))
	fixture.WriteFile(w.t, w.dir+"/ssh_config",
		fmt.Sprintf("IdentityFile %s/id\nUserKnownHostsFile %[1]s/known\nStrictHostKeyChecking no\nLogLevel error\n", w.dir))
	caches, err := exec.Command("go", "env", "GOCACHE", "GOMODCACHE").Output()
	goCache, modules, _ := strings.Cut(strings.TrimSpace(string(caches)), "\n")
	c := laptop.Command("bash")
	c.Dir, c.Env = home, []string{"HOME=" + home, "PATH=" + os.Getenv("PATH"), "GOCACHE=" + goCache, "GOMODCACHE=" + modules,
		`MESHNODE_SUDO_PASSWORD=a $b;\c "d"`,
		"npm_config_cache=" + w.dir + "/npm", "npm_config_offline=true", "CURL_CA_BUNDLE=" + w.dir + "/roots.pem"}
	in, inErr := c.StdinPipe()
	out, outErr := c.StdoutPipe()
	if err := cmp.Or(err, inErr, outErr, os.Symlink(w.repoRoot, home+"/meshnode"), c.Start()); err != nil {
		w.t.Fatal(err)
	}
	w.t.Cleanup(func() { _, _ = c.Process.Kill(), c.Wait() })
	w.shellIn, w.shellOut = in, bufio.NewReader(out)
	// Imitate a terminal: curl shows no progress, status omits columns that do not fit, and the sudo password is typed at a prompt.
	w.await(`mount --bind ../ssh_config /etc/ssh/ssh_config; curl() { command curl --no-progress-meter "$@"; }
		meshnode() {
			if [ "$*" = status ]; then NO_COLOR=1 script -qec 'stty cols 80 -onlcr; meshnode status' /dev/null
			elif [[ "$*" = "server add root@web-1 root@web-2 admin@"* ]]; then
				{ timeout 60 sh -c 'until grep -qs "password of" ~/screen; do sleep 0.1; done'; echo "$MESHNODE_SUDO_PASSWORD"; } |
					MESHNODE_SUDO_PASSWORD= script -fqec "stty -onlcr; meshnode $*" ~/screen
			else command meshnode "$@"; fi
		}
		[ ! -d /var/lib/meshnode ] || mount -t tmpfs none /var/lib/meshnode`)
}

// run executes a command in the shell and returns its output, translating between the tutorial's IP addresses and the lab's.
func (w *world) run(command string) (string, error) {
	const end = "the command has ended with "
	network := strings.TrimSuffix(w.lab.Host(1).IP, "1")
	fmt.Fprintf(w.shellIn, "{ %s\n} </dev/null 2>&1; echo %s$?\n", strings.ReplaceAll(command, "10.0.0.", network), end)
	var printed string
	for {
		line, err := w.shellOut.ReadString('\n')
		if err != nil {
			w.t.Fatalf("%s: the shell has ended: %v\n%s", command, err, printed)
		}
		line, code, ended := strings.Cut(line, end)
		if printed += strings.NewReplacer(network, "10.0.0.", w.dir+"/home", "/home/you").Replace(line); !ended {
			continue
		} else if code != "0\n" {
			return printed, fmt.Errorf("%s: exit code %s%s", command, code, printed)
		}
		return printed, nil
	}
}

func (w *world) await(command string) {
	w.t.Helper()
	w.awaitFor(time.Minute, command)
}

func (w *world) awaitFor(timeout time.Duration, command string) {
	w.t.Helper()
	lab.Eventually(w.t, timeout, func() error {
		_, err := w.run(command)
		return err
	})
}
