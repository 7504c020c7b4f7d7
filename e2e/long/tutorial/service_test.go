package tutorial

import (
	"testing"

	"meshnode/e2e/lab"
	"meshnode/e2e/lab/machines"
	"meshnode/e2e/support/fixture"
)

// servesDirectly holds a connection open, and succeeds if a worker has accepted it without the node.
const servesDirectly = `exec 3<>/dev/tcp/127.0.0.1/3000
ss -Hltnp 'sport = :3000' | grep '"node"'
ls -l /proc/$(cat /var/lib/meshnode/lock)/fd | grep bpf-prog
timeout 5 sh -c 'until meshnode explain shop -json | grep "\"direct\": [1-9]"; do sleep 0.1; done'`

// slowDisk moves the data folder to a mount that comes late, and that the boot does not wait for.
const slowDisk = `systemctl stop meshnode; mv /var/lib/meshnode /disk; mkdir /var/lib/meshnode
printf '[Unit]\nDefaultDependencies=no\n[Service]\nType=oneshot\nExecStart=sleep 3\n' >/etc/systemd/system/slow.service
echo '/disk /var/lib/meshnode none bind,nofail,x-systemd.requires=slow.service' >>/etc/fstab
systemctl daemon-reload; systemctl start --no-block var-lib-meshnode.mount; systemctl start meshnode
mountpoint /var/lib/meshnode`

const updateNodeJS = `apt-get install -y --no-install-recommends needrestart
before=$(systemctl show -p MainPID meshnode)
apt-get install -y --reinstall nodejs
needrestart -r a -l 2>&1 | grep -A5 deferred | grep meshnode.service
[ "$(systemctl show -p MainPID meshnode)" = "$before" ]`

func TestInstalledService(t *testing.T) {
	w := newWorld(t, machines.DiskWithNode)
	w.UseProgram(lab.Release(t, fixture.LastRelease()))
	w.Must(`meshnode server add root@web-1 && mkdir ~/shop && cd ~/shop &&
		echo "require('http').createServer((q, r) => r.end()).listen(3000)" >server.js && meshnode deploy -i 1`)
	w.UseProgram(lab.Binary(t))
	w.Must("meshnode server upgrade")
	w.Must("meshnode server add root@web-2")

	for _, server := range []string{"web-1", "web-2"} {
		w.Await(w.ScriptOn(server, servesDirectly))
		w.Must(w.ScriptOn(server, `[ $(grep -cE '^Cap(Inh|Prm|Eff|Amb):\s0+$' /proc/$(pgrep -u mn-shop node)/status) = 4 ]`))
		w.Must(w.ScriptOn(server, updateNodeJS))
		w.Must(w.ScriptOn(server, slowDisk))
		w.Await(w.ScriptOn(server, servesDirectly))
	}
}
