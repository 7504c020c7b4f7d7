package tutorial

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"regexp"
	"runtime"
	"strconv"
	"strings"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/lab/clock"
	"meshnode/e2e/lab/machines"
	"meshnode/e2e/support/fixture"
)

const addAll = "meshnode server add root@web-1 root@web-2 root@web-3"

func (w *world) expectOneCluster() {
	w.T.Helper()
	w.Await(`[ $(for s in web-1 web-2 web-3; do ssh root@$s meshnode members; done | grep -cE 'alive +(leader|voter)') = 9 ]`)
	w.Must(`[ $(meshnode members | grep -c :7946) = 3 ] && [ $(meshnode context list | grep ^prod | grep -o ssh:// | wc -l) = 3 ]`)
	w.Must("ssh root@web-2 cat /var/lib/meshnode/cluster.key | cmp - ~/.config/meshnode/prod.key")
}

func (w *world) wipeServers() {
	w.OnEachServer(`systemctl disable --now meshnode
		rm -rf /var/lib/meshnode /etc/meshnode /usr/local/bin/meshnode /etc/systemd/system/meshnode.service*; systemctl daemon-reload`)
	w.Must("rm -r ~/.config/meshnode")
}

// tryBrokenUpgrades upgrades from a client-only build, as on a Mac. The server binary is first missing, then corrupt, and then crashes at
// startup.
func (w *world) tryBrokenUpgrades() {
	w.UseProgram(lab.PortableClient(w.T))
	w.ExpectRefusal("meshnode server upgrade", "lacks meshnode-linux-")
	program := filepath.Join(fixture.Mkdir(w.T, w.Dir+"/home/.local/lib/meshnode"), "meshnode-linux-"+runtime.GOARCH)
	fixture.WriteFile(w.T, program, "\x7fELF\x00\x00")
	w.ExpectRefusal("meshnode server upgrade", "does not start there")
	w.Must("for s in web-1 web-2 web-3; do scp " + lab.Binary(w.T) + " root@$s:/opt/meshnode; done")
	fixture.WriteFile(w.T, program, "#!/bin/sh\ncase $1 in ssh-setup | version) exec /opt/meshnode \"$@\" ;; *) exit 3 ;; esac\n")
	if out := w.ExpectRefusal("meshnode server upgrade", "the previous binary keeps running"); strings.Count(out, "upgrading") != 1 {
		w.T.Error("it has not stopped at the first server")
	}
	w.OnEachServer(`meshnode list | grep -q "shop .*$(hostname) .*ready"`) // fails if the broken binary was installed
}

func TestInterruptedAdd(t *testing.T) {
	w := newWorld(t, machines.DiskWithNode)
	w.UseProgram(lab.Binary(t))
	w.OnEachServer("dpkg --remove npm")
	begun := time.Now()
	w.Must(addAll)
	addTime, random := time.Since(begun), rand.New(rand.NewPCG(1, 2))
	for kills := 0; kills < 20; {
		w.wipeServers()
		w.OnEachServer("dpkg --remove npm")
		after := random.Float64() * addTime.Seconds()
		out, err := w.Run(fmt.Sprintf("timeout -s KILL %.2f %s", after, addAll))
		if err != nil {
			kills++
		}
		order := random.Perm(servers)
		t.Logf("kill %d after %.1f s and %d lines; repeated as %v", kills, after, strings.Count(out, "\n"), order)
		w.Must(fmt.Sprintf("meshnode server add root@web-%d root@web-%d root@web-%d", order[0]+1, order[1]+1, order[2]+1))
		w.expectOneCluster()
	}
	w.OnEachServer(`[ "$(ls -A /usr/local/bin)" = meshnode ]`)
}

func TestUntidyServers(t *testing.T) {
	w := newWorld(t, machines.DiskWithNode)
	w.UseProgram(lab.Binary(t))
	const install, add = "DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends ",
		"meshnode server add root@web-1 cloud@inner admin@web-3"
	w.Must(`printf 'Host inner\nHostName 10.0.0.2\nProxyJump root@web-1\n' >>/etc/ssh/ssh_config
		ssh root@web-2 'useradd -m cloud; cp -r .ssh ~cloud; chown -R cloud ~cloud; hostname web-1; dpkg --remove npm
			echo "cloud ALL=(ALL) NOPASSWD:ALL" >/etc/sudoers.d/cloud'`)
	w.ExpectRefusal("MESHNODE_SUDO_PASSWORD=wrong "+add, "web-3: sudo refuses admin")
	w.ExpectRefusal("MESHNODE_SUDO_PASSWORD= setsid -w "+add, "web-3: sudo wants a password")
	w.Must("ssh root@web-1 " + install + "nginx-light ufw")
	w.ExpectRefusal(add, "web-1: nginx holds port 80; to stop it, run there: systemctl disable --now nginx")
	w.Must(`ssh root@web-1 'systemctl disable --now nginx; ufw logging off; ufw allow 22; ufw --force enable'`)
	w.Must(`ssh root@web-2 'nft "add table inet own; add chain inet own in { type filter hook input priority 0; }
		add rule inet own in udp dport 7946 drop"'`)
	w.Must("ssh root@web-3 " + install + "firewalld")
	w.Await("ssh root@web-3 firewall-cmd --state")
	out := w.ExpectRefusal(add, "ufw allow from 10.0.0.2 to any port 7946", "ufw allow 443/tcp", "firewall-cmd --permanent", "nft insert")
	w.Await(`[ -z "$(for s in web-1 web-2 web-3; do ssh root@$s 'ls -A /usr/local/bin; ls /etc | grep meshnode'; done)" ]`)
	w.Must("[ ! -e ~/.config/meshnode ] && ! ssh root@web-1 ufw status | grep 7946")
	w.Must(`ssh root@web-2 "` + regexp.MustCompile(`nft insert.*`).FindString(out) + `"`)
	w.Must(`ssh root@web-2 "mkfifo /run/go; systemd-run apt-get -o DPkg::Pre-Invoke::='cat /run/go' install -y --reinstall nodejs"`)
	w.Await("ssh root@web-2 pgrep -x cat")
	w.Must(add + " -open-firewall -zone a >~/log 2>&1 & adding=$!")
	w.Await("grep 'inner: waiting for another program that uses apt' ~/log || ! cat ~/log")
	t.Log(w.Must("ssh root@web-2 'echo >/run/go'; wait $adding; code=$?; cat ~/log; [ $code = 0 ]"))
	w.expectOneCluster()
	w.Follow(machines.Block{Code: "meshnode members -addr ssh://admin@web-3", Output: "inner 10.0.0.2:7946 alive ..."})
	w.Must(`meshnode members -json | grep -c '"zone": *"a"' | grep -x 3`)
	w.Must(`! { cat ~/log; ssh root@web-3 'journalctl; ps axww'; } | grep -F -e "$MESHNODE_SUDO_PASSWORD" -f ~/.config/meshnode/prod.key`)
}

