package services

import (
	"path/filepath"

	"meshnode/e2e/lab"
)

// bootSystemd gives a host its own systemd. From then on the host's scripts run in systemd's namespaces.
func (d *debianLab) bootSystemd(host int) {
	d.t.Helper()
	c := d.Host(host).Command("bash", "-c", d.scriptPrefix(host)+
		`exec unshare --pid --cgroup --ipc --uts --mount-proc --kill-child sh "$0" "$@"`,
		lab.App(d.t, "systemd.sh"), filepath.Dir(d.dir), filepath.Dir(lab.Binary(d.t)))
	d.systemd[host] = lab.StartSystemd(d.t, c)
	d.await(host, "systemctl is-system-running", "running")
}