func TestWrongClock(t *testing.T) {
	w := newWorld(t, machines.DiskWithNode)
	w.UseProgram(lab.Binary(t))
	w.Must("ssh root@web-1 systemd-run -u hold flock /run/meshnode-setup.lock sleep infinity")
	w.Must("meshnode server add root@web-1 >~/log 2>&1 & adding=$!")
	w.Await("grep 'waiting for an earlier set-up' ~/log")
	agent, err := strconv.Atoi(strings.TrimSpace(w.Must("pgrep --ns " + w.Systemd[0] + " --nslist pid -f ssh-setup")))
	if err = cmp.Or(err, clock.JumpClock(agent, -2*time.Hour)); err != nil {
		t.Fatal(err)
	}
	w.ExpectRefusal("ssh root@web-1 systemctl stop hold; wait $adding || ! cat ~/log", "its clock differs from this machine's by 2h")
}

func TestAddAndRemove(t *testing.T) {
	w := newWorld(t, machines.DiskWithNode)
	w.UseProgram(lab.Binary(t))
	w.HasRecords.Store(true)
	w.Must("meshnode server add root@web-1 && meshnode server add -context other root@web-2")
	w.ExpectRefusal("meshnode server add root@web-2", "belongs to another cluster")
	w.Must("ssh root@web-2 systemctl stop meshnode")
	w.ExpectRefusal("meshnode server add root@web-2", "belongs to another cluster")
	w.ExpectRefusal("meshnode server remove root@web-2", "belongs to another cluster")
	w.ExpectRefusal("meshnode context add lost ssh://root@web-3; meshnode server add -context lost root@web-3", "if all are lost")
	w.Must("meshnode context delete lost")
	w.ExpectRefusal("meshnode server remove web-1", "the only server")
	w.Must(`ssh root@web-2 rm -r /var/lib/meshnode /etc/meshnode; mkdir ~/album; cd ~/album
		echo "require('fs').writeFileSync('uploads/a', ''); require('http').createServer((q, r) => r.end()).listen(3000)" >server.js
		meshnode deploy -n album -i 1 -host shop.example.com -tls off -shared uploads server.js && meshnode key rotate`)
	// The private network of the first server does not lead to the others.
	w.Must("ssh root@web-1 'ip route add blackhole 10.0.0.2; ip route add blackhole 10.0.0.3'")
	w.Must("meshnode server add root@web-2 && meshnode server add root@web-3")
	w.Follow(machines.Block{Code: "meshnode status", Output: "web-1 192.0.2.1:7946 alive ...\nalbum ... 3/3 ..."})
	w.expectOneCluster()
	w.ExpectRefusal("meshnode server remove web-3", "shop.example.com still leads to 192.0.2.3", "only web-3 has", "add -yes")
	w.Must(`meshnode server remove web-3 -yes && ! meshnode context list | grep web-3 && ! meshnode members | grep 'web-3 .*alive' &&
		ssh root@web-3 '! pgrep meshnode && ! systemctl is-enabled meshnode && ! grep -rl mk1- /etc/meshnode /var/lib/meshnode &&
			ls /var/lib/meshnode/shared/album/uploads/a'`)
	w.Must("meshnode server add root@web-3")
	w.expectOneCluster()
	w.Await("kill -9 " + w.Systemd[0] + "; meshnode members | grep 'web-1 .*failed'")
	w.Await("meshnode status | grep 'quorum yes'")
	w.ExpectRefusal("meshnode server upgrade", "web-1 is down")
	w.Must("meshnode server remove -yes web-1")
	w.BootServer(1)
	w.Await("ssh root@web-1 true")
	w.Must(`meshnode server add -temporary root@web-1 && meshnode members -json | grep '"temporary": true'`)
}
